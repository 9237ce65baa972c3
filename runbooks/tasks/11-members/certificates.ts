import { except, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import { casNotLoaded, hasOldCa, signingCaNotLoaded } from '../../etcd/pki/trusted-cas.ts'
import { quorumWouldBeLost } from '../../etcd/service/restart-checks.ts'

/** The hosts for 05-pki before the joins. A restart that an interrupted run has left waits until quorum allows it. */
export async function hostsBeforeJoins({ hosts, members, options }: Run, joining: Host[]): Promise<Host[]> {
  if (!joining.length) return hosts
  const waiting = await hostsWhere(await inspectMembers(members), async member => {
    const mustRestart = (await casNotLoaded(member)) || (await hasOldCa(member))
    return (
      mustRestart && !(await signingCaNotLoaded(member)) && quorumWouldBeLost(member, options.allowDowntime)
    )
  })
  return except(hosts, waiting)
}
