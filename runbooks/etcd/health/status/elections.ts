import { runbookCommand } from '../../../../lib/errors/advice.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { UNIT } from '../../inventory/paths.ts'
import { type Findings, warn } from '../finding.ts'

// status cannot wait for two samples. But the log of the last 15 minutes shows whether a member has been slow.

/** `ms` is its time. */
export type Sign = { ms: number; sign: string; term: number }
type Logged = { name: string; signs: Sign[] }

export const DIAGNOSE = ['find the cause while it lasts:', runbookCommand('21-diagnose')]

/** The oldest comes first. */
export const parseSigns = (text: string): Sign[] =>
  linesOf(text)
    .map(line => line.split(' '))
    .map(([time = '', sign = '', term]) => ({ ms: Date.parse(time), sign, term: Number(term) }))
    .filter(({ ms }) => Number.isFinite(ms))
    .reverse()

export const readSigns = async (host: Host): Promise<Sign[]> =>
  parseSigns(await host.output(sh`slowness_in_log ${UNIT}`))

export const timesOf = ({ signs }: Logged, kind: string): number[] =>
  signs.flatMap(({ sign, ms }) => (sign === kind ? ms : []))

/** The elections that this member has won after it had lost its leader, and without a transfer of leadership. */
function unplannedWins({ signs }: Logged): Sign[] {
  let [hasLostLeader, transferredIn] = [false, Number.NaN]
  return signs.filter(({ sign, term }) => {
    if (sign === 'start' || sign === 'lost-leader') hasLostLeader = sign === 'lost-leader'
    if (sign === 'transfer') transferredIn = term
    return sign === 'leader' && hasLostLeader && transferredIn !== term - 1
  })
}

/** The times at which a member has started after a stop that was no crash. */
const plannedStarts = ({ signs }: Logged): number[] =>
  signs
    .filter(({ sign }) => sign === 'start' || sign === 'stop')
    .flatMap(({ sign, ms }, at, all) => (sign === 'start' && all[at - 1]?.sign === 'stop' ? ms : []))

/** While a cluster has two members, each restart of a member ends with an election. */
export function* frequentElections(members: Logged[]): Findings {
  const elections = members.flatMap(unplannedWins)
  for (const start of members.flatMap(plannedStarts)) {
    const at = elections.findIndex(({ ms }) => Math.abs(ms - start) < 30_000)
    if (at >= 0) elections.splice(at, 1)
  }
  if (elections.length < 3) return
  const message = `The members held ${elections.length} unplanned elections in the last 15 minutes. Clients wait during each`
  yield warn('elections', message, DIAGNOSE)
}

/** One freeze, as in the snapshot of a VM, makes a few heartbeats late. etcd blames the disk, but the CPU can be the cause too. */
export function* lateHeartbeats(member: Logged): Findings {
  const times = timesOf(member, 'late-heartbeat')
  if (times.length < 30 || new Set(times.map(ms => Math.floor(ms / 60_000))).size < 3) return
  const message = `${member.name} sent ${times.length} heartbeats late in the last 15 minutes. Its disk or its CPU is too slow`
  yield warn('late-heartbeats', message, DIAGNOSE)
}
