import { existsSync, rmSync } from 'node:fs'
import { replaceFile } from '../../../lib/resources/local-files.ts'
import { protection } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { mayEnd } from '../../etcd/inventory/protections.ts'
import { leafDaysFile, recordedLeafDays } from '../../etcd/pki/profiles.ts'

/** Without this record, an old inventory would replace each certificate with one that lasts as long as the CA. */
export async function recordLifetime(run: Run) {
  const { cluster, options, changeLocally } = run
  const { leafDays, directory } = cluster.pki
  if (leafDays === recordedLeafDays(cluster)) return
  if (leafDays) {
    if (!options.dryRun && existsSync(directory)) replaceFile(leafDaysFile(cluster), `${leafDays}\n`, 0o600)
    return
  }
  const losses = [protection('the short life of certificates (pki.leafDays)')]
  if (await mayEnd(run, [{ host: cluster, losses }]))
    await changeLocally('Return to the default lifetime of certificates', async () =>
      rmSync(leafDaysFile(cluster)),
    )
}
