import { readdirSync } from 'node:fs'
import { optionsOf } from '../lib/cli/options.ts'
import type { Runbook } from '../lib/core/run.ts'
import { markdownTable } from './markdown.ts'
import { stepTitles } from './step-titles.ts'

const root = new URL('../', import.meta.url)

/** Where the pages lie. */
export const PAGES = new URL('docs/runbooks/', root)

/** Every runbook in the repository, in the order of its file names. */
export const runbooks = async (): Promise<Runbook[]> => {
  const files = readdirSync(new URL('runbooks/', root)).filter(file => file.endsWith('.ts'))
  const modules = await Promise.all(
    files.sort().map(file => import(new URL(`runbooks/${file}`, root).href) as Promise<{ default: Runbook }>),
  )
  return modules.map(module => module.default)
}

const isIndented = (line = '') => /^ {2,}\S/.test(line)

/** A runbook's prose as Markdown: `<name>` would vanish as an HTML tag, and indented lines would run together. */
export const prose = (text: string): string =>
  [...text.trim().split('\n'), '']
    .flatMap((line, at, lines) => [
      ...(isIndented(line) === isIndented(lines[at - 1]) ? [] : ['```']),
      isIndented(line) ? line.trimStart() : line.replace(/[\w./-]*<[\w.]+>(?:[\w./<>-]*[\w>])?/g, '`$&`'),
    ])
    .join('\n')
    .trimEnd()

const numbered = (lines: string[]) => lines.map((line, at) => `${at + 1}. ${line}`).join('\n')

/** The options that not every runbook has. */
const optionsSection = (book: Runbook): string[] => {
  const usual = optionsOf({}).map(([option]) => option)
  const own = optionsOf(book).filter(([option]) => !usual.includes(option))
  const rows = own.map(([option, description]) => [`\`--${option}\``, description])
  return own.length ? ['## Options', markdownTable(['option', 'what it does'], rows)] : []
}

const stepsSection = ({ name }: Runbook): string[] => {
  const titles = stepTitles(new URL(`runbooks/${name}.ts`, root))
  return titles.length ? ['## Steps', 'A run leaves out the steps that do not apply.', numbered(titles)] : []
}

const nameOf = ({ number, title }: Runbook) => [number, title].filter(Boolean).join(' ')
const linkTo = (words: string, book?: Runbook) => (book ? `${words}: [${nameOf(book)}](${book.name}.md)` : '')

/** A page per runbook by file name, each linked to its neighbours. */
const pages = (books: Runbook[]): Map<string, string> =>
  new Map(
    books.map((book, at) => {
      const parts = [
        `# ${nameOf(book)}`,
        '<!-- Made from the runbook itself by `npm run docs`. Edit the runbook, not this page. -->',
        prose(book.about),
        ['```', ...book.examples.map(example => `$ ${example}`), '```'].join('\n'),
        ...optionsSection(book),
        ...stepsSection(book),
        '## More',
        `The script: [runbooks/${book.name}.ts](../../runbooks/${book.name}.ts). Its options: \`--help\`. Exit codes and safety rules: [safety](../safety.md).`,
        [linkTo('Before', books[at - 1]), linkTo('Next', books[at + 1])].filter(Boolean).join(' · '),
      ]
      return [`${book.name}.md`, `${parts.filter(Boolean).join('\n\n')}\n`]
    }),
  )

/** Puts the runbooks that all.ts includes first, in its order: 04 needs 05. */
const inSetupOrder = (books: Runbook[]): Runbook[] => [
  ...new Set([...books.find(({ name }) => name === 'all')!.includes!, ...books]),
]

/** The pages as they should be now. */
export const collectPages = async (): Promise<Map<string, string>> => pages(inSetupOrder(await runbooks()))
