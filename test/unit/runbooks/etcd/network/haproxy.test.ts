import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { allProblems } from '../../../../../lib/errors/problem.ts'
import { MANAGED } from '../../../../../lib/resources/files.ts'
import { template } from '../../../../../runbooks/etcd/config/template.ts'
import { balancerSsl, haproxySocket } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { backendsDown } from '../../../../../runbooks/etcd/network/haproxy.ts'
import { haproxyValues } from '../../../../../runbooks/etcd/network/haproxy-config.ts'
import { otherProxies } from '../../../../../runbooks/etcd/network/other-services.ts'
import { cluster, member } from '../../../../simulation/cluster-spec.ts'
import {
  type Answers,
  answering,
  hasCheckCertificate,
  inventory,
  withoutTls,
} from '../../../../simulation/load-balancers.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const IPV6 = { 'lb1 output ip -o addr': '1: lo    inet6 ::1/128 scope host' }
const TLS = { ...IPV6, ...hasCheckCertificate('lb1') }
const HAPROXY = [process.env.ETCD_RUNBOOKS_TEST_BIN ?? '', '/usr/sbin', '/usr/local/sbin']
  .map(directory => join(directory, 'haproxy'))
  .find(existsSync)

const withSettings = (settings: object) => ({ ...cluster(), haproxy: { ...cluster().haproxy, ...settings } })
const lb1 = async (answers: Answers, spec = cluster()) =>
  (await answering(answers, { ...spec, loadBalancers: inventory().loadBalancers })).loadBalancers[0]!
const configured = async (answers: Answers, spec = cluster()) =>
  template('haproxy.cfg', await haproxyValues(await lb1(answers, spec)))
const lines = (text: string) => text.split('\n').map(line => line.trim())

test('the first line marks the file as managed', async () => {
  assert.match((await configured(TLS)).split('\n')[0]!, new RegExp(MANAGED))
})

test('every member is a server at its address, IPv6 in brackets', async () => {
  const members = [member('a', '10.0.0.1'), member('b', 'fd00::2'), member('c', 'c.example')]
  assert.deepEqual(
    lines(await configured(TLS, cluster({}, members))).filter(line => line.startsWith('server ')),
    [
      'server a 10.0.0.1:2379 verifyhost a',
      'server b [fd00::2]:2379 verifyhost b',
      'server c c.example:2379 verifyhost c init-addr libc,none',
    ],
  )
})

test('a DNS name falls back to its last known address, which changes only if the name has moved', async () => {
  const spec = cluster({}, [member('c', 'c.example')])
  let config = ''
  for (const [answer, expected] of [
    ['10.0.0.3 backup', 'none'],
    ['10.0.0.3', '10.0.0.3'],
    ['', '10.0.0.3'],
    ['10.0.0.4\n10.0.0.3', '10.0.0.3'],
    ['fd00::3', 'fd00::3'],
  ]) {
    const answers = { 'lb1 output timeout 5 getent': answer, 'lb1 text /etc/haproxy/haproxy.cfg': config }
    config = await configured({ ...TLS, ...answers }, spec)
    assert.equal(/init-addr libc,(.*)/.exec(config)?.[1], expected)
  }
})

test('health checks use GET and mutual TLS', async () => {
  const text = await configured(TLS)
  assert.match(text, /http-check send meth GET uri \/readyz$/m)
  assert.ok(text.includes(`check-ssl verify required ca-file ${balancerSsl.ca} crt ${balancerSsl.check}`))
})

test('no health check has a Host header, which HAProxy 3.3 would verify instead of the member’s name', async () => {
  for (const version of ['3.5.16', '3.7.5'])
    assert.doesNotMatch(await configured(TLS, cluster({ version })), /hdr Host/)
})

test('health checks use plain HTTP while a member has no TLS', async () => {
  assert.doesNotMatch(await configured({ ...TLS, ...withoutTls('etcd2') }), /ssl/)
})

test('the health path works on the oldest running version, and ignores NOSPACE', slowTest(), async () => {
  const page = async (version: string, running = version) =>
    / GET uri (\S+)$/m.exec(
      await configured(
        { ...TLS, 'etcd3 output member_status': `id 1\nversion ${running}\nhasLeader 1` },
        cluster({ version }),
      ),
    )?.[1]
  for (const version of ['3.5.30', '3.6.1']) assert.equal(await page(version), '/readyz')
  for (const version of ['3.4.23', '3.4.45', '3.5.11', '3.5.18'])
    assert.equal(await page(version), '/health?exclude=NOSPACE')
  assert.equal(await page('3.5.30', '3.5.10'), '/health?exclude=NOSPACE')
})

test('statistics listen only on loopback, and the socket is for root', async () => {
  const binds = async (statsPort: number) =>
    lines(await configured(TLS, withSettings({ statsPort }))).filter(line => line.startsWith('bind '))
  assert.deepEqual(await binds(8404), ['bind :::2379 v4v6', 'bind 127.0.0.1:8404'])
  assert.deepEqual(await binds(0), ['bind :::2379 v4v6'])
  assert.ok((await configured(TLS)).includes(`stats socket ${haproxySocket} mode 660 level admin\n`))
})

test('the exporter is a listener of the runbooks, and needs monitoring.from and a port', async () => {
  const watched = (statsPort: number) => ({
    ...withSettings({ statsPort }),
    monitoring: { ...cluster().monitoring, from: ['10.0.0.5'] },
  })
  const text = await configured(TLS, watched(8404))
  assert.match(text, /bind :::8404 v4v6\n.*use-service prometheus-exporter/s)
  assert.deepEqual(otherProxies(text), [])
  assert.doesNotMatch(await configured(TLS, watched(0)), /prometheus/)
})

test('a host without IPv6 binds only IPv4', async () => {
  assert.match(await configured(hasCheckCertificate('lb1')), /bind \*:2379\n/)
})

for (const [name, settings, answers] of [
  ['in plain http', {}, IPV6],
  ['with a statistics page', { statsPort: 8404 }, IPV6],
  ['for leastconn, without IPv6', { balance: 'leastconn' }, {}],
] as const)
  test(`HAProxy accepts the configuration ${name}`, {
    skip: !HAPROXY && 'needs haproxy',
  }, async () => {
    const text = await configured({ ...answers, ...withoutTls('etcd1') }, withSettings(settings))
    const directory = temporaryFolder()
    const path = join(directory, 'haproxy.cfg')
    // The package creates the user, which is not tested here.
    writeFileSync(path, text.replace(/^ *(user|group) .*\n/gm, ''))
    const { status, stderr } = spawnSync(HAPROXY!, ['-c', '-f', path], { encoding: 'utf8' })
    assert.equal(status, 0, stderr)
    assert.doesNotMatch(stderr, /WARNING|ALERT/)
  })

for (const [ActiveState, states, expected] of [
  ['active', 'etcd1 UP,etcd2 UP,etcd3 INI', ''],
  ['active', 'etcd1 UP,etcd2 UP 1/2,etcd3 DOWN', 'warn: HAProxy on lb1 sees etcd3 down'],
  ['active', 'etcd1 UP,etcd2 INI,etcd3 DOWN', 'fail: HAProxy on lb1 does not serve the cluster'],
  ['active', '', ''],
  ['activating', '', 'fail: HAProxy on lb1 does not serve the cluster'],
  ['failed', '', ''],
] as const)
  test(`HAProxy is ${ActiveState} with [${states}]: ${expected || 'no problem'}`, async () => {
    const host = await lb1({
      'lb1 unit': { ActiveState },
      'lb1 text': MANAGED,
      'lb1 output': states.replaceAll(',', '\n'),
    })
    const problems = await allProblems(backendsDown(host))
    assert.equal(problems.map(({ level, message }) => `${level}: ${message}`).join(), expected)
  })

test('an HAProxy that does not stay up is reported with its last errors', async () => {
  const host = await lb1({
    'lb1 unit': { ActiveState: 'activating' },
    'lb1 text': MANAGED,
    'lb1 output last_errors haproxy.service': '[ALERT] cannot bind socket',
  })
  assert.match(
    (await allProblems(backendsDown(host)))[0]!.details.output!,
    /cannot bind socket\n.*not stay up/,
  )
})
