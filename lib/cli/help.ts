import type { Runbook } from '../core/run.ts'
import { hangingIndent, wrap } from '../util/text.ts'
import { optionsOf } from './options.ts'

/** Wraps paragraphs. An indented line is a list entry or a command, and stays a line. */
const prose = (text: string, width: number): string[] =>
  text
    .trim()
    .replace(/^(\S.*)\n(?=\S)/gm, '$1 ')
    .split('\n')
    .flatMap(line => {
      const [, name, rest] = /^( +\S+ {2,}| +\d\. )(.+)/.exec(line) ?? []
      if (name) return hangingIndent(name, wrap(rest!, width - name.length))
      return line.startsWith(' ') ? [line] : wrap(line, width)
    })

/** A comment that does not fit behind its command goes above it. */
const exampleLines = (example: string, width: number): string[] => {
  const [command, comment] = example.split(/ +# /)
  if (!comment || example.length <= width - 2) return [`$ ${example}`]
  return [...wrap(comment, width - 2).map(line => `# ${line}`), `$ ${command}`]
}

/** The text of `--help` for a window of this width. */
export const help = (runbook: Runbook, columns = 80): string => {
  const { title, about, examples } = runbook
  const width = Math.min(columns, 110)
  const rows = optionsOf(runbook)
  const column = Math.max(...rows.map(([option]) => option.length)) + '  --'.length + 2
  return [
    ...examples.flatMap(example => exampleLines(example, width)),
    '',
    title,
    '',
    ...prose(about, width),
    '',
    'Options',
    ...rows.flatMap(([option, text]) =>
      hangingIndent(`  --${option}`.padEnd(column), wrap(text, width - column)),
    ),
    '',
  ].join('\n')
}
