import { existsSync, realpathSync } from 'node:fs'
import { delimiter, join, relative, resolve } from 'node:path'
import { isNpx } from '../../../lib/cli/argv.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { CHECKOUT } from './checkout.ts'

const real = (path = '') => attempt(() => realpathSync(path))
const OWN_ZX = real(join(CHECKOUT, 'bin/zx'))
const short = (path: string) => (/^\w.*\//.test(relative('.', path)) ? relative('.', path) : path)

/** The words that start a runbook in the operator's shell and directory, such as `zx runbooks/status.ts`. */
export const launcher = (name: string, { env, argv }: Pick<typeof process, 'env' | 'argv'> = process) => {
  const [started, script] = [real(argv[1]), `runbooks/${name}.ts`]
  // npx and npm run add folders to PATH, which the operator's shell does not have.
  const path = (env.PATH ?? '').split(delimiter).filter(one => !env.npm_command || !one.endsWith('/.bin'))
  const onPath = path.map(folder => real(join(folder, 'zx'))).find(Boolean)
  const [words, program] =
    onPath && [OWN_ZX, started].includes(onPath)
      ? [['zx'], onPath]
      : isNpx(env) && resolve().startsWith(env.npm_config_local_prefix ?? '')
        ? [['npx', 'zx'], started]
        : [[short(join(CHECKOUT, 'bin/zx'))], OWN_ZX]
  // The operator's own runbook is outside this repository: see docs/own-runbook.md.
  if (!existsSync(join(CHECKOUT, script))) return [...words, script]
  // Only bin/zx finds the runbooks from any directory.
  return [...words, program === OWN_ZX && !existsSync(script) ? script : short(join(CHECKOUT, script))]
}
