import { allProblems } from '../../../../lib/errors/problem.ts'
import { directory } from '../../../../lib/resources/directories.ts'
import { HEADER, isAsPackaged } from '../../../../lib/resources/files.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { parentDirectory } from '../../../../runbooks/03-datadir.ts'
import { copyServiceResources } from '../../../../runbooks/etcd/backup/restic/service.ts'
import { brokenClients } from '../../../../runbooks/etcd/clients/local-clients.ts'
import { withPossiblePassword, withRejectedPassword } from '../../../../runbooks/etcd/clients/passwords.ts'
import { brokenDatabases } from '../../../../runbooks/etcd/clients/programs/patroni/databases.ts'
import { lockedOutWatcher } from '../../../../runbooks/etcd/clients/programs/patroni/findings.ts'
import { conflictingSettings } from '../../../../runbooks/etcd/cluster/conflicting-settings.ts'
import { isAheadOf } from '../../../../runbooks/etcd/cluster/data-comparison.ts'
import { hasStaleUnit } from '../../../../runbooks/etcd/cluster/harmful-settings.ts'
import { differentHistories } from '../../../../runbooks/etcd/cluster/histories.ts'
import { uncoveredAddress } from '../../../../runbooks/etcd/cluster/identity.ts'
import { lostCertificate } from '../../../../runbooks/etcd/cluster/lost-settings.ts'
import { storedEntry } from '../../../../runbooks/etcd/cluster/member-status.ts'
import { type Member, startupTask } from '../../../../runbooks/etcd/cluster/state.ts'
import { installedCompanyRoot } from '../../../../runbooks/etcd/health/company-root.ts'
import { explainEtcdctl } from '../../../../runbooks/etcd/health/etcdctl-faults.ts'
import { fsyncProblem } from '../../../../runbooks/etcd/health/preflight/disks.ts'
import { networkProblems } from '../../../../runbooks/etcd/health/preflight/network.ts'
import { oldResticOn } from '../../../../runbooks/etcd/health/preflight/packages.ts'
import { installedEtcd } from '../../../../runbooks/etcd/install/release.ts'
import { firewallSettings } from '../../../../runbooks/etcd/network/firewall/firewall.ts'
import { installedRules } from '../../../../runbooks/etcd/network/firewall/in-use.ts'
import { backendsDown } from '../../../../runbooks/etcd/network/haproxy.ts'
import { fallbackAddress } from '../../../../runbooks/etcd/network/haproxy-config.ts'
import { hostname } from '../../../../runbooks/etcd/network/hostnames.ts'
import { formerPeer, virtualIpInUse } from '../../../../runbooks/etcd/network/virtual-ip.ts'
import { wrongDnsRecords } from '../../../../runbooks/etcd/service/dns-srv.ts'
import { etcdService } from '../../../../runbooks/etcd/service/restart.ts'
import { hasConnections } from '../../../../runbooks/tasks/04-cluster/authentication.ts'
import { incompatibleSetting, passwordsAtRisk, v2Keys } from '../../../../runbooks/tasks/10-upgrade/checks.ts'
import { detectClients } from '../../../../runbooks/tasks/13-client-access/lockout.ts'
import { namesLostInAdoption } from '../../../../runbooks/tasks/17-adopt/checks.ts'
import { readOwners } from '../../../../runbooks/tasks/21-diagnose/owners.ts'
import { readPrefixes } from '../../../../runbooks/tasks/21-diagnose/prefixes.ts'
import { watchMachine } from '../../../../runbooks/tasks/21-diagnose/sample.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import { pick } from './samples.ts'

// Reads that a runbook reaches only in a rare state. Their checks are called directly.

export const RARE_ANSWERS = {
  'etcd1 text /var/lib/etcd-runbooks/clients': '{"clients":["patroni","app.service"]}',
  'unit app.service': { ActiveState: 'active', MainPID: '9' },
  connected_programs: 'patroni',
  socket_owners: '10.0.0.11:40000 billing.service billing',
  written_keys: `100 ${btoa('/billing/a')}`,
  'etcd1 text /var/lib/etcd-runbooks/databases': '{"scopes":["main"]}',
  patroni_databases: 'main runs',
  ...pick('look_up_srv', 'resolve_names', 'users_and_roles', 'refused_requests'),
  login_error: '',
  'getent ahosts etcd1': '10.0.0.11',
  'getent ahosts etcd2': '10.0.0.12',
  'getent ahosts etcd3': '10.0.0.13',
  'file /srv/private': { ...FILE, type: 'directory', mode: '0700' },
  'file /srv/shared': { ...FILE, type: 'directory', mode: '0755' },
  'lb1 unit haproxy': { ActiveState: 'activating' },
  'lb1 unit keepalived': {},
  'lb1 text /etc/keepalived': '',
  'lb1 output ip -o addr': '',
  'etcd1 text /etc/systemd/system/etcd.service': `${HEADER}\nExecStart=/usr/bin/etcd --peer-crl-file=/srv/crl`,
  'etcd2 file /var/lib/etcd/etcd2.etcd/member/wal': undefined,
  'text /srv/keepalived.conf': 'unicast_peer {\n  10.0.0.29\n}',
  'text /srv/crl': '-----BEGIN',
  'etcd3 unit etcd.service': { SubState: 'failed' },
}

const GATEWAY_CLIENT = { crm: { all: false, read: [], write: ['/crm/'], httpGateway: true } }

/** The member with other facts. */
const like = (member: Member, facts: object): Member =>
  Object.create(member, Object.getOwnPropertyDescriptors(facts))

const withOldVersion = (member: Member, version = '3.5.33') =>
  like(member, { status: { ...member.status, version } })

export const RARE_CHECKS = (member: Member, run: Run, [balancer] = run.loadBalancers): unknown[] => [
  hasStaleUnit(like(member, { service: { NeedDaemonReload: 'yes' } })),
  conflictingSettings([like(member, { output: async () => '== /a.conf\nEnvironmentFile=/srv/own' })]),
  isAsPackaged(member, '/etc/haproxy/haproxy.cfg', 'haproxy'),
  directory('/srv/private')(member),
  parentDirectory('/srv/shared')(member),
  startupTask(member),
  lostCertificate(like(member, { settings: { 'cert-file': '/etc/etcd/ssl/server/tls.crt' } })),
  storedEntry(member, '1'),
  installedEtcd(member),
  uncoveredAddress(like(member, { peerAddress: '10.0.1.11' }), []),
  member.status && isAheadOf(member, like(member, { status: { ...member.status, revision: 99 } })),
  differentHistories({
    ...member.cluster,
    members: member.cluster.members.map(one =>
      like(one, { status: one.status && { ...one.status, size: 1e9 } }),
    ),
  }),
  fsyncProblem(like(member, { hasData: false }), '/var/lib/etcd/etcd1.etcd'),
  wrongDnsRecords([member.cluster.members[1]!]),
  oldResticOn(member),
  explainEtcdctl(member, 'permission denied'),
  explainEtcdctl(like(member, { tlsPhase: 'tls' }), 'user name is empty'),
  incompatibleSetting(withOldVersion(member)),
  v2Keys(withOldVersion(member)),
  passwordsAtRisk({
    ...member.cluster,
    members: ['3.4.45', '3.5.33'].map(version => withOldVersion(member, version)),
  }),
  hasConnections(member),
  watchMachine(member, 1),
  readOwners(member.cluster, [member], []),
  readPrefixes({
    host: member,
    seconds: 1,
    revision: 9,
    perSecond: { revision: 1, changedKeys: 1, putBytes: 1 },
  } as never),
  detectClients(member),
  lockedOutWatcher({ ...member.cluster, access: { pg: { ...GATEWAY_CLIENT.crm, patroni: '/service/' } } }),
  allProblems(brokenClients(member.cluster)),
  allProblems(brokenDatabases(member.cluster)),
  withRejectedPassword(like(member, { cluster: { ...member.cluster, access: GATEWAY_CLIENT } })),
  withPossiblePassword(member, ['root']),
  installedCompanyRoot({ ...member.cluster, pki: { ...member.cluster.pki, from: '/srv/certificates' } }),
  installedRules(member),
  firewallSettings(
    like(member, { cluster: { ...member.cluster, firewall: { tool: 'ufw', ssh: [] } } }),
    'ufw',
  ),
  namesLostInAdoption(
    like(member, { unmanaged: { settings: { 'cert-file': '/etc/etcd/ssl/server/tls.crt' } } }),
  ),
  allProblems(etcdService(run).unavailable!(run.members[2]!)),
  copyServiceResources(member, member.cluster.backup.elsewhere!)[0]!(member),
  backendsDown(balancer!),
  fallbackAddress(balancer!, 'etcd1'),
  virtualIpInUse(balancer!, '10.0.0.20'),
  allProblems(formerPeer(like(balancer as Member, { text: () => balancer!.text('/srv/keepalived.conf') }))),
  allProblems(networkProblems(member)),
  hostname('a')[1]!(member),
]
