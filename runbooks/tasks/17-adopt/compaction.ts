import type { Loss } from '../../../lib/steps/losses.ts'
import { sh } from '../../../lib/steps/script.ts'
import { kubernetesPrefixes } from '../../etcd/clients/programs/kubernetes/index.ts'
import { findPrefixes } from '../../etcd/clients/search.ts'
import { lostHistory, neverCompacts } from '../../etcd/cluster/compaction.ts'
import { type ClusterState, type Member, serving } from '../../etcd/cluster/state.ts'
import { wantedSettings } from '../../etcd/config/etcd-yaml.ts'

/** kube-apiserver writes this key at each compaction, the first time after five minutes (k8s.io/apiserver, etcd3/compact.go). */
const KEY = 'compact_rev_key'

/** Whether a kube-apiserver uses the cluster, and so compacts it. @throws Problem exit 1 if the member does not answer */
export async function kubernetesCompacts(member: Member): Promise<boolean> {
  const [found, { prefixes }] = await Promise.all([
    member.output(sh`${member.etcdctl} get ${KEY} --keys-only`),
    findPrefixes(member, kubernetesPrefixes),
  ])
  return found.trim() === KEY || prefixes.length > 0
}

/** A warning if the inventory switches compaction off, and nothing else compacts. */
export async function staysUncompacted(state: ClusterState) {
  const [problem, [member]] = [neverCompacts(state), serving(state)]
  return problem && !(member && (await kubernetesCompacts(member).catch(() => false))) && problem
}

/** The history that the unmanaged etcd keeps, and the managed member does not. */
export function historyLostInAdoption(member: Member): Loss[] {
  const { cluster, unmanaged } = member
  return unmanaged
    ? [lostHistory(unmanaged.settings, wantedSettings({ cluster, member, phase: 'plain' }))]
    : []
}
