import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { except, type Host } from '../../../lib/steps/host.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { names } from '../../../lib/util/text.ts'
import type { ListedMember } from '../cluster/etcdctl-json.ts'
import { etcdctlAt, inspect } from '../cluster/state.ts'

type Removal = {
  /** The hosts of the inventory whose removal the plan has shown. */
  planned: Host[]
  onFailure?: Pick<Problem['details'], 'state' | 'next'>
}

/** Every `member remove` of the runbooks, on `peer`. @throws Problem exit 5 if a host that is not `planned` runs with this ID */
export async function removeEntry(peer: Host, { id }: ListedMember, { planned, onFailure = {} }: Removal) {
  const { cluster } = peer
  await recheck(cluster, async () => {
    const { members } = await inspect(cluster)
    const users = except(members, planned).filter(member => member.hasProcess && member.id === id)
    if (!users.length) return
    return refused(`Not removing the member ID ${id}: it is in use on ${names(users)}`, {
      because: `the plan did not show a removal of ${names(users)}`,
      next: runbookCommand('status'),
    })
  })
  const etcdctl = etcdctlAt(cluster.runState.oldClusterUrl)
  await peer.change(onFailure)`retry_unless 'member not found' ${etcdctl} member remove ${id}`
}
