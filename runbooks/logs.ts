import { setTimeout as sleep } from 'node:timers/promises'
import { failed, notice, unlessInterrupted, unreachable, warning } from '../lib/errors/problem.ts'
import type { Host } from '../lib/steps/host.ts'
import { names } from '../lib/util/text.ts'
import { requireOneCluster } from './etcd/inventory/cluster.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { journalReader, MOST_LINES, parseSince } from './tasks/logs/journal.ts'

// By hand, you would run this on each member, and sort the lines of all members by their time:
//
//   journalctl -u etcd --since -1h

const DEFAULT_SINCE = { once: '1h', follow: '1m' }

export default runbook(
  import.meta,
  {
    title: 'Logs',
    summary: "Show the members' logs, merged by time",
    examples: [
      'zx runbooks/logs.ts                      # warnings, errors and elections',
      'zx runbooks/logs.ts --since 03:15 --all  # every line since that time',
      'zx runbooks/logs.ts --follow --limit etcd2  # watch one member',
    ],
    exitCodes: '0 done, 1 a member could not be read, 2 usage, 3 no ssh login',
    options: {
      'since 1h': 'start at this time, such as 30m, 2d or 03:15',
      follow: 'print new lines until Ctrl-C',
      all: 'also print the lines of the level info',
    },
    readOnly: true,
    targetHosts: 'members',
    watches: ({ own }) => own.has('follow'),
    prepare: (_, { own, cluster }) => {
      requireOneCluster('logs', cluster)
      parseSince(own.get('since') ?? DEFAULT_SINCE.once)
    },
  },
  async ({ cluster, members, options: { own }, emit, report, reconnect, ctrlC }) => {
    const since = parseSince(own.get('since') ?? DEFAULT_SINCE[ctrlC ? 'follow' : 'once'])
    const readers = new Map(members.map(member => [member, journalReader(member, since, own.has('all'))]))
    const unread = new Set<Host>()

    const readNewLines = async (member: Host) => {
      try {
        const { lines, isCut } = await readers.get(member)!()
        unread.delete(member)
        if (isCut)
          await report(
            warning(
              `Showing only the newest ${MOST_LINES} lines of ${member.name}. Its earlier lines are left out`,
            ),
          )
        return lines
      } catch (error) {
        // Ctrl-C closes the connections.
        if (ctrlC?.aborted) return []
        const { message, details } = unlessInterrupted(error)
        unread.add(member)
        await report(warning(`The lines of ${member.name} are missing: ${message}`, details))
        return []
      }
    }
    const printNewLines = async () => {
      const lines = (await Promise.all(members.map(readNewLines))).flat().sort((a, b) => a.micros - b.micros)
      for (const { micros, ...line } of lines) emit({ event: 'log', ...line })
      return lines.length
    }

    if (!(await printNewLines()) && !ctrlC && unread.size < members.length)
      await report(notice(`No ${own.has('all') ? 'line' : 'warning, error or election'} in that time`))
    while (ctrlC && (await sleep(1000, true, { signal: ctrlC }).catch(() => false))) {
      await reconnect()
      await printNewLines()
    }

    if (ctrlC) return
    if (members.every(member => member.unreachable))
      throw unreachable(`Cannot log in to any member of ${cluster.name}`)
    if (unread.size) throw failed(`The lines of ${names([...unread])} are missing`)
  },
)
