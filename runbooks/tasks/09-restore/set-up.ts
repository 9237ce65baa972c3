import type { Definition } from '../../../lib/steps/run.ts'
import { partOf } from '../../../lib/steps/run.ts'
import install from '../../01-install.ts'
import unit from '../../02-unit.ts'
import datadir, { createDataDirectories } from '../../03-datadir.ts'
import pki from '../../05-pki.ts'
import { inspect, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { survivorsOf } from '../../etcd/health/data.ts'
import { checkCapacity, expectedFrom } from './capacity.ts'
import { findSnapshot } from './choose-snapshot.ts'
import type { RestoreRun } from './options.ts'
import { needsSetUp } from './progress.ts'

/** --set-up: gives members without data everything that etcd needs to start. It starts nothing. */
export async function setUpNewMachines(run: RestoreRun): Promise<void> {
  const { cluster, include } = run
  const state = await inspect(cluster)
  const empty = state.members.filter(needsSetUp)
  if (!empty.length) return
  const usesTls = empty.some(member => tlsPhaseFor(member) !== 'plain')

  await checkCapacity(run, (await findSnapshot(run)) ?? (await expectedFrom(await survivorsOf(state))))
  await include(install, undefined, empty)
  await include(unit, undefined, empty)
  await include(partOf(datadir, createDataDirectories), undefined, empty)
  if (usesTls) await include(pki, undefined, empty)
}

/** These runbooks are not in `includes`, because a restore without --set-up must work without the CA keys. */
export const prepareSetUp: NonNullable<Definition['prepare']> = async (...words) => {
  for (const runbook of [install, unit, datadir, pki]) await runbook.prepare?.(...words)
}
