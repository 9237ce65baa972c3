import { runbookCommand } from '../../../../lib/errors/problem.ts'
import { hasAllowedPeerNames } from '../../config/etcd-yaml.ts'
import { type Findings, fail, warn } from '../finding.ts'
import type { ClusterReading, MemberReading } from './read.ts'

const ACCEPTED = {
  current: 'every client as a peer, because both ports trust the same CA',
  former: 'the certificates of a former client CA as peers',
}

/** A client certificate opens the peer port (CIS Kubernetes Benchmark v1.12, item 2.7). */
export function* openPeerPort(
  { host, clientCaOfPeers: ca }: MemberReading,
  { hasAuth, move }: ClusterReading,
): Findings {
  if (!ca || !host.settings?.['peer-trusted-ca-file'] || hasAllowedPeerNames(host.settings)) return
  // While authentication is off, each client has all keys anyway. The old members of a move need the open port.
  const level = (ca === 'current' && !hasAuth) || move ? warn : fail
  yield level(
    'cis-2.7',
    `etcd on ${host.name} accepts ${ACCEPTED[ca]} (CIS 2.7). A peer can read all writes`,
    host.cluster.pki.guardPeers === false
      ? 'follow “Bring the cluster to the production setup” in docs/coming-from.md'
      : runbookCommand('all'),
  )
}
