import { inspect } from '../../lib/cluster/state.ts'
import type { Definition, Run } from '../../lib/core/run.ts'
import { survivorsOf } from '../../lib/diagnosis/data.ts'
import { isEmpty } from '../../lib/diagnosis/recovery.ts'
import { tlsPhaseFor } from '../../lib/members/settings.ts'
import { checkCapacity, expectedFrom } from '../../lib/restore/capacity.ts'
import install from '../01-install.ts'
import unit from '../02-unit.ts'
import datadir from '../03-datadir.ts'
import pki from '../05-pki.ts'
import { findSnapshot } from './choose-snapshot.ts'

/** --set-up: gives members without data everything that etcd needs to start. It starts nothing. */
export async function setUpNewMachines(run: Run): Promise<void> {
  const { cluster, include } = run
  const state = await inspect(cluster)
  const empty = state.members.filter(isEmpty)
  if (!empty.length) return
  const usesTls = empty.some(member => tlsPhaseFor(member) !== 'plain')

  await checkCapacity(run, (await findSnapshot(run)) ?? (await expectedFrom(await survivorsOf(state))))
  await include(install, {}, empty)
  await include(unit, undefined, empty)
  await include(datadir, { membersWillJoin: true }, empty)
  if (usesTls) await include(pki, {}, empty)
}

/** These runbooks are not in `includes`, because a restore without --set-up must work without the CA keys. */
export const prepareSetUp: NonNullable<Definition['prepare']> = async (...words) => {
  for (const runbook of [install, unit, datadir, pki]) await runbook.prepare?.(...words)
}
