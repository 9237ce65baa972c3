import { createRequire } from 'node:module'
import { count, plain, wrap, wrapAfter } from '../util/text.ts'
import type { ChangeNote } from './events.ts'
import { withoutPem } from './pem.ts'
import { redact } from './redact.ts'
import type { Layout } from './screen.ts'

const require = createRequire(import.meta.url)

/** The hunks of a unified diff, without secrets and PEM. Empty when the texts are equal. */
export const unifiedDiff = (before: string, after: string, context = 3): string => {
  if (before === after) return ''
  // Loaded late, as most runs show none.
  const { createTwoFilesPatch, OMIT_HEADERS }: typeof import('diff') = require('diff/lib/patch/create.js')
  return createTwoFilesPatch('', '', redact(withoutPem(before)), redact(withoutPem(after)), '', '', {
    context,
    headerOptions: OMIT_HEADERS,
  })
}

/** Turns the text of each new file into a diff: in full for its first host, and only what differs for the other hosts. */
export const withNewFiles = (changes: ChangeNote[]): ChangeNote[] =>
  changes.map(change => {
    if (change.content === undefined) return change
    const first = changes.find(({ what, content }) => what === change.what && content !== undefined)!
    if (first.content === change.content) return { ...change, diff: unifiedDiff('', change.content) }
    return {
      ...change,
      how: `like on ${first.host}, except`,
      diff: unifiedDiff(first.content!, change.content, 0),
    }
  })

/** Keeps only the changed lines of each diff. The lines around them often differ between hosts with the same change. */
export const withoutContext = (changes: ChangeNote[]): ChangeNote[] =>
  changes.map(change => ({ ...change, diff: change.diff?.replace(/^[ @].*\n?/gm, '') }))

/** Groups identical changes on several hosts. */
export const grouped = (changes: ChangeNote[]): (ChangeNote & { hosts: string[] })[] => {
  const groups = new Map<string, ChangeNote & { hosts: string[] }>()
  for (const change of changes) {
    const key = JSON.stringify([change.what, change.how, change.diff])
    groups.getOrInsert(key, { ...change, hosts: [] }).hosts.push(change.host)
  }
  return [...groups.values()]
}

/** Longer diffs need --verbose. */
export const MOST_LINES = 40

const diffLines = ({ paint, verbose }: Layout, diff: string, most: number): string[] => {
  const lines = plain(diff).trimEnd().split('\n')
  const shown = verbose || lines.length <= most ? lines : lines.slice(0, most - 1)
  const left = lines.length - shown.length
  const styles: Record<string, (line: string) => string> = {
    '@': paint.cyan,
    '+': paint.green,
    '-': paint.red,
    '\\': paint.dim,
  }
  return [
    ...shown.map(line => styles[line.charAt(0)]?.(line) ?? line),
    ...(left ? [paint.dim(`… ${count(left, 'more line')}; --verbose shows them`)] : []),
  ]
}

/** Shorter diffs are shown for each host, even if they are similar. One changed line with its context is shorter. */
const LONG_DIFF = 11

/** Replaces a long diff by a remark if an earlier host has it too, apart from its data directory and IPv4 addresses. */
const withoutSimilar = (groups: ReturnType<typeof grouped>) => {
  const pattern = ({ host, what, diff = '' }: ChangeNote) =>
    what + diff.replace(/\d{1,3}(\.\d{1,3}){3}/g, '').replaceAll(`/${host}.`, '')
  return groups.map(group => {
    const first = groups.find(other => pattern(other) === pattern(group))!
    if (first === group || (group.diff ?? '').split('\n').length < LONG_DIFF) return group
    const how = `${group.how} like ${first.host}, with other addresses (see --verbose)`
    return { ...group, how, diff: undefined }
  })
}

/** What changes where, below a step's line: each diff once, with the other hosts that get the same one. */
export const changeLines = (layout: Layout, changes: ChangeNote[], mostDiffLines = MOST_LINES): string[] =>
  (layout.verbose ? grouped(changes) : withoutSimilar(grouped(changes))).flatMap(
    ({ hosts, what, how, diff }) => {
      const [first, ...others] = hosts
      const names = diff === undefined ? hosts.join(', ') : first
      const [head = '', ...rest] = wrap(plain(`${names}  ${what}  ${how}`).trim(), layout.width - 8)
      const below = [...rest, ...(diff === undefined ? [] : diffLines(layout, diff, mostDiffLines))]
      return [
        `      ${head}`,
        ...below.map(line => `        ${line}`.trimEnd()),
        ...(diff !== undefined && others.length
          ? wrapAfter('      ', `${others.join(', ')}  the same change`, layout.width)
          : []),
      ]
    },
  )
