import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../lib/resources/files.ts'
import install from '../../../../runbooks/01-install.ts'
import unit from '../../../../runbooks/02-unit.ts'
import datadir from '../../../../runbooks/03-datadir.ts'
import startCluster from '../../../../runbooks/04-cluster.ts'
import pki from '../../../../runbooks/05-pki.ts'
import tls from '../../../../runbooks/06-tls.ts'
import all from '../../../../runbooks/all.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import { TLS_PHASES } from '../../../../runbooks/etcd/config/etcd-yaml.ts'
import { configFile, haproxyConfig, pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { commandsOf, killed, killedRuns, moments } from '../../../simulation/kill.ts'
import { emptyCluster, runningCluster } from '../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { emptyHosts } from '../../promises/fixture.ts'

const plainCluster = (setup?: Parameters<typeof runningCluster>[0]) =>
  runningCluster({ phase: 'plain', ...setup })
type Site = Awaited<ReturnType<typeof plainCluster>>

const hostsThatRan = (command: string, log: string[]) =>
  log.flatMap(line => (line.includes(`: ${command} `) ? line.split(':')[0] : []))

for (const style of ['file', 'env', 'flags'] as const)
  test(
    `style ${style}: nine restarts, the leader last, each with an update of the peer URL`,
    slowTest(),
    async () => {
      const { w } = await plainCluster({ style })
      await w.run(tls)
      const restarted = hostsThatRan('systemctl restart', w.log)
      assert.deepEqual([restarted.length, restarted.slice(0, 3)], [9, ['etcd2', 'etcd3', 'etcd1']])
      assert.deepEqual(hostsThatRan('etcdctl member update', w.log), restarted)
      assert.match(w.asked.join('\n'), /^Migrate the running cluster.*\n.*Do all clients use https\?$/)
      assert.equal(await w.run(tls), 0)
    },
  )

test('a killed migration resumes, and members are never two phases apart', slowTest(), async () => {
  const prepare = async () => (await plainCluster()).w
  const migrate = (w: Site['w']) => w.run(tls)
  const points = moments(await commandsOf(await prepare(), migrate), 23)
  for await (const { w } of killedRuns(points, prepare, migrate)) {
    let unverified: string | undefined
    await w.run(async ({ cluster }) => {
      const { members } = await inspect(cluster)
      const phases = members.map(member => TLS_PHASES.indexOf(member.tlsPhase!))
      assert.ok(Math.max(...phases) - Math.min(...phases) <= 1)
      unverified = members.find(member => member.hasUnverifiedChange)?.name
    })
    w.log.length = 0
    await w.run(tls)
    if (unverified) assert.equal(hostsThatRan('etcdctl member update', w.log)[0], unverified)
    for (const { loaded } of w.machines.values()) assert.doesNotMatch(loaded!, /http:[^,\s]*:23(79|80)/)
    assert.equal(w.counts.leastUp, 2)
  }
})

/** Kills a migration right after its first restart. That member does not serve yet. */
async function killedInRestart(setup?: Parameters<typeof plainCluster>[0]) {
  const whole = (await plainCluster(setup)).w
  await whole.run(tls, ['--allow-downtime'])
  const commands = whole.log.findIndex(line => line.includes(': systemctl restart ')) + 1
  const { w } = await plainCluster(setup)
  assert.ok(await killed(w, commands, () => w.run(tls, ['--allow-downtime'])))
  w.crash(hostsThatRan('systemctl restart', w.log)[0]!)
  w.log.length = 0
  return w
}

test('a killed migration resumes while the restarted member does not serve yet', slowTest(), async () => {
  const w = await killedInRestart()
  await w.run(tls)
  assert.equal(hostsThatRan('etcdctl member update', w.log)[0], 'etcd2')
  for (const { loaded } of w.machines.values()) assert.doesNotMatch(loaded!, /http:[^,\s]*:23(79|80)/)
  assert.equal(w.counts.leastUp, 2)
})

test('a killed migration is refused while its only member does not serve', async () => {
  const w = await killedInRestart({ isSingle: true })
  await assert.rejects(w.run(tls, ['--allow-downtime']), { exit: 5, message: 'etcd1 is not serving' })
  assert.deepEqual(w.log, [])
})

test(
  'a source address that the peer certificate lacks is refused, until the inventory lists it and 05 reissues the certificate',
  slowTest(),
  async () => {
    let route: string | undefined
    const { w, demo } = await plainCluster({
      output: (_, script, { name }) => (name === 'etcd2' && script.includes('route get') ? route : undefined),
    })
    route = '10.0.0.11 dev eth0 src 10.0.9.2 uid 0'
    const { message, details } = await w.run(tls).catch(problem => problem)
    assert.equal(message, "etcd1 would refuse etcd2's peer certificate")
    assert.equal(details.command, 'ip route get 10.0.0.11, on etcd2')
    assert.match(details.because, /etcd2 connects from 10\.0\.9\.2, .*\(10\.0\.0\.12\)$/)
    await assert.rejects(w.run(pki), {
      exit: 5,
      message: 'etcd2: its peer certificate would not cover 10.0.9.2',
    })
    demo.members[1]!.addresses = ['10.0.9.2']
    await w.run([pki, tls])
  },
)

test('the dry run of a new cluster predicts no migration', async () => {
  const { w } = emptyCluster()
  await w.run([pki, tls], ['--dry-run'])
  assert.doesNotMatch(JSON.stringify(w.events), /Stop serving plain http/)
})

const REFUSALS: [string, (site: Site) => unknown][] = [
  ['etcd2 is not serving', ({ w }) => w.crash('etcd2')],
  ['etcd3 is not serving', ({ w }) => w.onAsked(() => w.crash('etcd3'))],
  ['etcd3 has no peer certificate', ({ w }) => w.write('etcd3', pair('peer').certificate, '')],
  ['not in etcd.style env yet', ({ demo }) => Object.assign(demo.etcd, { style: 'env' })],
  ['etcd2 are not recognized', ({ w }) => w.write('etcd2', configFile, 'listen-client-urls: http://x:2379')],
  ['Stopped before', ({ w }) => w.quitAt('Serve clients over both http and https')],
]
for (const [message, cause] of REFUSALS)
  test(`the migration changes nothing: ${message}`, async () => {
    const site = await plainCluster()
    cause(site)
    await assert.rejects(site.w.run(tls, ['--confirm']), new RegExp(message))
    assert.deepEqual(site.w.log, [])
  })

test('on a cluster that already uses TLS, an outdated HAProxy is left to 07', async () => {
  const { w } = await runningCluster({ loadBalancer: true })
  w.write('lb1', haproxyConfig, HEADER)
  await w.run(tls, ['--dry-run'])
  assert.doesNotMatch(JSON.stringify(w.events), /Switch the health checks/)
})

test('the dry run of a migration shows the health checks with TLS', async () => {
  const { w } = await plainCluster({ loadBalancer: true })
  w.write('lb1', haproxyConfig, HEADER)
  await w.run(tls, ['--dry-run'])
  assert.match(JSON.stringify(w.events), /Switch the health checks.*check-ssl/)
})

test('a migration does not finish a canary upgrade', async () => {
  const { w } = await plainCluster({ style: 'flags' })
  for (const [at, machine] of [...w.machines.values()].entries()) machine.version = at ? '3.6.17' : '3.7.4'
  await assert.rejects(w.run(tls), /An upgrade is not finished/)
})

test('each step of a dry run shows the difference that it makes in the real run', slowTest(), async () => {
  const { w } = await plainCluster()
  const differences = async (words: string[]) => {
    w.events.length = 0
    await w.run(tls, words)
    return w.events
      .flatMap(event => (event.event === 'step-end' ? event.changes : []))
      .filter(({ host, what }) => host === 'etcd2' && what.startsWith('file '))
  }
  const planned = await differences(['--dry-run'])
  assert.equal(planned.filter(({ what }) => what.endsWith(configFile)).length, 3)
  assert.deepEqual(planned, await differences([]))
})

test('all.ts sets up the load balancers before a migration sends the clients there', slowTest(), async () => {
  const w = emptyHosts(['loadBalancers: { lb1: 10.0.0.21 }'])
  await w.run([install, unit, datadir, startCluster], ['--plaintext'], { ...w.demo, loadBalancers: [] })
  let isServing: boolean | undefined
  w.onAsked(() => {
    if (/Do all clients use https/.test(w.asked.at(-1)!))
      isServing = w.machines.get(w.demo.loadBalancers[0]!.machine)!.files.has(haproxyConfig)
  })
  await w.run(all)
  assert.deepEqual([isServing, await w.run(all)], [true, 0])
})

test(
  'the run warns before it migrates an etcd that can refuse plain http next to https',
  slowTest(),
  async () => {
    for (const [version, warns] of [
      ['3.5.7', true],
      ['3.5.8', false],
    ] as const) {
      const { w, demo } = await plainCluster()
      for (const machine of w.machines.values()) machine.version = version
      await w.run(tls, ['--dry-run'], { ...demo, etcd: { ...demo.etcd, version } })
      assert.equal(
        /can cut off the clients that use plain http/.test(JSON.stringify(w.events)),
        warns,
        version,
      )
    }
  },
)
