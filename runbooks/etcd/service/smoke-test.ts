import { failed } from '../../../lib/errors/problem.ts'
import { reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { endpointOption } from '../cluster/member-list.ts'
import { inspect, serving } from '../cluster/state.ts'
import { freeSpace, isFull } from '../cluster/writes.ts'

const KEY = '/etcd-runbooks/proof'

/** A step that writes, reads and deletes a key, each on another member. It runs only after a change. */
export const smokeTest = async ({ cluster, options, verify }: Run): Promise<void> => {
  const current = await inspect(cluster)
  // A dry run has started no member.
  const members = options.dryRun && !serving(current).length ? reachable(current.members) : serving(current)
  const on = (at: number) => endpointOption(members[at % members.length]!)
  const state = 'every member runs with the change'

  await verify('Write, read and delete a test key', members.slice(0, 1), async member => {
    if (!options.dryRun && (await isFull(member.cluster)))
      throw failed('Clients cannot write: the NOSPACE alarm is still set', {
        because: 'etcd keeps this alarm until it is disarmed, also with a higher quota',
        state,
        next: [freeSpace(await inspect(cluster)), 'Then run the same command again.'],
      })
    const value = options.dryRun ? '<time>' : Date.now()
    await member.change({ timeout: 30, state })`
      must_print OK etcdctl ${on(0)} put ${KEY} ${value}
      must_print ${value} etcdctl ${on(1)} get ${KEY} --print-value-only
      must_print '[01]' etcdctl ${on(2)} del ${KEY}`
  })
}
