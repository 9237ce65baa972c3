import { notice, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import { clusterHasAuth } from '../../etcd/clients/users.ts'

const OLD_ACCESS = 'The restore also brings back the users, roles and passwords of its data'

/** For the question of a restore. It is a separate line, because --confirm-cluster and --dry-run do not show the question. */
export const bringsBackAccess = ({ access, authentication }: Cluster) =>
  access && authentication
    ? warning(OLD_ACCESS, {
        next: [
          'access that you took away since then works again, until you run:',
          runbookCommand('13-client-access'),
        ],
      })
    : notice(OLD_ACCESS)

/** Whether 13-client-access must follow. Ask the restored cluster: its snapshot can switch authentication on. */
export const mustApplyAccess = async (cluster: Cluster): Promise<boolean> =>
  cluster.access !== undefined && (cluster.authentication || (await clusterHasAuth(cluster)) !== false)
