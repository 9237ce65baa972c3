import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../lib/errors/problem.ts'
import { BOOT_ID } from '../../../lib/steps/boot.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import reboot from '../../../runbooks/18-reboot.ts'
import { readStatus } from '../../../runbooks/etcd/health/status/status.ts'
import { etcdService } from '../../../runbooks/etcd/service/restart.ts'
import { adviceText } from '../../simulation/advice.ts'
import { slowTest } from '../../simulation/slow.ts'
import { started } from '../../simulation/started.ts'
import { restarted, type Secured, secured, skipWaits, withEtcd } from './fixture.ts'

const MARKER = '/var/lib/etcd-runbooks/clients'
const RUNNING = { ActiveState: 'active', MainPID: '9', UnitFileState: 'enabled' }

/** Each member's machine has the client `name`. It works until etcd stops on a machine in `fragile`. */
const site = async (name: string, broken: Record<string, string> = { ActiveState: 'failed' }) => {
  const boots: string[] = []
  const stops = () => [...boots, ...(isSetUp ? restarted(w) : [])]
  const fragile = new Set(['etcd2'])
  const works = (host: string) => !fragile.has(host) || !stops().includes(host)
  let isSetUp = false
  const w: Awaited<ReturnType<typeof started>> = await started(undefined, {
    functions: { 'systemctl reboot': (_, __, host) => void boots.push(host.name) },
    query: (host, query) => {
      if (query === `text ${BOOT_ID}`) return `${boots.lastIndexOf(host.name)}`
      if (/^output (local_clients|connected_programs)/.test(query)) return works(host.name) ? name : ''
      if (query === `unit ${name}`) return { ...RUNNING, ...(works(host.name) ? {} : broken) }
      if (query === 'output has_stayed_up 9 || exit 1') return ''
    },
  })
  w.log.length = 0
  isSetUp = true
  const markers = () => [...w.machines.values()].filter(({ files }) => files.has(MARKER))
  return { w, stops, fragile, markers }
}

const RUNS = { restart: [cluster, ['--restart']], reboot: [reboot, []] } as const

for (const [stop, [runbook, words]] of Object.entries(RUNS))
  for (const [name, fault, state] of [
    ['kube-apiserver', 'is not connected to etcd'],
    ['app.service', 'does not run'],
    ['app.service', 'does not run', { ActiveState: 'inactive' }],
    ['app.service', 'has not stayed up', { MainPID: '10' }],
  ] as const)
    test(`if ${name} ${fault} after a ${stop}, no run goes on to the next machine`, slowTest(), async t => {
      const { w, stops, fragile, markers } = await site(name, state)
      skipWaits(t)
      const message = `${name} on etcd2 ${fault}`
      await assert.rejects(w.run(runbook, [...words]), { exit: 1, message })
      await assert.rejects(w.run(runbook, [...words]), { message })
      await assert.rejects(w.run(cluster, ['--restart', '--allow-downtime']), { exit: 5, message })
      await assert.rejects(w.run(reboot, ['--limit', 'etcd3']), { exit: 5, message })
      assert.deepEqual(stops(), ['etcd2'])

      fragile.clear()
      await w.run(runbook, [...words])
      assert.deepEqual([[...new Set(stops())], markers()], [['etcd2', 'etcd3', 'etcd1'], []])
    })

test('a service that has done its work, or was removed, does not stop the run', async () => {
  for (const state of [
    { ActiveState: 'inactive', UnitFileState: 'static' },
    { ActiveState: 'inactive', LoadState: 'not-found' },
  ] as Record<string, string>[]) {
    const { w, stops, markers } = await site('job.service', state)
    await w.run(cluster, ['--restart'])
    assert.deepEqual([stops().length, markers()], [3, []])
  }
})

/** A run has stopped at the client on etcd2. */
const stoppedAtClient = async (t: Parameters<typeof skipWaits>[0]) => {
  const found = await site('app.service')
  skipWaits(t)
  const problem: Problem = await found.w.run(cluster, ['--restart']).catch(error => error)
  return { ...found, problem }
}

test('the printed command accepts the loss of a client', async t => {
  const { w, stops, markers, problem } = await stoppedAtClient(t)
  const [, path] = /no longer needed there:\nssh \S+ rm (\S+)/.exec(adviceText(problem.details.next))!
  markers()[0]!.files.delete(path!)
  await w.run(cluster, ['--restart'])
  assert.equal(stops().length, 4)
})

test('a restart elsewhere forgets a client that works again', async t => {
  const { w, fragile, markers } = await stoppedAtClient(t)
  fragile.clear()
  await w.run(cluster, ['--restart', '--limit', 'etcd3'])
  assert.deepEqual(markers(), [])
})

test('the machine of a broken client can restart again, and the client still counts', async t => {
  const { w, stops } = await stoppedAtClient(t)
  await assert.rejects(w.run(cluster, ['--restart', '--limit', 'etcd2']), {
    exit: 1,
    message: /^app.service/,
  })
  assert.deepEqual(stops(), ['etcd2', 'etcd2'])
})

test('a broken client does not block the repair of a member, or a revocation', async t => {
  const { w, stops } = await stoppedAtClient(t)
  const [, , etcd3] = w.machines.values()
  const restartAll = (revokes: boolean) =>
    w.run(run => {
      const service = { ...etcdService(run, { revokes }), isRunning: async () => true }
      return run.rolling('Restart', run.members, () => [], service, { mustRestart: run.members })
    })
  etcd3!.runs = false
  await assert.rejects(restartAll(false), { message: /^app.service on etcd2/ })
  assert.ok(etcd3!.runs)
  assert.ok(!stops().includes('etcd1'))
  await restartAll(true)
  assert.ok(stops().includes('etcd1'))
})

test('status fails until the client works again', async t => {
  const { w, fragile } = await stoppedAtClient(t)
  const levels = async () => {
    let found: string[] = []
    await w.run(async run => {
      const { findings } = await readStatus(run.cluster)
      found = findings.flatMap(({ kind, level }) => (kind === 'local-client' ? level : []))
    })
    return found
  }
  assert.deepEqual(await levels(), ['fail'])
  fragile.clear()
  assert.deepEqual(await levels(), [])
})

test(
  'an upgrade that has broken a client does not go on, and its rollback starts on that machine',
  slowTest(),
  async t => {
    const w: Secured = await secured(['etcd: { version: 3.6.14 }'], {
      query: (host, query) => {
        if (!/^output (local_clients|connected_programs)/.test(query)) return
        return host.name === 'etcd3' && w.on('etcd3').version !== '3.6.14' ? '' : 'kube-apiserver'
      },
    })
    skipWaits(t)
    const [newer, message] = [withEtcd(w.demo, { version: '3.6.17' }), /^kube-apiserver on etcd3/]
    await assert.rejects(w.run(upgrade, [], newer), { exit: 1, message })
    w.asked.length = 0
    await assert.rejects(w.run(upgrade, [], newer), { exit: 5, message })
    assert.deepEqual(w.asked, [])
    await w.run(upgrade, ['--back'])
    assert.deepEqual(restarted(w), ['etcd2', 'etcd3', 'etcd3', 'etcd2'])
  },
)
