import { readFileSync } from 'node:fs'
import { sha256 } from '../../lib/resources/files.ts'
import { ROOT } from '../lab/paths.ts'

// The files that real runs left on the hosts, for "What it writes". record-commands.sh reads them.

/** A file with its `template`, or the output of a `command` that describes files. */
export type RecordedFile = {
  runbook: string
  title: string
  host: string
  command?: string
  template?: string
  templateSha256?: string
  lines: string[]
}

/** A template with its includes, and without its comments. */
const sourceOf = (template: string): string =>
  readFileSync(`${ROOT}runbooks/templates/${template}`, 'utf8')
    .replace(/^[ #]*\{% #.*%\}\n|^ *#( [^{\n]*)?\n/gm, '')
    .replace(/\{% include '(.+?)' %\}/g, (_, included) => sourceOf(included))

export const templateSha256 = (template: string): string => sha256(sourceOf(template))

/** Adds the checksum of the template, so a test can detect a stale recording. @throws Error for a private key */
export const recordedFile = (file: RecordedFile): RecordedFile => {
  if (file.lines.some(line => line.includes('PRIVATE KEY')))
    throw new Error(`${file.title} has a private key`)
  return { ...file, templateSha256: file.template && templateSha256(file.template) }
}

const LANGUAGES: Record<string, string> = {
  yaml: 'yaml',
  sh: 'sh',
  service: 'ini',
  timer: 'ini',
}

/** Markdown with a heading. */
export const fileSection = ({ title, host, command, template, lines }: RecordedFile): string => {
  const language = LANGUAGES[template?.split('.').at(-1) ?? ''] ?? ''
  const block = [`\`\`\`${language}`, ...(command ? [`$ ${command}`] : []), ...lines, '```'].join('\n')
  return [
    `### ${title}`,
    template ? `On ${host}, from [its template](../../runbooks/templates/${template}):` : `On ${host}:`,
    block,
  ].join('\n\n')
}
