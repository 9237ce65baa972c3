/** A result of a published etcd guide, and the runbook that provides it. */
export type Row = {
  /** The guide's letter and a number. Names of end-to-end tests start with it. */
  id: string
  text: string
  /** Names of runbooks, `inventory` or `docs`, comma-separated where several share it. */
  where: string
  /** The folder in test/reliability that tests this row, if no end-to-end test does. */
  suite?: string
}

const rows = (guide: string, texts: Record<number, [text: string, where: string]>): Row[] =>
  Object.entries(texts).map(([number, [text, where]]) => ({ id: `${guide}${number}`, text, where }))

/** The guides by their letter. */
export const GUIDES: Record<string, string> = {
  A: 'Three nodes with Ansible, from the release archive',
  B: 'Shell scripts over ssh, certificates from cfssl, settings as flags',
  C: 'Environment file and HAProxy, for Kubernetes',
  D: 'Distribution package and certificate profiles',
  E: 'etcd for Kubernetes: topologies, backup, restore',
  F: 'Day-2 operations',
  G: 'Disasters',
  H: 'Teams, reviewers and the most common accidents',
}

/** Every row of every guide, in order. */
export const ROWS: Row[] = [
  ...rows('A', {
    1: ['Each host has the address or interface that the inventory names', '00-preflight'],
    2: ['The release for the host’s architecture is verified and installed', '01-install'],
    3: ['etcdctl works in every login shell, and accepts options', '01-install, 06-tls'],
    4: ['etcd is a notify service that starts at boot and after a failure', '02-unit'],
    5: ['Each member has a private data directory, which a rerun never empties', '03-datadir'],
    6: ['Settings are in a YAML file, and unknown keys are refused', '04-cluster'],
    7: ['Members bootstrap a cluster with static discovery', '04-cluster'],
    8: ['Members bootstrap with DNS SRV records or a discovery service', '04-cluster'],
    9: ['A private CA issues certificates for each member’s names and addresses', '05-pki'],
    10: ['Only the users that need a private key can read it', '05-pki'],
    11: ['A running cluster migrates to TLS without losing a write', '06-tls'],
    12: ['All members are healthy and replicate writes', '04-cluster, status'],
  }),
  ...rows('B', {
    1: ['Settings are flags in the unit', '02-unit'],
    2: ['Clients and peers without a certificate are refused', '06-tls'],
    3: ['External certificates are checked before any host is contacted', '05-pki'],
    4: ['The health of each member is checked over TLS', 'status'],
  }),
  ...rows('C', {
    1: ['A managed block in /etc/hosts lists all hosts', '00-preflight'],
    2: ['Settings are in an environment file', '02-unit'],
    3: ['HAProxy balances clients over healthy members, with end-to-end TLS', '07-haproxy'],
    4: ['A firewall limits access, and never locks the operator out', '00-preflight'],
    5: ['etcdctl works with the certificate and endpoints for kube-apiserver', '13-client-access'],
    6: ['A table shows all members', 'status'],
    7: ['A wildcard certificate works, and the CA is in the system trust store', '05-pki'],
    8: ['Releases that corrupt data are refused, and known bugs cause a warning', '00-preflight'],
  }),
  ...rows('D', {
    1: ['etcd is installed from packages, and their default service never starts', '01-install'],
    2: ['Server, peer and client certificates are separate', '05-pki'],
    3: ['An etcdctl wrapper sets all endpoints and certificates', '06-tls'],
    4: ['The wrapper and curl show health and members', 'status'],
  }),
  ...rows('E', {
    1: ['Clusters have one, three, five or seven members, on dedicated or shared hosts', 'inventory'],
    2: ['Client settings are written, ready to paste', '13-client-access'],
    3: ['Backups are scheduled, verified, pruned and copied off the host', '08-backup'],
    4: ['A snapshot is restored after the operator types the cluster name', '09-restore'],
    5: ['Snapshots move to and from another etcd', 'docs, 09-restore'],
  }),
  ...rows('F', {
    1: ['Editing the inventory adds and removes members', '11-members'],
    2: ['One command replaces a lost machine, also at another address', '11-members'],
    3: ['A member changes its address and keeps its data', '11-members'],
    4: ['All certificates are renewed without a restart', '12-rotate-certificates'],
    5: ['The CAs are replaced under load, and old certificates are then rejected', '12-rotate-certificates'],
    6: ['One command replaces expired certificates and CAs', '12-rotate-certificates'],
    7: ['A minor upgrade runs on one member at a time', '10-upgrade'],
    8: ['An unfinished upgrade is rolled back, and etcd 3.6 or later is downgraded', '10-upgrade'],
    9: ['A cluster is defragmented, and recovers from a NOSPACE alarm', '14-maintenance'],
    10: ['Each client gets a certificate and a role for its key prefixes', '13-client-access'],
    11: ['A client that is removed from the inventory is revoked, and its watches end', '13-client-access'],
    12: ['Prometheus and Grafana monitor the cluster, and each alert names a command', '15-monitoring'],
    13: ['An existing cluster is adopted with its data, IDs and certificates', '17-adopt'],
    14: ['Many clusters get one status table, drift checks, upgrade rings and shards', 'docs, status'],
  }),
  {
    id: 'G1',
    text: 'After an accident, the advice of status leads to a healthy cluster with the newest data that is left',
    where: 'status, 09-restore, 11-members',
    suite: 'disasters',
  },
  ...rows('G', {
    2: [
      'Authentication is switched on under running clients, and PostgreSQL stays writable',
      '13-client-access',
    ],
    3: [
      'A client’s folder has the configuration for Patroni, APISIX, kubeadm, k0s, kubespray or etcdctl',
      '13-client-access',
    ],
    4: [
      'Patroni and Kubernetes keep working while runbooks run: see [the measurements](../reliability/README.md#patroni-and-kubernetes)',
      '04-cluster, 08-backup, 10-upgrade, 11-members, 12-rotate-certificates, 13-client-access, 14-maintenance',
    ],
    5: [
      'Backups also go to another place, encrypted. A missing copy raises an alert, and a restore can use the copies',
      '08-backup, 09-restore',
    ],
    6: ['Deleted keys come back from a backup, and all other keys stay as they are', '09-restore'],
    7: ['Machines are updated and rebooted one at a time, without an outage', '18-reboot'],
    8: [
      'An etcd that another tool runs moves to new machines while clients write. It can go back until the old members leave',
      '16-move, 11-members',
    ],
    9: [
      'The [files on a host](../../docs/hosts.md) are listed, and one command removes them',
      'docs, 19-remove',
    ],
    10: [
      'With a large database, a slow start is not a failure, and quota and disk are checked first',
      '04-cluster, 08-backup, 09-restore, 10-upgrade, 11-members, 14-maintenance',
    ],
  }),
  ...rows('H', {
    1: [
      'A reviewer sees the [commands](../../docs/commands.md) and the new files before a change. The record has the commands',
      '04-cluster, 09-restore, 14-maintenance',
    ],
    2: [
      'Several operators [work on one cluster](../../docs/team.md) from their own repository. An old copy of `pki/` is refused',
      '05-pki, 12-rotate-certificates, 13-client-access',
    ],
    3: [
      'A [compromised host](../../SECURITY.md) chooses no login and no name in a certificate, and loses its access when it leaves',
      '05-pki, 07-haproxy, 11-members',
    ],
    4: ['Deleted or overwritten keys come back from etcd’s own history, also without a backup', '09-restore'],
    5: ['The operator learns which key prefixes fill the database', '14-maintenance'],
    6: [
      'One [example](../../docs/production.md) has everything for production, and goes through its whole life',
      'docs, all',
    ],
    7: [
      'A client with default settings stays connected through a renewal, and then survives the loss of any one machine. `status` and an alert report a dead virtual IP',
      '07-haproxy, 15-monitoring, status',
    ],
    8: [
      'A cluster that was built by hand from the headers of the scripts is taken over, with its data and its CAs',
      'all',
    ],
    9: [
      'An [adopted or moved cluster](../../docs/coming-from.md#bring-the-cluster-to-the-production-setup) reaches the production setup, and is rebuilt from `hosts.yaml` and `secrets/`',
      '16-move, 17-adopt, docs',
    ],
    10: [
      'A team [installs the runbooks with npm](../../docs/team.md), from a tarball or a git URL, and writes its own runbook',
      'all, docs',
    ],
    11: [
      'The runs [deliver](../../docs/nodes.md) each client’s credentials to its nodes, pause and restart Patroni, and check that each client still works',
      '13-client-access, all',
    ],
    12: [
      'A revocation, a new password, a retired node and the switch to authentication lock no working client out, also if one node is broken or belongs to a playbook',
      '13-client-access, all',
    ],
    13: [
      'Below a real kubelet, [kube-apiserver](../../docs/kubernetes.md) gets new files and new endpoints without an edit by hand, and kubeadm keeps them',
      '11-members, 13-client-access',
    ],
    14: [
      '[Five commands](../../docs/production.md#set-up) lead from an empty directory to production, with nightly jobs that reach a person',
      'init, all, 20-jobs',
    ],
    15: [
      '`status`, the dry run, the question and the real run agree about each client. No node is locked out unless the question has named it',
      '13-client-access, status',
    ],
    16: [
      'A joined [Kubernetes](../../docs/kubernetes.md) cluster loses no open request when its endpoints change, and returns after a restore on new addresses',
      '09-restore, 11-members, 13-client-access',
    ],
    17: [
      'Several Patroni clusters share one namespace, each with [its own client](../../docs/patroni.md#give-each-database-its-own-client)',
      '13-client-access',
    ],
    18: [
      'One command names why etcd is slow: the disk, the CPU, a link, or the client that causes the load',
      '21-diagnose, status',
    ],
  }),
]

/** Ids at the beginning of a test's name: `A7` and `A12` of `A7 A12: 04 --plaintext starts …`. Pure. */
export const idsOf = (name: string): string[] =>
  /^((?:[A-Z]\d+ )*[A-Z]\d+):/.exec(name)?.[1]?.split(' ') ?? []
