import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { allBackups } from '../../etcd/backup/restic/copies.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { PROGRAMS } from '../../etcd/clients/programs/index.ts'
import { backupTimer } from '../../etcd/inventory/paths.ts'
import type { RestoreRun } from './options.ts'

/**
 * A drill looks like a real restore from restic onto machines with new addresses. No client knows those machines yet.
 * So in both cases, the run updates no client folder, and prints no step for the clients or the backups.
 */
export async function mayBeDrill({ cluster, options }: RestoreRun, { manifest }: Snapshot): Promise<boolean> {
  if (!options.own.has('set-up') || !cluster.backup.elsewhere || cluster.loadBalancers.length) return false
  // The machines of a drill never take backups.
  const hasBackups = (member: Host) => member.file(`/etc/systemd/system/${backupTimer}`)
  if ((await hostsWhere(reachable(cluster.members), hasBackups)).length) return false
  const others = (await allBackups(cluster)).map(backup => backup.manifest)
  const ofCluster = [manifest, ...others.filter(({ clusterId }) => clusterId === manifest?.clusterId)]
  if (cluster.members.some(({ address }) => ofCluster.some(one => one?.address === address))) return false
  return !(await Promise.all(PROGRAMS.map(({ restore }) => restore?.usesCluster(cluster)))).includes(true)
}

export const AFTER_DRILL =
  'No client uses these machines yet. If they replace lost machines, continue with “Restore after all hosts are lost” in docs/restic.md.'
