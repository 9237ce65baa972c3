import { failed } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { clientUrl } from '../cluster/member-list.ts'
import { inspect, serving } from '../cluster/state.ts'
import { isFull } from '../cluster/writes.ts'

const KEY = '/etcd-runbooks/proof'

/** A step that writes, reads and deletes a key, each on another member. It runs only after a change. */
export const smokeTest = async ({ cluster, verify }: Run): Promise<void> => {
  const members = serving(await inspect(cluster))
  const url = (at: number) => clientUrl(members[at % members.length]!)
  const state = 'every member runs with the change'

  await verify('Write, read and delete a test key', members.slice(0, 1), async member => {
    if (await isFull(member.cluster))
      throw failed('Clients cannot write: the database is full', {
        state,
        next: 'zx runbooks/14-maintenance.ts',
      })
    const value = Date.now()
    await member.change({ timeout: 30, state })`
      must_print OK etcdctl_at ${url(0)} put ${KEY} ${value}
      must_print ${value} etcdctl_at ${url(1)} get ${KEY} --print-value-only
      must_print '[01]' etcdctl_at ${url(2)} del ${KEY}`
  })
}
