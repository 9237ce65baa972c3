import { notice, runbookCommand } from '../../../lib/errors/problem.ts'
import { except, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { newAddress } from '../../etcd/cluster/identity.ts'
import { livenessOf } from '../../etcd/cluster/liveness.ts'
import { listEntry, unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { inspect, inspectMembers } from '../../etcd/cluster/state.ts'
import { pendingSettings } from '../../etcd/service/pending-settings.ts'

// 11-members restarts no member for a setting that has nothing to do with its job.

/** A member can move to a new address, and a new member can need a higher quota. */
const OWN_SETTINGS = /^(listen|advertise)-.*-urls$|^quota-backend-bytes$/
/** All keys of etcd.config, but no port, style or version. */
const ANY_FLAG = /^[^.]+$/

/** While a member is down, no other runbook can apply a setting. So the repair does not wait for that. `unknown` counts as down. */
export async function allowedSettings({ cluster }: Run): Promise<RegExp> {
  const state = await inspect(cluster)
  const unlisted = await Promise.all(unlistedMembers(state).map(entry => livenessOf(state, entry)))
  const isDown =
    state.members.some(member => listEntry(member) && !(member.status && member.hasData)) ||
    unlisted.some(liveness => liveness !== 'alive')
  return isDown ? ANY_FLAG : OWN_SETTINGS
}

/** Leaves out the members that would restart only for an unrelated setting. */
export async function hostsToUpdate({ hosts, members, report }: Run): Promise<Host[]> {
  const kept = await hostsWhere(
    await inspectMembers(members),
    async member => pendingSettings(member, OWN_SETTINGS).length && !(await newAddress(member)),
  )
  if (kept.length)
    await report(
      notice(`The inventory has other new settings too. This run does not apply them on ${names(kept)}`, {
        next: runbookCommand('all'),
      }),
    )
  return except(hosts, kept)
}
