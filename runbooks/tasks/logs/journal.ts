import { usage } from '../../../lib/errors/problem.ts'
import type { Of } from '../../../lib/output/events.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf } from '../../../lib/util/text.ts'

/** `micros` is the time of the journal, which orders the lines. */
export type Line = Omit<Of<'log'>, 'event' | 'at'> & { micros: number }

/** For each member. */
export const MOST_LINES = 2000

const UNITS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 }

/** The value of --since for journalctl. A time of day is that of the operator's zone. @throws Problem exit 2 */
export function parseSince(text: string): string {
  const [, number, unit = ''] =
    /^-?(\d{1,6}) ?(s|sec|second|m|min|minute|h|hour|d|day)s?( ago)?$/.exec(text) ?? []
  if (number && !text.endsWith('ms')) return `-${Number(number) * UNITS[unit[0]!]!}s`
  const zone = Temporal.Now.timeZoneId()
  const whole = /^\d\d:\d\d(:\d\d)?$/.test(text) ? `${Temporal.Now.plainDateISO()} ${text}` : text
  const time =
    attempt(() => Temporal.Instant.from(whole)) ??
    attempt(() => Temporal.PlainDateTime.from(whole).toZonedDateTime(zone))
  if (!time || time.epochMilliseconds < 0)
    throw usage(`--since ${text} is not a time`, {
      next: "write it like 30m, 2h, 1d, 03:15 or '2027-01-09 03:15'",
    })
  if (time.epochMilliseconds > Date.now())
    throw usage(`--since ${text} is in the future`, { next: "add the day, as in '2027-01-09 03:15'" })
  return `@${Math.floor(time.epochMilliseconds / 1000)}`
}

/** They repeat the journal, or help only the authors of etcd. */
const HIDDEN = ['level', 'ts', 'msg', 'caller', 'logger', 'stacktrace', 'local-member-id']

/** systemd's lines, and the crash of a Go program, are not JSON. */
function parseMessage(source: string, text: string): Pick<Line, 'level' | 'message' | 'fields'> {
  const json = text.startsWith('{"level":"') ? attempt(() => JSON.parse(text)) : undefined
  if (typeof json?.msg !== 'string') {
    const isFailure =
      /^(panic|fatal error): /.test(text) || (source === 'systemd' && /fail|killed|dumped/i.test(text))
    const [, level = isFailure ? 'error' : 'info'] = /^\{"level":"([a-z]{1,6})"/.exec(text) ?? []
    return { level, message: source === 'systemd' ? `systemd: ${text}` : text, fields: {} }
  }
  const fields = Object.entries(json).flatMap(([name, value]) =>
    HIDDEN.includes(name)
      ? []
      : [[name, typeof value === 'string' ? value : (attempt(() => JSON.stringify(value)) ?? '?')]],
  )
  return { level: json.level, message: json.msg, fields: Object.fromEntries(fields) }
}

/** Reads the output of `journal_since`, and returns the oldest line first. `now` is the host's time, in seconds. */
export function parseJournal(host: string, text: string): { now?: number; lines: Line[]; isCut: boolean } {
  const [now = '', ...rest] = linesOf(text)
  const lines = rest.flatMap(line => {
    const [, seconds, fraction, source, message] =
      /^(\d{1,10})\.(\d{6}) ([^\s:[]+)[^\s:]*: (.*)$/s.exec(line) ?? []
    if (!message) return []
    const micros = Number(`${seconds}${fraction}`)
    return { host, micros, time: new Date(micros / 1000).toISOString(), ...parseMessage(source!, message) }
  })
  return {
    now: /^\d{1,10}$/.test(now) ? Number(now) : undefined,
    lines: lines.reverse(),
    isCut: rest.length >= MOST_LINES,
  }
}

/** Returns a function that reads the lines which it has not returned yet. `isCut`: older lines are missing. */
export function journalReader(host: Host, since: string, showsAll: boolean) {
  let [start, newest] = [since, 0]
  return async () => {
    const text = await host.output(sh`journal_since ${start} ${MOST_LINES} ${showsAll ? 'all' : 'notable'}`)
    const { now, lines, isCut } = parseJournal(host.name, text)
    const fresh = lines.filter(({ micros }) => micros > newest)
    newest = fresh.at(-1)?.micros ?? newest
    // journald can take a moment to store a line.
    if (now && newest) start = `@${now - 2}`
    return { lines: fresh, isCut: isCut && fresh.length === lines.length }
  }
}
