import { readFileSync } from 'node:fs'

// A script has no list of steps, and a dry run shows only one branch. So the docs take the titles from the source.

const STEP = /\b(?:check|change|changeLocally|ensure|rolling|verify)\(\s*('.*?'|".*?"|`.*?`),/
const TOKEN = new RegExp(`${STEP.source}|\\binclude\\((\\w+)|(?<![.\\w])(\\w+)\\(`, 'g')

/** The top-level declaration of a name. It follows imports. */
const declarationOf = (name: string, file: URL): { text: string; file: URL } | undefined => {
  const source = readFileSync(file, 'utf8')
  const start = new RegExp(`^(export )?(async )?(const |function )?${name}\\b`)
  const text = source.split(/^(?=(?:export|const|async|function) )/m).find(part => start.test(part))
  if (text) return { text, file }
  const from = new RegExp(`^import \\{[^}]*\\b${name}\\b[^}]*\\} from '(\\.[^']+)'`, 'm').exec(source)?.[1]
  return from ? declarationOf(name, new URL(from, file)) : undefined
}

/** The titles of a runbook's steps in the order of its calls. `…` stands for a value, and an included runbook is a link. */
export const stepTitles = (runbook: URL): string[] => {
  const visited = new Set<string>()
  const titlesIn = (name: string, caller: URL): string[] => {
    const found = declarationOf(name, caller)
    if (!found || visited.has(found.text) || !/(\br|R)un\b|^export default/.test(found.text)) return []
    visited.add(found.text)
    return [...found.text.matchAll(TOKEN)].flatMap(([, title, included, called]) => {
      if (title) return title.slice(1, -1).replace(/\$\{[^}]*\}/g, '…')
      // A function such as `planRotation` repeats the steps of an included runbook for a dry run.
      if (called) return /^plan[A-Z]/.test(called) ? [] : titlesIn(called, found.file)
      const other = new RegExp(`^import ${included} from '[./]+/(.+)\\.ts'`, 'm').exec(
        readFileSync(found.file, 'utf8'),
      )?.[1]
      return other ? `Run [${other}](${other}.md)` : []
    })
  }
  return titlesIn('default', runbook)
}
