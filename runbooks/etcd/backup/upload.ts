import type { Emit } from '../../../lib/output/events.ts'
import { progressMeter } from '../../../lib/output/meter.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { dataTimeout } from '../inventory/data-timeout.ts'
import { chunksOf, type Snapshot } from './snapshot.ts'
/** Sends a snapshot to a member, as `DIRECTORY/SHA256.db`. @throws Problem exit 1 if the copy is incomplete */
export const uploadSnapshot = async (
  host: Host,
  { path, size, sha256 }: Snapshot,
  emit: Emit,
  directory: string,
): Promise<void> => {
  const chunks = chunksOf(path, progressMeter(emit, host.name, 'upload', size))
  const append = { path: `${directory}/${sha256}.part`, chunks }
  await host.change`begin_copy ${directory} ${sha256}`
  await host.change({ ...dataTimeout(host.cluster), append })`finish_copy ${directory} ${sha256}`
}
