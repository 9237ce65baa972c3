import { hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Definition } from '../../../lib/steps/run.ts'
import { partOf } from '../../../lib/steps/run.ts'
import preflight, { setNamesAndFirewall } from '../../00-preflight.ts'
import install from '../../01-install.ts'
import unit from '../../02-unit.ts'
import datadir, { createDataDirectories } from '../../03-datadir.ts'
import pki from '../../05-pki.ts'
import { newAddress } from '../../etcd/cluster/identity.ts'
import { isRebuilt } from '../../etcd/cluster/lost-settings.ts'
import { inspect, inspectMembers, type Member, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { survivorsOf } from '../../etcd/health/data.ts'
import { checkCapacity, expectedFrom } from './capacity.ts'
import { findSnapshot } from './choose-snapshot.ts'
import { includedMembers, type RestoreRun } from './options.ts'
import { needsSetUp } from './progress.ts'

/** --set-up: gives new and rebuilt machines everything that etcd needs to start. It starts nothing. */
export async function setUpNewMachines(run: RestoreRun): Promise<void> {
  const { cluster, include } = run
  const state = await inspect(cluster)
  const machines = await hostsWhere(state.members, async member => needsSetUp(member) || isRebuilt(member))
  if (!machines.length) return
  const usesTls = machines.some(member => tlsPhaseFor(member) !== 'plain')

  await checkCapacity(run, (await findSnapshot(run)) ?? (await expectedFrom(await survivorsOf(state))))
  await include(install, undefined, machines)
  await include(unit, undefined, machines)
  await include(partOf(datadir, createDataDirectories), undefined, machines)
  if (usesTls) await include(pki, undefined, machines)
}

/** Whether a member of the restore has no data, no settings or a new address. */
export async function hasNewMachine(run: RestoreRun): Promise<boolean> {
  const members = await inspectMembers(includedMembers(run))
  const isNew = (member: Member) => !member.hasData || !member.settings || newAddress(member)
  return (await hostsWhere(reachable(members), isNew)).length > 0
}

/** A new machine must not start without its firewall, and the other members must allow a new address. */
export async function admitNewMachines(run: RestoreRun): Promise<void> {
  if (await hasNewMachine(run))
    await run.include(partOf(preflight, setNamesAndFirewall), undefined, includedMembers(run))
}

/** These runbooks are not in `includes`, because a restore without --set-up must work without the CA keys. */
export const prepareSetUp: NonNullable<Definition['prepare']> = async (...words) => {
  for (const runbook of [install, unit, datadir, pki]) await runbook.prepare?.(...words)
}
