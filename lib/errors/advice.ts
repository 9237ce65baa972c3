/** Gets its `command` when it is emitted, because that depends on how the operator started the run. */
export type RunbookCommand = { runbook: string; args: string[]; command?: string }
/** Only a `text` is ever wrapped. `paste` is a line for a file. See docs/events.md. */
export type AdviceLine =
  { text: string } | { command: string; host?: string } | { paste: string } | RunbookCommand
/** What to do next. A string is a sentence. See also `command` and `onHost`. Lists may be nested, and may have gaps. */
export type Advice = AdviceLine | string | false | undefined | readonly Advice[]

type Words = string | false | undefined | readonly Words[]
const flat = <One>(nested: unknown) => [nested].flat(99 as 1).filter(Boolean) as One[]

/** The flat list of events. */
export const adviceLines = (advice: Advice): AdviceLine[] =>
  flat<AdviceLine | string>(advice).map(line => (typeof line === 'string' ? { text: line } : line))

/** Without repeated entries. */
export const distinct = <One extends Advice>(all: One[]): One[] => [
  ...new Map(all.map(advice => [JSON.stringify(adviceLines(advice)), advice])).values(),
]

/** Replaces the advice to repeat the command with `resume`, which says how. */
export const resumingWith = (resume: Advice, advice: Advice): Advice => [
  adviceLines(advice).map(line =>
    'text' in line
      ? line.text.replace(
          /([Rr])un (the same command to resume|the same command again|this again)/g,
          '$1esume',
        )
      : line,
  ),
  resume,
]

/** A runbook with its arguments: `runbookCommand('05-pki', '--limit', name)`. The run adds its --hosts and --cluster. */
export const runbookCommand = (runbook: string, ...words: Words[]): RunbookCommand => ({
  runbook,
  args: flat(words),
})

/** `--limit etcd1,etcd2`, or nothing for an empty list. */
export const listOption = (option: string, list: (string | { name: string })[]): Words =>
  list.length > 0 && [option, list.map(one => (typeof one === 'string' ? one : one.name)).join()]

/** A line for a file or for a command line. */
export const paste = (line: string) => ({ paste: line })
