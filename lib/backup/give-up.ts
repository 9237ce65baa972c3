import { isDeepStrictEqual } from 'node:util'
import { hasData, quorum } from '../etcd/member.ts'
import { isBack } from '../etcd/rolling-restart.ts'
import { type Action, allAtOnce, type Command, command, type Told } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import * as paths from '../inventory/paths.ts'
import { commandLine } from '../show/commands.ts'
import { refused, warning } from '../show/problem.ts'
import { type Into, placesOf, putMark, staging, stateOf } from './restore-progress.ts'
import { asideOf, stop } from './swap-data.ts'

const { UNIT } = paths
const TIMEOUT = 120

const markOf = (host: Host) => stateOf(host)?.mark

/** `untouched` or `written` while the restored data is in place. */
const restoredLog = (host: Host): string | undefined => {
  const places = [paths.dataDirectory(host.cluster, host), paths.logDirectory(host.cluster, host)]
  return host.output(commandLine(['restored_log', staging(host), ...places]))
}

/**
 * etcd acknowledges a write only after a majority has it in the write-ahead log. A member that lost its restored log or its
 * marker file counts as having written.
 */
const mayHaveServed = (members: Host[], into: Into): boolean => {
  const stages = members.map(host => markOf(host)?.stage)
  const needsProof = stages.includes('exchanged') && !stages.includes('giving-up')
  const written = members.filter(host =>
    needsProof && markOf(host)?.stage !== 'stopping'
      ? restoredLog(host) !== 'untouched'
      : restoredLog(host) === 'written',
  )
  return (
    written.length >= quorum(members.length) ||
    members.some(host => isDeepStrictEqual(stateOf(host)?.last?.into, into))
  )
}

const rollBack = (host: Host, aside: string): Command[] => [
  ...placesOf(host).map(({ data, staged }) =>
    command('undo_exchange', staging(host), staged, data, asideOf(data, aside), `${data}.given-up-${aside}`),
  ),
  command('drop_staging', staging(host)),
]

/**
 * Rolls back an unfinished restore. The check for writes runs again after the members are stopped. No data moves until every
 * marker file records the decision, so an interrupted rollback is never resumed as a restore.
 */
export const giveUp = (cluster: LiveCluster): Action[] => {
  const marked = cluster.members.filter(host => markOf(host)?.into)
  const mark = marked[0] && markOf(marked[0])
  if (!mark?.into) return []
  const { into, aside } = mark
  if (marked.some(host => !isDeepStrictEqual(markOf(host)?.into, into)))
    throw refused(`${names(marked)} are in the middle of different restores`, {
      next: 'follow docs/restore.md, “By hand”',
    })
  const restored = into.initialCluster.split(',').map(entry => entry.split('=')[0]!)
  const members = cluster.members.filter(host => restored.includes(host.name) && !host.lost)
  const resume = mark.again.replace(' --give-up', '')
  const again = `${resume} --give-up`
  const missing = restored.filter(name => !members.some(host => host.name === name))
  if (missing.length)
    throw refused(`The restore cannot be given up without ${missing.join(', ')}`, {
      because: 'a member that keeps its marker file would resume the restore later',
      next: `if a machine is gone for good, follow docs/restore.md, “By hand”. Otherwise make it reachable, then:\n  zx runbooks/${again}`,
    })
  if (mayHaveServed(members, into))
    throw refused('The restore cannot be given up: the restored cluster may have acknowledged writes', {
      because: 'a majority may have run with the restored data, and the previous data lacks those writes',
      state: 'the restored data and the previous data are unchanged',
      next: `finish the restore. If that keeps failing, see docs/restore.md, “Give up a restore”.\n  zx runbooks/${resume}`,
    })

  const running = marked.filter(
    host => (restoredLog(host) || markOf(host)?.stage === 'exchanged') && !stateOf(host)?.down,
  )
  const undecided = marked.filter(host => markOf(host)?.stage !== 'giving-up')
  const staged = members.filter(host => stateOf(host)?.prepared || restoredLog(host))
  const options = {
    timeout: TIMEOUT,
    question: `The data from before the restore comes back on ${names(marked)}. Give up the restore?`,
    onFailure: {
      state: 'the previous data and the restored data are both kept',
      next: `zx runbooks/${again}`,
    },
  }
  return [
    ...allAtOnce(
      `Stop ${names(running)}`,
      running,
      host => [command('disable_unit', UNIT), stop(host)],
      options,
    ),
    ...allAtOnce(
      'Record that the restore is given up',
      undecided,
      host => [putMark(host, { ...mark, stage: 'giving-up', again })],
      options,
    ),
    ...allAtOnce(
      `Keep the restored data as …given-up-${aside}, and start the previous data`,
      marked,
      host => [
        command('resume_backups', paths.backupTimer),
        command('remove_file', paths.restoreMark(cluster, host)),
      ],
      {
        ...options,
        local: async ({ apply }) => {
          for (const host of new Set([...marked, ...staged]))
            await apply(host, rollBack(host, aside), TIMEOUT)
          // Does not wait for quorum: the previous cluster may be broken, and the marker files must not block another restore.
          for (const host of marked) {
            const data = [paths.dataDirectory(cluster, host), paths.logDirectory(cluster, host)]
            const port = String(cluster.etcd.metricsPort)
            await apply(host, [command('start_previous', UNIT, ...data, port)], TIMEOUT)
          }
        },
      },
    ),
  ]
}

/** Waits for the previous cluster, if enough members have data for a quorum. */
export const previousServes = ({ members }: LiveCluster): Action[] => {
  const withData = members.filter(hasData)
  if (withData.length < quorum(members.length)) return []
  return allAtOnce(`Wait for ${names(withData)}`, withData, isBack, {
    timeout: TIMEOUT,
    onFailure: {
      state: 'the restore is given up and the previous data is back. Another snapshot can be restored',
      next: 'zx runbooks/status.ts',
    },
  })
}

export const emptyMembers = ({ members }: LiveCluster): Told[] => {
  const empty = members.filter(host => !host.lost && !hasData(host))
  return empty.length
    ? [
        warning(`There is no previous data on ${names(empty)}, so etcd stays stopped there`, {
          next: 'zx runbooks/status.ts',
        }),
      ]
    : []
}
