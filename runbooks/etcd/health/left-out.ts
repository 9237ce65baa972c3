import type { Host } from '../../../lib/steps/host.ts'
import { leftOutMembers } from '../cluster/left-out.ts'
import { inspect } from '../cluster/state.ts'
import { refusesLogin } from './finding.ts'

/** The advice for machines that a restore has left out. Only a member list shows whether they have joined since then. */
export const mustStayOff = (names: string[], mayHaveJoined = false): string =>
  `${mayHaveJoined ? 'Unless 11-members has added it again, ' : ''}${names.join(', ')} must stay off, or the old cluster can come back. For a safe start, see “A machine that is off” in docs/restore.md.`

/** Replaces the advice to start an unreachable machine, if the last restore has left it out. */
export const ifLeftOut = async (host: Host): Promise<string | undefined> => {
  if (!host.unreachable || refusesLogin(host)) return
  if (!(await leftOutMembers(host.cluster)).some(({ name }) => name === host.name)) return
  return mustStayOff([host.name], !(await inspect(host.cluster)).lists.length)
}
