import { readFileSync } from 'node:fs'
import { type EtcdRunbook, GUARDS_STEP } from '../../runbooks/etcd/launcher/runbook.ts'

// A script has no list of steps, and a dry run shows only one branch. So the docs take the titles from the source.
// `planOf` compares the result with the steps of simulated runs.

const STEP =
  /\b(?:check|change|changeLocally|ensure|rolling|verify|ensureLocalFiles)\(\s*(?:run,\s*)?('.*?'|".*?"|`.*?`),/
const INCLUDE = /\binclude\((\w+)/
/** `name(…)`, or `run.atEnd(name)`. */
const CALL = /((?<=\batEnd\()\w+(?=[,)])|(?<![.\w])\w+(?=\())/
const TOKEN = new RegExp([STEP, INCLUDE, CALL].map(({ source }) => source).join('|'), 'g')

/** It adds steps before and after each script. */
const LAUNCHER = new URL('../../runbooks/etcd/launcher/runbook.ts', import.meta.url)

type Declaration = { text: string; file: URL }

/** The imports and re-exports of the project's own files. `names` is the text before `from`. */
const linksIn = (file: URL) =>
  [...readFileSync(file, 'utf8').matchAll(/^(?:import|export) ([\w\s,*{}]+) from '(\.[^']+)'/gm)].map(
    ([, names = '', path = '']) => ({ names, file: new URL(path, file) }),
  )

/** The top-level declaration of a name. It follows imports. Undefined for a local or global name. */
const declarationOf = (name: string, file: URL): Declaration | undefined => {
  const start = new RegExp(`^(export )?(async )?(const |class |function\\*? )?${name}\\b`)
  const parts = readFileSync(file, 'utf8').split(/^(?=(?:export|const|class|async|function\*?) )/m)
  const text = parts.find(part => start.test(part))
  if (text) return { text, file }
  for (const link of linksIn(file)) {
    const [named, original = name] = new RegExp(`(?:(\\w+) as |\\b)${name}\\b(?! as)`).exec(link.names) ?? []
    const found = named || link.names === '*' ? declarationOf(original, link.file) : undefined
    if (found) return found
    if (named) throw new Error(`Cannot follow ${name} from ${file.pathname} to its declaration`)
  }
}

const linkToRunbook = (name: string, caller: URL): string => {
  const link = linksIn(caller).find(({ names }) => names.split(',')[0] === name)
  const [, page] = /\/runbooks\/([\w-]+)\.ts$/.exec(link?.file.pathname ?? '') ?? []
  if (!page) throw new Error(`Cannot find the runbook of include(${name}) in ${caller.pathname}`)
  return `Run [${page}](${page}.md)`
}

/**
 * The titles of a runbook's steps in the order of its calls. `…` stands for a value, and an included runbook is a link.
 * @throws for an import or an included runbook that it cannot follow
 */
export const stepTitles = (runbook: URL, { readOnly, changesPki }: Partial<EtcdRunbook>): string[] => {
  const visited = new Set<string>()
  const titlesIn = (name: string, caller: URL): string[] => {
    const found = declarationOf(name, caller)
    if (!found || visited.has(found.text) || !/(\br|R)un\b|^export default/.test(found.text)) return []
    visited.add(found.text)
    return [...found.text.matchAll(TOKEN)].flatMap(([, title, included, called = '']) => {
      if (title) return title.slice(1, -1).replace(/\$\{[^}]*\}/g, '…')
      if (included) return linkToRunbook(included, found.file)
      // A function such as `planRotation` repeats the steps of an included runbook for a dry run.
      return /^(plan[A-Z]|runbook$)/.test(called) ? [] : titlesIn(called, found.file)
    })
  }
  const around = (...names: string[]) => (changesPki ? names.flatMap(name => titlesIn(name, LAUNCHER)) : [])
  return [
    ...(readOnly ? [] : [GUARDS_STEP]),
    ...around('checkPki'),
    ...titlesIn('default', runbook),
    ...around('updateClientCredentials', 'backUpPki'),
  ]
}
