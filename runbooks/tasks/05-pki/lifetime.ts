import { protection } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { mayEnd } from '../../etcd/inventory/protections.ts'
import { leafDaysFile, recordedLeafDays } from '../../etcd/pki/profiles.ts'

/** Without this record, an old inventory would replace each certificate with one that lasts as long as the CA. */
export async function recordLifetime(run: Run) {
  const { cluster, changeStore } = run
  const { leafDays, directory } = cluster.pki
  if (leafDays === recordedLeafDays(cluster)) return
  if (leafDays) {
    if (cluster.store.exists(directory)) cluster.store.write(leafDaysFile(cluster), `${leafDays}\n`)
    return
  }
  const losses = [protection('the short life of certificates (pki.leafDays)')]
  if (await mayEnd(run, [{ host: cluster, losses }]))
    await changeStore('Return to the default lifetime of certificates', () =>
      cluster.store.remove(leafDaysFile(cluster)),
    )
}
