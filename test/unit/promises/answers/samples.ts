import { patroniAnswer } from '../../../simulation/patroni-keys.ts'

// What real hosts answer where the simulation answers nothing. Each field of a sample gets the hostile texts.

const ROLE = JSON.stringify({ perm: [{ permType: 2, key: btoa('/old/'), range_end: btoa('/old0') }] })
const PATRONI = {
  '/service/main/initialize': '1',
  '/service/main/config': { pause: true },
  '/service/main/members/a': { version: '3.0.2', api_url: 'http://10.0.9.1:8008' },
}

/** By a part of the query. */
export const SAMPLES: Record<string, string> = {
  'readlink /proc': 'net:[1]\n77 net:[1] /usr/bin/etcd 0::/system.slice/etcd3.service',
  blocks_member: '/proc/77/fd/3',
  find_etcd_data:
    'other /srv/old\n{"id":1,"peerURLs":[],"name":"old","clientURLs":["https://10.0.0.11:2379"]}\nclusterVersion3.5\ntls --cacert=/srv/ca.pem\netcdctl /usr/bin/etcdctl',
  'systemctl show -p Environment':
    'Environment=ETCD_NAME=a\n== /etc/systemd/system/etcd.service.d/a.conf\nExecStart=/usr/bin/etcd',
  'ss -Hltnp': 'LISTEN 0 128 0.0.0.0:2379 0.0.0.0:* users:(("nginx",pid=5,fd=3))',
  'ip -o addr': '2: eth0 inet 10.0.0.11/24',
  SSH_CONNECTION: 'connection 10.0.7.1 40000 10.0.0.11 22\nport 22',
  'output connected': '10.0.9.1:40000',
  program_sockets: '10.0.0.11:40000',
  refused_requests: '1',
  probe_ports: '10.0.0.12/2380 filtered',
  probe_etcd: 'port 10.0.0.11:2379 485454502f312e3020323030,16\nfsyncs 0',
  probe_commit: 'memberID:1 alarm:NOSPACE',
  'alarm list': 'memberID:1 alarm:NOSPACE',
  stored_peer_url: 'https://10.0.0.11:2380',
  log_header: '08 01 10 05 1a 04 08 09 10 07',
  open_files: '1000 1024',
  'df -Pk': '/dev/sda 100 99 1 99% /',
  disabled_namespaces: 'mnt now',
  health_pages: '{"health":"true"}',
  last_start: '{"msg":"failed","error":"invalid database"}',
  etcdctl_error: 'Error: remote error: tls: bad certificate',
  broken_tools: '',
  package_version: '2.0.1',
  package_owners: '/usr/bin/etcd etcd-server 3.5.33-1',
  installed_packages: 'manager apt\ninstalled etcd-server 3.6.17-1 ii',
  prefix_sizes: '10 2\n10 2 /a/',
  list_keys: '1\n3 5 /a/b',
  '/request-bytes': '2000000',
  has_raft_snapshot: '/var/lib/etcd/etcd1.etcd/member/snap/1-2.snap',
  pending_upgrades: 'libc6',
  needs_reboot: 'yes',
  'mountpoint -q /srv': '',
  '/etc/fstab': '/dev/sda / ext4 defaults 0 1\n/dev/sdb /srv ext4 defaults 0 2',
  "-name '.server": '/etc/etcd/ssl/.server-0a1b2c3d',
  "-name '3.*'": '/opt/etcd/3.5.33',
  "-name '.3.*.new'": '/opt/etcd/.3.5.33.new',
  '--version': 'etcd Version: 3.5.33',
  '.restoring':
    '{"format":1,"again":"09-restore.ts --without etcd3","stage":"stopping","timestamp":"20261121T100000Z"}',
  '/etcd-runbooks/left': 'etcd1 left demo on 2026-11-21 10:00 UTC',
  '/etc/os-release': 'PRETTY_NAME="Debian 11"\nID=debian\nVERSION_ID="11"',
  '/defragmented': '{"freedBytes":1,"busyMs":1,"compacted":0}',
  '/etcd-runbooks/reboot': '{"boot":"0","at":1}',
  look_up_srv:
    '{"msg":"got","found-cluster":["0=https://etcd1.example.com:2380","1=https://etcd2.example.com:2380","2=https://etcd3.example.com:2380"],"error":"lookup x"}\n{"msg":"discovered","endpoints":["https://etcd1.example.com:2379"]}',
  resolve_names: 'etcd2.example.com 10.0.0.12',
  users_and_roles: [
    'users {"users":["root","crm","old"]}',
    'user crm {"roles":["crm","old"]}',
    'user pg {"roles":["pg"]}',
    'roles {"roles":["crm"]}',
    `role crm ${ROLE}`,
    'complete',
  ].join('\n'),
  client_keys: [...Object.keys(PATRONI), '/a/plugin_metadata/', 'complete'].join('\n'),
  patroni_values: patroniAnswer(PATRONI, 'patroni_values /service/main/ etcdctl')!,
}

/** These samples, as the answers of a scenario. */
export const pick = (...parts: string[]) => Object.fromEntries(parts.map(part => [part, SAMPLES[part]]))

export const CLIENTS = {
  ...pick('users_and_roles', 'client_keys', 'patroni_values'),
  login_error: '',
  'change etcdctl': {},
}

export const FAULTS = {
  ...pick('open_files', 'etcdctl_error', 'client_keys', 'patroni_values', 'df -Pk', '/etc/fstab'),
  'etcd2 output member_status': 'timeout',
  'etcd1 output probe_ports': '10.0.0.21/2379 refused\n10.0.0.12/2379 refused\n10.0.0.12/2380 filtered',
  'output ss -Hltnp': 'LISTEN 0 128 0.0.0.0:2379 0.0.0.0:* users:(("etcd",pid=7,fd=3))',
  'etcd1 file /run/systemd/units': { modified: -1 },
}

/** etcd1 has authentication on, etcd2 does not answer, and etcd3 runs in another unit. */
export const REFUSED = {
  'text /etc/etcd.yml':
    'name: node\ndata-dir: /var/lib/etcd\nlisten-client-urls: https://0.0.0.0:2379\nlog-outputs: [/var/log/etcd.log]\nenable-v2: true\nclient-transport-security: { cert-file: /ssl/a.pem, key-file: /ssl/a.key, trusted-ca-file: /ssl/ca.pem }',
  'role list': 'etcdserver: permission denied',
  'etcd2 output etcdctl_with': 'Error: context deadline exceeded',
  'etcd3 output describe_process': '',
  'etcd3 output readlink /proc': SAMPLES['readlink /proc'],
  'unit etcd3.service': { MainPID: '77' },
}
