import type { sandbox } from './sandbox.ts'

/** journald's default. It starts a new entry after so many bytes of a line. */
export const LINE_MAX = 48 * 1024

/** An entry that systemd or journald wrote has no `stream`. */
type Entry = { text: string; stream?: number; isSplit?: boolean }

const OF_SYSTEMD = /^(Starting|Stopping|Failed to start|Suppressed) |^\w+\.service: /

/** The entries that journald makes of these lines. Each start of the unit has its own stream. */
export const entriesOf = (lines: string[]): Entry[] => {
  let stream = 0
  return lines.flatMap((line): Entry[] => {
    if (line.startsWith('Starting ')) stream++
    if (OF_SYSTEMD.test(line)) return [{ text: line }]
    const parts = line.match(new RegExp(`.{1,${LINE_MAX}}`, 'g')) ?? []
    return parts.map(text => ({ text, stream, isSplit: text.length === LINE_MAX }))
  })
}

/** A text with control characters follows its length, as 8 bytes (systemd, "Journal Export Formats"). */
const messageField = (text: string): string => {
  if (!/[^\t -~]/.test(text)) return `MESSAGE=${text}`
  return `MESSAGE\n${String.fromCharCode(text.length % 256, text.length >> 8).padEnd(8, '\0')}${text}`
}

const exported = ({ text, stream, isSplit }: Entry): string =>
  [
    '__CURSOR=s=1',
    messageField(text),
    ...(stream === undefined ? [] : [`_STREAM_ID=${stream}`]),
    ...(isSplit ? ['_LINE_BREAK=line-max'] : []),
    '\n',
  ].join('\n')

/** Makes journalctl print these entries. It knows only `-o export` and `-r`. */
export const stubJournal = ({ stub, write, at }: ReturnType<typeof sandbox>, entries: Entry[]) => {
  write('journal.export', entries.map(exported).join(''))
  write('journal', entries.map(({ text }) => `${text}\n`).join(''))
  stub(
    'journalctl',
    `cd ${at('')}; case " $* " in *' export '*) cat journal.export ;; *' -r '*) tac journal ;; *) cat journal ;; esac`,
  )
}

/** The journal of a unit that has started once, and printed these lines. */
export const stubLog = (box: ReturnType<typeof sandbox>, ...lines: string[]) =>
  stubJournal(box, entriesOf(['Starting a.service...', ...lines]))
