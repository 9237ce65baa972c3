import { type ExitCode, worst } from '../../../lib/errors/exit-codes.ts'
import type { ClusterRow, Of, Stamped } from '../../../lib/output/events.ts'
import {
  canRewrite,
  columnsOf,
  type Layout,
  layout,
  liveLines,
  type Output,
  wantsColor,
} from '../../../lib/output/screen.ts'
import { tableLines } from '../../../lib/output/table.ts'
import { ago, count, duration, listedFew, plain, wrap, wrapAfter } from '../../../lib/util/text.ts'
import { earliestEnd, newestBackup, type Status, untilEnd } from '../health/status/table.ts'

// The terminal output of a run on several clusters.

const needsAttention = ({ exit, health }: ClusterRow) => ![0, 10].includes(exit) || health !== 'healthy'

/** The worst last, right above the prompt. */
const bySeverity = (rows: ClusterRow[]): ClusterRow[] =>
  [...rows].sort((a, b) => {
    if (a.exit !== b.exit) return worst([a.exit, b.exit]) === a.exit ? 1 : -1
    return Number(needsAttention(a)) - Number(needsAttention(b))
  })

const cellsOf = (row: ClusterRow): string[] => {
  const ends = row.certificateDays !== undefined && untilEnd(row.certificateDays)
  const saved = row.backupAgeSeconds !== undefined && ago(row.backupAgeSeconds)
  const [first = '', ...others] = row.news
  const news = plain(first).split('\n')[0] + (others.length ? `; ${others.length} more` : '')
  return [row.cluster, row.versions.join(', '), row.health, ends, saved, news].map(cell => cell || '–')
}

/** Which clusters have a backup off their members. Empty if the run has read no status. */
const offMembersOf = (rows: ClusterRow[]): string => {
  const having = (state: string) => rows.flatMap(row => (row.offMembers?.state === state ? row.cluster : []))
  const [none, unknown] = [having('no'), having('unknown')]
  return [
    none.length > 0 && ` No backup is off the members of ${listedFew(none, 3)}.`,
    unknown.length > 0 && ` No backup is known to be off the members of ${listedFew(unknown, 3)}.`,
    rows.length > 0 && having('yes').length === rows.length && ' Each has a backup off its members.',
  ]
    .filter(Boolean)
    .join('')
}

/** The table of all clusters, and the number of clusters that need attention. */
export const clusterLines = (layout: Layout, { clusters, exit, ms }: Of<'clusters'>): string[] => {
  const { paint, width } = layout
  const urgent = clusters.filter(needsAttention).length
  const differing = clusters.filter(row => row.exit === 10).length
  const summary = [
    differing && `${differing} would change`,
    urgent ? `${urgent} need${urgent === 1 ? 's' : ''} you` : 'none needs you',
  ].filter(Boolean)
  const last = `${count(clusters.length, 'cluster')} in ${duration(ms)}: ${summary.join(', ')}.${offMembersOf(clusters)}${exit ? ` (exit ${exit})` : ''}`
  const columns = ['cluster', 'version', 'health', 'certificate', 'backup', 'news']
  const rows = bySeverity(clusters).map(cellsOf)
  const table = tableLines(layout, { columns, rows, optional: ['news'] })
  // News that does not fit into its row stands below the table.
  const news = table[0]?.includes('NEWS') ? [] : rows.filter(row => row.at(-1) !== '–')
  const below = news.flatMap(row => wrapAfter(`  ${row[0]}: `, row.at(-1)!, width))
  return [
    ...[rows.length ? table : [], below].flatMap(lines => (lines.length ? ['', ...lines] : [])),
    '',
    ...wrap(last, width).map(line => (urgent ? paint.red.bold(line) : paint.green(line))),
  ]
}

/** The terminal for parallel runs. The output of each cluster is printed in one piece, at its end or before a question. */
export const sharedTerminal = (stream: Output, total: number, quiet = false) => {
  const view = () => layout(columnsOf(stream), wantsColor(stream), false)
  const live = liveLines(stream, canRewrite(stream), view)
  let ended = 0
  let hasPrinted = false
  if (!quiet) live.begin(count(total, 'cluster'))
  const print = (text: string) => {
    live.hide()
    stream.write(hasPrinted ? `\n${text}` : text)
    hasPrinted = true
    live.show()
  }

  /** The output buffer and the table row of one cluster. */
  const one = (cluster: string) => {
    let held = ''
    const errors: string[] = []
    const changes = new Set<string>()
    const warnings = new Set<string>()
    const self = {
      status: undefined as Status | undefined,
      stream: {
        isTTY: stream.isTTY,
        columns: stream.columns,
        isHeld: true,
        write: (text: string) => {
          held += text
        },
      },
      sink: (event: Stamped): void => {
        // The table has no room for the position in the inventory.
        if (event.event === 'warning') warnings.add(event.brief ?? event.message)
        // Findings are more specific than the final error of a status run.
        if (event.event === 'error' && !self.status) errors.push(event.message)
        if (event.event === 'step-end' && ['changed', 'would-change'].includes(event.status))
          for (const { what, how } of event.changes) changes.add(what === 'action' ? how : what)
        if (event.event === 'status') {
          self.status = event
          errors.unshift(...event.findings.map(({ message }) => message))
        }
        if (event.event === 'progress') live.setBar(`${cluster}/${event.host}`, event)
        if (event.event === 'step-end') live.removeBars(`${cluster}/`)
        if (event.event === 'question') {
          live.pause()
          print(held)
          held = ''
        }
        if (event.event === 'answer') live.resume()
      },
      /** `isNews`: print the buffered output. */
      end: (isNews: boolean): void => {
        live.output('ended', `${++ended} of ${total}, ${cluster} last`)
        if (isNews && held) print(held)
      },
      row: (exit: ExitCode): ClusterRow => {
        const { health, members = [], loadBalancers = [], findings = [], offMembers } = self.status ?? {}
        const urgent = findings.filter(({ level }) => level === 'fail').map(({ message }) => message)
        return {
          cluster,
          exit,
          health,
          versions: [...new Set(members.flatMap(({ version }) => version ?? []))].sort(),
          certificateDays: earliestEnd([...members, ...loadBalancers]),
          backupAgeSeconds: newestBackup(members),
          ...(offMembers && { offMembers }),
          news: [errors, [...changes], urgent, [...warnings]].find(({ length }) => length) ?? [],
        }
      },
    }
    return self
  }

  return {
    one,
    say: (line: string) => print(`${wrap(line, view().width).join('\n')}\n`),
    sink: (event: Stamped): void => {
      if (event.event !== 'clusters' || (quiet && !event.exit && !event.clusters.some(needsAttention))) return
      live.end()
      stream.write(`${clusterLines(view(), event).join('\n')}\n`)
    },
  }
}
export type ClusterOutput = ReturnType<ReturnType<typeof sharedTerminal>['one']>
