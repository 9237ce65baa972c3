import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { GROUPS, optionLabel, unsupportedOptions } from '../../lib/cli/options.ts'
import type { EtcdRunbook as Runbook } from '../../runbooks/etcd/launcher/runbook.ts'
import { withMade } from './generated-section.ts'
import { markdownTable } from './markdown.ts'
import { commandsBlock, recording } from './recorded-commands.ts'
import { fileSection } from './recorded-files.ts'

const root = new URL('../../', import.meta.url)

/** The directory of the pages. */
export const PAGES = new URL('docs/runbooks/', root)

/** Every runbook in the repository, in the order of its file names. */
export const runbooks = async (): Promise<Runbook[]> => {
  const files = readdirSync(new URL('runbooks/', root)).filter(file => file.endsWith('.ts'))
  const modules = await Promise.all(
    files.sort().map(file => import(new URL(`runbooks/${file}`, root).href) as Promise<{ default: Runbook }>),
  )
  return modules.map(module => module.default)
}

const OPTIONS_PAGE = '../options.md'

const optionsTable = (options: [string, string][]): string =>
  markdownTable(
    ['option', 'what it does'],
    options.map(([option, description]) => [`\`${optionLabel(option)}\``, description]),
  )

const optionsPage = (): string =>
  withMade(
    readFileSync(new URL(OPTIONS_PAGE, PAGES), 'utf8'),
    '<!-- `npm run docs` generates this table. -->',
    optionsTable(Object.values(GROUPS).flatMap(Object.entries)),
    'docs/options.md has no markers for its table',
  )

const optionsSection = (book: Runbook): string[] => {
  const refused = Object.keys(unsupportedOptions(book)).map(option => `\`--${option}\``)
  return [
    '## Options',
    book.options ? optionsTable(Object.entries(book.options)) : '',
    `It takes the [common options](${OPTIONS_PAGE}#common-options)${refused.length ? `, except ${refused.join(', ')}` : ''}.`,
  ]
}

/** The text that people write. A new runbook starts with its summary. */
const descriptionOf = ({ name, summary }: Runbook): string => {
  const page = new URL(`${name}.md`, PAGES)
  const text = existsSync(page) ? readFileSync(page, 'utf8') : ''
  return /^## What it does\n\n(.*?)\n\n## Options$/ms.exec(text)?.[1] ?? `${summary}.`
}

const filesSection = ({ name }: Runbook): string[] => {
  const files = recording().files.filter(file => file.runbook === name)
  const intro = 'From a real run on [the example cluster](../../runbooks/README.md).'
  return files.length ? ['## What it writes', intro, ...files.map(fileSection)] : []
}

const commandsSection = ({ name }: Runbook): string[] => {
  const runs = recording().runs.filter(run => run.runbook === name)
  const intro = 'From a real run. [See the commands for your cluster](../commands.md).'
  const blocks = runs.flatMap(run => [run.situation, commandsBlock(run)])
  return runs.length ? ['## What it runs', intro, ...blocks] : []
}

const nameOf = ({ number, title }: Runbook) => [number, title].filter(Boolean).join(' ')

const linksOf = ({ name }: Runbook, next?: Runbook): string =>
  [
    `[The script](../../runbooks/${name}.ts)`,
    '[All docs](../README.md)',
    ...(next ? [`Next: [${nameOf(next)}](${next.name}.md)`] : []),
  ].join(' · ')

/** A page per runbook by file name, each linked to the next. */
const pages = (books: Runbook[]): Map<string, string> =>
  new Map(
    books.map((book, at) => {
      const parts = [
        `# ${nameOf(book)}`,
        '<!-- Generated, except for “What it does”. -->',
        `${book.summary}.`,
        ['```', ...book.examples.map(example => example.replace(/^zx /, 'npx zx ')), '```'].join('\n'),
        '## What it does',
        descriptionOf(book),
        ...optionsSection(book),
        ...filesSection(book),
        ...commandsSection(book),
        linksOf(book, books[at + 1]),
      ]
      return [`${book.name}.md`, `${parts.filter(Boolean).join('\n\n')}\n`]
    }),
  )

/** The pages as they should be now, by their paths from `PAGES`. */
export const collectPages = async (): Promise<Map<string, string>> =>
  pages(await runbooks()).set(OPTIONS_PAGE, optionsPage())
