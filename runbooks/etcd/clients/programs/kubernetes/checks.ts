import { refused, runbookCommand, warning } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { listedFew } from '../../../../../lib/util/text.ts'
import type { ClusterSpec } from '../../../inventory/cluster.ts'
import { compareVersions } from '../../../inventory/releases.ts'
import { clientFolders } from '../../access.ts'
import type { NodeState } from '../../nodes/layout.ts'
import { readUsersAndRoles } from '../../users.ts'
import { findApiserver } from './apiserver.ts'
import { moveCopies } from './pod.ts'

/** The oldest external etcd that passes the preflight checks of this kubeadm. */
const KUBEADM = { version: '1.34.3', oldestEtcd: '3.5.24' }

export function tooOldForKubeadm({ access = {}, etcd: { version } }: ClusterSpec) {
  return (
    Object.values(access).some(({ kubernetes }) => kubernetes) &&
    compareVersions(version, KUBEADM.oldestEtcd) < 0 &&
    warning(
      `kubeadm may refuse etcd ${version}. kubeadm ${KUBEADM.version} needs ${KUBEADM.oldestEtcd} or newer`,
      { next: 'if you use kubeadm, upgrade etcd first: see docs/runbooks/10-upgrade.md' },
    )
  )
}

/** For status. The kubelet chooses again at each of its starts, so the flags of today's process prove nothing. */
export async function copiedManifest({ node, delivery }: NodeState) {
  const pod = delivery && (await findApiserver(node))?.pod
  if (!pod?.copies.length) return
  return refused(
    `The kubelet on ${node.name} may start ${listedFew(pod.copies)} instead of ${pod.manifest.path}`,
    {
      kind: 'manifest-copy',
      next: moveCopies(node, pod),
    },
  )
}

/** Refuses a further Kubernetes client. A client that has a user has only lost its folder. */
export async function secondKubernetes(cluster: ClusterSpec, member?: Host) {
  const all = clientFolders(cluster).filter(({ program }) => program === 'kubernetes')
  const withoutFolder = all.filter(({ path, store }) => !store.exists(path))
  if (all.length < 2 || !withoutFolder.length) return
  const users = member && (await readUsersAndRoles(member)).users
  if (withoutFolder.every(({ user }) => users?.has(user))) return
  return refused(`${listedFew(all.map(({ user }) => user))} would share the keys of Kubernetes`, {
    because: "two Kubernetes clusters with the same --etcd-prefix overwrite each other's objects",
    state: 'revoked certificates stay revoked. No folder was written',
    next: [
      'give each Kubernetes cluster its own etcd cluster. All nodes of one Kubernetes cluster can use the same folder.',
      'If these clients belong to one Kubernetes cluster, or each has its own --etcd-prefix:',
      runbookCommand('13-client-access', '--clients-updated'),
    ],
  })
}
