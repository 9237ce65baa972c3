import { existsSync, realpathSync } from 'node:fs'
import { basename, delimiter, join, relative, resolve } from 'node:path'
import { isNpx } from '../../../lib/cli/argv.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { CHECKOUT, IS_PACKAGE } from './checkout.ts'

const real = (path = '') => attempt(() => realpathSync(path))
const OWN_ZX = real(join(CHECKOUT, 'bin/zx.js'))
const short = (path: string) => (/^\w.*\//.test(relative('.', path)) ? relative('.', path) : path)

/** The path of a file of the runbooks, from the operator's directory. */
const pathOf = (file: string) => (resolve(file) === join(CHECKOUT, file) ? file : short(join(CHECKOUT, file)))

/** The path of the runbooks' zx. The package lacks the link bin/zx. */
export const zxPath = () => pathOf(IS_PACKAGE ? 'bin/zx.js' : 'bin/zx')

const COMMAND = 'etcd-runbooks'

/** The path of the command etcd-runbooks. Never `npx etcd-runbooks`: in another directory, that asks the registry for the name. */
const commandPath = () => {
  if (!IS_PACKAGE) return pathOf(`bin/${COMMAND}`)
  const link = join(CHECKOUT, '../.bin', COMMAND)
  return real(link) === OWN_ZX ? short(link) : zxPath()
}

/** The words that start a runbook in the operator's shell and directory, such as `zx runbooks/status.ts`. */
export const launcher = (name: string, { env, argv }: Pick<typeof process, 'env' | 'argv'> = process) => {
  const [started, script] = [real(argv[1]), `runbooks/${name}.ts`]
  // The operator's own runbook is outside this repository: see docs/own-runbook.md.
  const isOwn = !existsSync(join(CHECKOUT, script))
  const path = (env.PATH ?? '').split(delimiter)
  // npx and npm run add folders to PATH, which the operator's shell does not have.
  const shellPath = path.filter(one => !env.npm_command || !one.endsWith('/.bin'))
  const find = (command: string, folders: string[]) =>
    folders.map(one => real(join(one, command))).find(Boolean)
  if (basename(argv[1] ?? '') === COMMAND)
    return [find(COMMAND, shellPath) === OWN_ZX ? COMMAND : commandPath(), isOwn ? script : name]
  const onPath = find('zx', shellPath)
  // Another zx may have taken the link that npx starts.
  const worksWithNpx =
    isNpx(env) && resolve().startsWith(env.npm_config_local_prefix ?? '') && find('zx', path) === started
  const [words, program] =
    onPath && [OWN_ZX, started].includes(onPath)
      ? [['zx'], onPath]
      : worksWithNpx
        ? [['npx', 'zx'], started]
        : [[zxPath()], OWN_ZX]
  // Only bin/zx finds the runbooks from any directory.
  return [...words, isOwn || (program === OWN_ZX && !existsSync(script)) ? script : pathOf(script)]
}

/** A YAML file needs “see” before it, because the operator's inventory can have the same name. */
const PAGE =
  /(?<![\w./-])(?:(?:docs|runbooks)\/[\w/-]+\.md|SECURITY\.md|CHANGELOG\.md)|(?<=\b[Ss]ee )(?:hosts\.example\.yaml|examples\/[\w.@-]*\w)/g

/** Gives each page that a text names, such as docs/restore.md, its path from the operator's directory. */
export const locatePages = (text: string): string =>
  text.replace(PAGE, page => (existsSync(join(CHECKOUT, page)) ? pathOf(page) : page))

/** Makes the commands and the pages of --help work in the operator's shell and directory. */
export const locateHelp = (text: string): string =>
  locatePages(text).replace(/(?<= )zx ((?:\S{1,40} ){0,4}?)runbooks\/([\w-]+)\.ts/g, (_, options, name) => {
    const words = launcher(name)
    return `${commandLine(words.slice(0, -1))} ${options}${commandLine(words.slice(-1))}`
  })
