import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import type { Unit } from '../../../../../../lib/ssh/batch.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { issue } from '../../../../../../runbooks/etcd/pki/issue.ts'
import { expiringAt } from '../../../../../simulation/pki/expiry.ts'
import { authority, DAY, spec } from '../../../../../simulation/pki/fixtures.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { textOf } from '../../../../project/docs/files.ts'
import { DOWN, demo, type Hosts, NOW, onAllMembers, statusWith } from './fixture.ts'

const ca = await authority()
const { certificate } = await issue(spec(), ca, NOW)
const lasting = (days: number) => expiringAt(certificate, ca.files.key, new Date(NOW.getTime() + days * DAY))

/** The days that are left in each folder of the client, the current folder first. */
const client = (...days: number[]): Partial<ClusterSpec> => {
  const directory = temporaryFolder()
  for (const [at, left] of days.entries()) {
    const folder = `${directory}/access/pg${at ? `.before-${9 - at}` : ''}`
    mkdirSync(folder, { recursive: true })
    writeFileSync(`${folder}/pg.crt`, lasting(left))
  }
  return { pki: { ...demo.pki, directory }, access: { pg: { all: false, read: [], write: ['/pg/'] } } }
}

const STOPPED = { ActiveState: 'inactive' }
const DISABLED = { ActiveState: 'active', UnitFileState: 'enabled-runtime' }
const FAILED = { LoadState: 'loaded', Result: 'exit-code' }
const FIREWALL = { firewall: { ...demo.firewall, tool: 'nftables' as const } }
const VIRTUAL = { virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 } }
const RESTIC = { backup: { ...demo.backup, elsewhere: { repository: 'sftp:store:etcd' } } }
const BACKUP = '/opt/etcd/libexec/etcd-backup'

const onMember = (name: string, unit: Unit) => ({
  etcd2: { units: { [name]: unit }, files: { [BACKUP]: {} } },
})
const onBalancer = (name: string, unit: Unit) => ({
  lb1: {
    units: { [name]: unit },
    texts: { '/etc/keepalived/keepalived.conf': `# ${MANAGED}\n10.0.0.20/32 dev eth0` },
  },
})
const withText = (host: string, path: string, text: string) => ({ [host]: { texts: { [path]: text } } })
const servers = (...states: string[]) => ({
  lb1: { outputs: { haproxy_backends: states.map((state, at) => `etcd${at + 1} ${state}`).join('\n') } },
})

/** One more sign in each minute. */
const withSigns = (signs: string[]) => ({
  etcd2: {
    outputs: { slowness_in_log: signs.map((sign, at) => `2027-01-09T10:${59 - at}:00Z ${sign}`).join('\n') },
  },
})

const FAULTS: [fault: string, finding: string, hosts: Hosts, inventory?: object][] = [
  ['a stopped member', 'fail member-down', { etcd2: DOWN }],
  [
    'three unplanned elections',
    'warn elections',
    withSigns(['leader 5', 'leader 4', 'leader 3', 'lost-leader']),
  ],
  ['late heartbeats', 'warn late-heartbeats', withSigns(Array(30).fill('late-heartbeat'))],
  [
    'a client that has not worked since a restart',
    'fail local-client',
    {
      etcd2: {
        texts: { '/var/lib/etcd-runbooks/clients': '{"clients":["app.service"]}' },
        units: { 'app.service': STOPPED },
      },
    },
  ],
  [
    'an expired peer certificate',
    'fail certificate',
    withText('etcd2', '/etc/etcd/ssl/peer/tls.crt', lasting(-1)),
  ],
  ['a client with 29 days left', 'warn client-certificate', {}, client(29)],
  ['a client with 6 days left', 'fail client-certificate', {}, client(6, 6)],
  ['a replaced certificate with 7 days left', 'warn replaced-certificate', {}, client(300, 7)],
  ['an expired certificate two folders ago', 'fail replaced-certificate', {}, client(300, 300, -1)],
  ['a client without a folder', 'warn client-unchecked', {}, client()],
  [
    'no authentication',
    'fail authentication-off',
    onAllMembers({ outputs: { auth_state: 'off' } }),
    { ...client(300), authentication: true },
  ],
  ['a stopped HAProxy', 'fail balancer-down', onBalancer('haproxy.service', STOPPED)],
  ['a hanging HAProxy', 'fail balancer-silent', servers(), { haproxy: { ...demo.haproxy, statsPort: 8404 } }],
  ['unresolved names', 'fail backend-down', servers('MAINT (resolution)', 'MAINT', 'MAINT')],
  ['an unknown state of a server', 'fail backend-down', servers('UP', 'INI', 'FUTURE')],
  ['only drained servers', 'fail backend-drained', servers('DRAIN', 'DRAIN', 'DRAIN')],
  ['a stopped keepalived', 'fail keepalived-down', onBalancer('keepalived.service', STOPPED), VIRTUAL],
  ['a lost virtual IP', 'fail virtual-address', onBalancer('keepalived.service', STOPPED), VIRTUAL],
  ['flushed rules', 'fail firewall', { lb1: { outputs: { 'etcd-firewall check': 'ufw is off' } } }, FIREWALL],
  ['a stopped firewall unit', 'warn unit-stopped', onMember('etcd-firewall.service', STOPPED), FIREWALL],
  ['a stopped timer', 'warn unit-stopped', onMember('etcd-backup.timer', STOPPED)],
  ['a failed backup', 'warn backup-failed', onMember('etcd-backup.service', FAILED)],
  ['a masked backup', 'warn backup-failed', onMember('etcd-backup.service', { LoadState: 'masked' })],
  ['a failed copy', 'warn copy-failed', onMember('etcd-backup-copy.service', FAILED), RESTIC],
  [
    'a broken backup.copy',
    'fail copy-command',
    onAllMembers({
      units: { 'etcd-backup.service': { ...FAILED, ExecMainStatus: '6' } },
    }),
    { backup: { ...demo.backup, copy: 'false' } },
  ],
  ['a disabled etcd', 'warn unit-disabled', onMember('etcd.service', DISABLED)],
  ['a disabled HAProxy', 'warn unit-disabled', onBalancer('haproxy.service', DISABLED)],
  ['a disabled keepalived', 'warn unit-disabled', onBalancer('keepalived.service', DISABLED), VIRTUAL],
  [
    'a deleted backup program',
    'warn missing-file',
    withText('etcd2', '/etc/systemd/system/etcd-backup.service', `ExecStart=${BACKUP}`),
  ],
  [
    'a deleted metrics program',
    'warn missing-file',
    {
      etcd2: {
        files: { [BACKUP]: {} },
        units: { 'etcd-backup.timer': { ActiveState: 'active', UnitFileState: 'enabled' } },
        texts: { '/etc/systemd/system/etcd-backup.service': `ExecStopPost=${BACKUP}-metrics` },
      },
    },
  ],
  [
    'a deleted key of HAProxy',
    'warn missing-file',
    { lb1: { files: { '/etc/haproxy/etcd/check/tls.pem': undefined } } },
  ],
  [
    'an expiring certificate in the file that HAProxy loads',
    'fail certificate',
    { lb1: { outputs: { 'check/tls.pem': lasting(1) } } },
  ],
  ['an old worker', 'warn balancer-outdated', { lb1: { outputs: { 'worker_ages ': '30 60\n20 600' } } }],
  [
    'a silent load balancer',
    'fail no-answer',
    onAllMembers({ outputs: { read_through: 'http://10.0.0.21:2379 EOF' } }),
  ],
  [
    'a directory that etcd cannot enter',
    'fail mount',
    { etcd2: { error: '', outputs: { unreadable_by_etcd: '/var/lib/etcd' } } },
  ],
  ['a backup share that hangs', 'warn mount', { etcd2: { outputs: { 'stat -fL': '137' } } }],
  [
    'a second firewall',
    'warn other-firewall',
    { lb1: { outputs: { 'is-active firewalld': 'ufw' } } },
    FIREWALL,
  ],
]

const findingsWith = async (hosts: Hosts, inventory?: object) =>
  (await statusWith(hosts, { ...demo, ...inventory })).findings.map(({ level, kind }) => `${level} ${kind}`)

for (const [fault, finding, hosts, inventory] of FAULTS)
  test(`status reports ${fault} once`, async () => {
    const found = await findingsWith(hosts, inventory)
    assert.equal(found.filter(one => one === finding).length, 1, found.join())
  })

test('without a fault, status reports none of these findings', async () => {
  const found = await findingsWith({}, { ...FIREWALL, ...client(30, 30) })
  assert.deepEqual(
    FAULTS.filter(([, finding]) => found.includes(finding)),
    [],
  )
})

test('a new certificate for 30 days from pki.from causes no warning', async () => {
  const inventory = client(300)
  const fresh = (await issue({ ...spec(), days: 30 }, ca, new Date(NOW.getTime() - DAY))).certificate
  writeFileSync(`${inventory.pki!.directory}/access/pg/pg.crt`, fresh)
  inventory.pki!.from = temporaryFolder()
  const found = await findingsWith(withText('etcd2', '/etc/etcd/ssl/peer/tls.crt', fresh), inventory)
  assert.doesNotMatch(found.join(), /(warn|fail) (client-)?certificate/)
})

test('each row of the table in the docs has a fault', () => {
  const [, table = ''] = textOf('docs/troubleshooting.md').split('## What can stop working')
  assert.deepEqual(
    new Set(table.match(/(?<=\| `)[a-z-]+(?=` \|$)/gm)),
    new Set(FAULTS.map(([, finding]) => finding.split(' ')[1])),
  )
})
