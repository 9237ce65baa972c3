import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { adviceLines, distinct } from '../../../../lib/errors/problem.ts'
import install from '../../../../runbooks/01-install.ts'
import pki from '../../../../runbooks/05-pki.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../runbooks/etcd/inventory/paths.ts'
import status from '../../../../runbooks/status.ts'
import { remarkText } from '../../../simulation/advice.ts'
import { withCopiedFolders } from '../../../simulation/circles.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT } from '../../../simulation/started.ts'
import { emptyHosts, type Secured, secured, withEtcd } from '../../promises/fixture.ts'
import { freshCluster } from '../etcd/launcher/guards/fixture.ts'

// Causes a finding of status, runs the runbooks in its advice, and expects that the finding is gone.

const findingsOf = async (w: Secured, inventory: ClusterSpec) => {
  w.events.length = 0
  await w.run(status, [], inventory).catch(error => assert.ok([1, 3].includes(error.exit), error))
  return w.events.find(event => event.event === 'status')!.findings
}

const assertRepairs = async (w: Secured, kind: string, inventory = w.demo) => {
  const found = (await findingsOf(w, inventory)).filter(one => one.kind === kind)
  assert.ok(found.length, `status does not report ${kind}`)
  // The last resort would hide that the better advice does not work.
  for (const line of distinct(adviceLines(found.map(({ next }) => next))))
    if ('runbook' in line && !line.args.includes('--replace'))
      await w.run((await import(`../../../../runbooks/${line.runbook}.ts`)).default, line.args, inventory)
  const left = (await findingsOf(w, inventory)).filter(one => one.kind === kind)
  assert.deepEqual(left.map(remarkText), [])
}

const fileOn = ({ machines, demo }: Secured, name: string, path: string) =>
  machines
    .get([...demo.members, ...demo.loadBalancers].find(host => host.name === name)!.machine)!
    .files.get(path)!
const opened =
  (path: string, name = 'etcd2') =>
  (w: Secured) =>
    Object.assign(fileOn(w, name, path), { mode: '0777' })
const edit =
  (path: string, change: (text: string) => string, name = 'etcd2') =>
  (w: Secured) => {
    const file = fileOn(w, name, path)
    Object.assign(file, { text: change(file.text!), sha256: 'other' })
  }
const later = (t: TestContext, days: number) =>
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + days * 86_400_000 })

const CASES: [kind: string, title: string, cause: (w: Secured, t: TestContext) => unknown][] = [
  ['member-down', 'a stopped member', w => w.crash('etcd2')],
  ['member-unasked', 'an empty admin certificate', edit(paths.pair('client').certificate, () => '')],
  ['alarm-nospace', 'a full database', w => w.fill()],
  ['fragmentation', 'a fragmented database', w => Object.assign(w.on('etcd2'), { size: 1e9 })],
  ['quota', 'a file near its quota', w => Object.assign(w.on('etcd2'), { size: 7.9e9 })],
  ['certificate', 'CAs that expire within a year', (_, t) => later(t, 3300)],
  ['certificate', 'a damaged certificate', edit(paths.pair('server').certificate, () => 'x')],
  ['certificate', 'a damaged CA file', edit(paths.peerCaFile, text => text.slice(0, 99))],
  ['cis-1.1.7', 'an open unit', opened(paths.unitFile)],
  ['cis-1.1.7', 'open settings', opened(paths.configFile)],
  ['cis-1.1.11', 'an open data directory', opened('/var/lib/etcd/etcd2.etcd')],
  ['cis-1.1.19', 'an open directory for certificates', opened(paths.sslDirectory)],
  ['cis-1.1.20', 'an open CA file', opened(paths.clientCaFile)],
  ['cis-1.1.21', 'an open key', opened(paths.pair('peer').key)],
  ['cis-1.1.21', 'an open key of HAProxy', opened(paths.balancerSsl.check, 'lb1')],
  [
    'cis-2.2',
    'no client certificates',
    edit(paths.configFile, text => text.replace('auth: true', 'auth: false')),
  ],
  [
    'unsafe-path',
    'a base that belongs to etcd',
    w => Object.assign(fileOn(w, 'etcd2', '/var/lib/etcd'), { owner: 'etcd' }),
  ],
  ['bootstrap-mark', 'a marker file', w => w.write('etcd2', '/var/lib/etcd/etcd2.etcd.bootstrapping', '')],
  [
    'pending-restart',
    'a new CA file',
    w => Object.assign(fileOn(w, 'etcd2', paths.startedLink), { modified: -1 }),
  ],
  ['version', 'a new patch release', ({ demo }) => withEtcd(demo, { version: '3.6.14' })],
  [
    'balancer-not-set-up',
    'a new load balancer',
    w => w.machines.get(w.demo.loadBalancers[0]!.machine)!.files.delete(paths.haproxyConfig),
  ],
  [
    'balancer-down',
    'a stopped HAProxy',
    w => w.machines.get(w.demo.loadBalancers[0]!.machine)!.files.delete('active haproxy.service'),
  ],
  [
    'balancer-members',
    'a missing server',
    edit(paths.haproxyConfig, text => text.replace(/ +server etcd3.*\n/, ''), 'lb1'),
  ],
]
for (const [kind, title, cause] of CASES)
  test(`the advice of status removes ${kind}: ${title}`, slowTest(), async t => {
    const w = await freshCluster()
    const given = await cause(w, t)
    await assertRepairs(
      w,
      kind,
      withCopiedFolders(Object(given).members ? (given as ClusterSpec) : w.demo).copied,
    )
  })

test('the advice of status removes plain-http and no-backup', slowTest(), async () => {
  const w = emptyHosts()
  await w.run(CHAIN, PLAINTEXT)
  await assertRepairs(w, 'no-backup')
  await assertRepairs(w, 'plain-http')
})

test('status warns about a short-lived certificate only when 05-pki renews it', async t => {
  const w = await secured(['pki: { leafDays: 18 }'])
  const kinds = async () => (await findingsOf(w, w.demo)).map(({ kind }) => kind)
  later(t, 11.5)
  assert.ok(!(await kinds()).includes('certificate'))
  t.mock.timers.tick(86_400_000)
  await assertRepairs(w, 'certificate')
})

test('status advises a new CA, not new certificates, if they expire with their CA', slowTest(), async t => {
  const w = await secured(['pki: { caDays: 400, leafDays: 365 }'])
  later(t, 380)
  await w.run(pki)
  t.mock.timers.tick(16 * 86_400_000)
  const expiring = (await findingsOf(w, w.demo)).filter(({ kind }) => kind === 'certificate')
  assert.ok(expiring.length)
  for (const finding of expiring) assert.match(remarkText(finding), /12-rotate-certificates.ts --ca/)
  await assertRepairs(w, 'certificate')
})

test('05-pki replaces a lost CA file of a running member', async () => {
  const w = await freshCluster()
  w.on('etcd2').files.delete(paths.clientCaFile)
  await w.run(pki, [], withCopiedFolders(w.demo).copied)
  assert.ok(w.on('etcd2').files.has(paths.clientCaFile))
})

test('01-install brings back a lost etcdctl, which the pending upgrade needs', async () => {
  const w = await freshCluster()
  w.answers['etcd2 output etcdctl_error'] = 'there is no etcdctl on this host'
  const { copied } = withCopiedFolders(withEtcd(w.demo, { version: '3.7.1' }))
  assert.ok(await w.run(install, [], copied))
})

test('status names all.ts on empty hosts', async () => {
  const w = emptyHosts()
  const found = (await findingsOf(w, w.demo)).filter(({ kind }) => kind === 'member-down')
  assert.match(remarkText(found[0]!), /not set up.*all\.ts/s)
})

test('after the loss of all data, status does not advise a new backup or copy', async () => {
  const w = await secured()
  for (const name of ['etcd1', 'etcd2', 'etcd3']) w.wipe(name)
  const kinds = (await findingsOf(w, w.demo)).map(({ kind }) => kind)
  assert.deepEqual(kinds, ['member-down', 'member-down', 'member-down'])

  const backup = { ...w.demo.backup, elsewhere: { repository: 'sftp:store:etcd' } }
  const withRestic = await findingsOf(w, { ...w.demo, backup } as ClusterSpec)
  assert.ok(!withRestic.some(({ kind }) => kind === 'no-copy'))
})
