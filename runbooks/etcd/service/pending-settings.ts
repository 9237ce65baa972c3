import { refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { harmsOf } from '../cluster/harmful-settings.ts'
import { UPDATE_INVENTORY } from '../cluster/member-list.ts'
import { portIn } from '../cluster/pending-ports.ts'
import { inspect, type Member, serving, tlsPhaseFor } from '../cluster/state.ts'
import { BOOTSTRAP_ONLY, type Flags, wantedSettings } from '../config/etcd-yaml.ts'
import { flagsOf } from '../config/formats.ts'

// Settings of the inventory that a runbook with another purpose must not apply.

/** A member can get another address without getting another port, or opening its metrics to other machines. */
function withListeners(flags: Flags): Flags {
  const ports = ['client', 'peer', 'metrics'].map(use => [`etcd.${use}Port`, portIn(flags, use)])
  const isMonitored = !/^http:..127\.0\.0\.1:\d+$/.test(flags['listen-metrics-urls'] ?? '')
  return { ...flags, ...Object.fromEntries(ports), ...(isMonitored && { 'monitoring.from': 'set' }) }
}

/** A member's settings now and in the inventory, each with the keys of the inventory that also need a restart. */
function settingsOf(member: Member): { now: Flags; wanted: Flags } {
  const { cluster, settings, style, status } = member
  const wanted = flagsOf(wantedSettings({ cluster, member, phase: tlsPhaseFor(member) }))
  return {
    now: { ...withListeners(settings!), 'etcd.style': style!, 'etcd.version': status!.version },
    wanted: {
      ...withListeners(wanted),
      'etcd.style': cluster.etcd.style,
      'etcd.version': cluster.etcd.version,
    },
  }
}

/** The keys in which a serving member differs from the inventory, except for the `own` settings of a run. */
export function pendingSettings(member: Member, own?: RegExp): string[] {
  if (!member.status || !member.settings) return []
  const { now, wanted } = settingsOf(member)
  // `correctSettings` undoes these without a restart.
  const harmful = harmsOf(member).map(({ key }) => key)
  return Object.keys({ ...now, ...wanted }).filter(
    key => now[key] !== wanted[key] && !harmful.includes(key) && !BOOTSTRAP_ONLY.test(key) && !own?.test(key),
  )
}

/**
 * The inventory has a setting that no member has yet, and that is not among the `own` settings of this run.
 * A change that some members already have was agreed earlier. No edit of the inventory could undo it, so it is not refused.
 */
export async function wouldChangeSettings(run: Run, own?: RegExp) {
  const members = serving(await inspect(run.cluster)).filter(member => member.settings)
  const [first = [], ...others] = members.map(member => pendingSettings(member, own))
  const pending = first.filter(key => others.every(keys => keys.includes(key)))
  if (!pending.length) return
  const { now, wanted } = settingsOf(members[0]!)
  return refused(`${run.name} would also restart the members for ${listed(pending)}`, {
    output: pending
      .map(
        key =>
          `${key}: ${now[key] ?? 'not set'} on ${members[0]!.name}, ${wanted[key] ?? 'not set'} in the inventory`,
      )
      .join('\n'),
    next: [
      UPDATE_INVENTORY,
      'Otherwise give the inventory the values of the members, and run the same command again. Afterwards, undo that edit and run:',
      runbookCommand('all'),
    ],
  })
}
