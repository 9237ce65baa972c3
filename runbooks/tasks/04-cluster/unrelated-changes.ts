import { NO_CHANGE, refused, zx } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { inspect, type Member, serving, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { BOOTSTRAP_ONLY, type Flags } from '../../etcd/config/etcd-yaml.ts'
import { flagsIn, STYLES } from '../../etcd/config/styles.ts'
import { lostData } from '../../etcd/health/recovery.ts'
import { isNew } from './bootstrap.ts'

// What 04-cluster must not do as a part of a runbook with another purpose.

/** Only 04-cluster and all.ts start a new cluster. The refusal for lost data comes first, because it names the restore. */
export async function wouldBootstrap({ name, cluster }: Run) {
  if (!(await isNew(cluster)) || cluster.members.some(member => member.unreachable)) return
  return (
    (await lostData(await inspect(cluster))) ??
    refused(`No member of ${cluster.name} has run yet, and ${name} does not start a new cluster`, {
      state: NO_CHANGE,
      next: [
        'to take over the keys of another etcd, see docs/coming-from.md. To start an empty cluster:',
        zx('all'),
      ],
    })
  )
}

/** A member's settings now and in the inventory, each with the keys of the inventory that also need a restart. */
function settingsOf(member: Member): { now: Flags; wanted: Flags } {
  const { cluster, settings, style, status } = member
  const { path, render } = STYLES.file
  const wanted = flagsIn({ [path]: render({ cluster, member, phase: tlsPhaseFor(member) }) })
  return {
    now: { ...settings, 'etcd.style': style!, 'etcd.version': status!.version },
    wanted: { ...wanted, 'etcd.style': cluster.etcd.style, 'etcd.version': cluster.etcd.version },
  }
}

/**
 * The inventory has a setting that no member has yet, and that is not among the `own` settings of this run.
 * A change that some members already have was agreed earlier. No edit of the inventory could undo it, so it is not refused.
 */
export async function wouldChangeSettings({ name, cluster }: Run, own?: RegExp) {
  const members = serving(await inspect(cluster)).filter(member => member.settings)
  const all = members.map(settingsOf)
  if (!all[0]) return
  const { now, wanted } = all[0]
  const pending = Object.keys({ ...now, ...wanted }).filter(
    key => !BOOTSTRAP_ONLY.test(key) && !own?.test(key) && all.every(one => one.now[key] !== one.wanted[key]),
  )
  if (!pending.length) return
  return refused(`${name} would also restart the members for ${listed(pending)}`, {
    because: 'the inventory has settings that the members do not have yet',
    next: ['undo that edit, and run the same command again. Afterwards, repeat the edit and run:', zx('all')],
  })
}
