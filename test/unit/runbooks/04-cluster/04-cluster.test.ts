import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import preflight from '../../../../runbooks/00-preflight.ts'
import cluster from '../../../../runbooks/04-cluster.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { killedRuns, moments, rewinding } from '../../../simulation/kill.ts'
import { emptyCluster } from '../../../simulation/pki/running-cluster.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT, started, withConfig } from '../../../simulation/started.ts'

const [before, after] = [withConfig(), withConfig('snapshot-count: 5000')]
const restarts = (log: string[]) =>
  log.flatMap(line => /^etcd\d: (systemctl restart|etcdctl move-leader)/.exec(line)?.[0] ?? [])

test('one run bootstraps the cluster, and a rerun changes nothing', async () => {
  const w = simulate(before)
  assert.ok(await w.run(CHAIN, [...PLAINTEXT, '--dry-run']))
  assert.equal(w.log.length, 0)
  await w.run(CHAIN, PLAINTEXT)
  for (const command of ['write_bootstrap_marker', 'systemctl start', 'remove_file'])
    assert.equal(w.log.filter(line => line.includes(command)).length, 3, command)
  const { probes, commands } = w.counts
  assert.equal(await w.run(cluster), 0)
  assert.equal(w.counts.commands, commands)
  assert.ok(w.counts.probes - probes <= 3 * 3, 'at most three round trips for each member')
})

test('a first run and its dry run show the same changes, and none is about running members', async () => {
  const w = simulate(before)
  await w.run(CHAIN.slice(0, -1))
  for (const words of [['--dry-run'], []]) {
    w.events.length = 0
    await w.run(cluster, [...PLAINTEXT, ...words])
    assert.deepEqual(
      w.events.flatMap(one => (one.event === 'step-end' && one.changes.length ? one.title : [])),
      [
        'Write the bootstrap marker files',
        'Write the settings',
        'Start etcd',
        'Record on this machine that the cluster exists',
        'Remove the bootstrap marker files',
        'Remove the bootstrap token from the settings',
      ],
    )
  }
})

test("a drop-in that keeps etcd's log out of the journal gets a warning", async () => {
  const dropIn = '== /a.conf\n[Service]\nStandardOutput=journal\nStandardError=append:/var/log/etcd.log'
  const w = await started(before, {
    output: (_, script) => (script.includes('show -p Environment') ? dropIn : undefined),
  })
  await w.run(cluster)
  assert.match(JSON.stringify(w.events), /StandardError=append:.var.log.etcd.log” in .a.conf can hide/)
  assert.doesNotMatch(JSON.stringify(w.events), /“StandardOutput=journal”/)
})

test('--new-cluster changes nothing in a running cluster, and the run reports that', async () => {
  const w = await started()
  assert.equal(await w.run(cluster, ['--new-cluster']), 0)
  assert.match(JSON.stringify(w.events), /--new-cluster has no effect/)
})

test('without data directories, 04 names 03-datadir', async () => {
  await assert.rejects(simulate(before).run(CHAIN.toSpliced(2, 1), PLAINTEXT), ({ details }: Problem) =>
    /^zx runbooks\/03-datadir.ts/.test(adviceText(details.next)),
  )
})

test(
  'followers restart first, and the leader transfers leadership before it restarts',
  slowTest(),
  async () => {
    const w = await started()
    await w.run(cluster, [], after)
    assert.deepEqual(restarts(w.log), [
      'etcd2: systemctl restart',
      'etcd3: systemctl restart',
      'etcd1: etcdctl move-leader',
      'etcd1: systemctl restart',
    ])
    assert.equal(w.counts.leastUp, 2)
    assert.deepEqual(w.asked, [
      'Next step: Update the settings of running members. Restart etcd2, etcd3, etcd1, one at a time?',
    ])
  },
)

test('a failed leadership transfer stops the run, unless an election came first', slowTest(), async () => {
  let error = 'leader transfer took too long'
  const w = await started(before, { functions: { etcdctl: () => error } })
  await assert.rejects(w.run(cluster, [], after), ({ details }: Problem) => details.output === error)
  assert.ok(!restarts(w.log).includes('etcd1: systemctl restart'))
  error = 'no leader endpoint given'
  await w.run(cluster, [], after)
  assert.ok(restarts(w.log).includes('etcd1: systemctl restart'))
})

test('a refused value is rolled back on the first member, and reaches no other member', async () => {
  const w = await started()
  const state = w.state()
  await assert.rejects(w.run(cluster, [], withConfig('cipher-suites: [nonsense]')), ({ details }: Problem) =>
    /^etcd2 is rolled back and healthy; etcd3, etcd1 unchanged/.test(details.state!),
  )
  assert.equal(w.state(), state)
})

test('stopped members keep their cipher suites, unless etcd refuses one of them', async () => {
  const known = 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305'
  const withoutThem = async (suites: string) => {
    const w = await started(withConfig(`cipher-suites: [${suites}]`))
    for (const machine of w.machines.values()) machine.runs = false
    w.closeTerminal()
    await w.run(cluster, ['--yes'], before)
    assert.ok([...w.machines.values()].every(machine => !machine.loaded!.includes('cipher-suites')))
  }
  await assert.rejects(withoutThem(known), { message: /^Not ending/ })
  await withoutThem(`${known}, TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384`)
})

test('killed after any command, a bootstrap resumes with one token', slowTest(), async () => {
  const whole = simulate(before)
  const bootstrap = (w: typeof whole) => w.run(CHAIN, PLAINTEXT)
  await bootstrap(whole)
  for await (const { w, at } of killedRuns(moments(whole.log.length, 4), () => simulate(before), bootstrap)) {
    await bootstrap(w)
    const tokens = new Set([...w.machines.values()].map(({ loaded }) => /token: .*/.exec(loaded!)![0]))
    assert.deepEqual([w.asked, tokens.size, w.state()], [[], 1, whole.state()], `killed after ${at}`)
    assert.ok(w.counts.leastUp >= 2, `killed after ${at}`)
  }
})

test('killed after any command, a rolling restart resumes and never loses quorum', slowTest(), async () => {
  const whole = await started()
  const roll = (w: typeof whole) => w.run(CHAIN, PLAINTEXT, after)
  await roll(whole)
  for await (const { w, at } of killedRuns(moments(whole.log.length, 4), rewinding(await started()), roll)) {
    await roll(w)
    assert.equal(w.state(), whole.state(), `killed after ${at}`)
    assert.ok(w.counts.leastUp >= 2, `killed after ${at}`)
  }
})

test(
  'a member that crashes during the question starts before another member restarts',
  slowTest(),
  async () => {
    const w = await started()
    w.onAsked(() => w.crash('etcd3'))
    await w.run(cluster, [], after)
    assert.equal(restarts(w.log)[0], 'etcd3: systemctl restart')
    assert.equal(w.counts.leastUp, 2)
  },
)

test('no member starts if the operator quits at the marker files', async () => {
  const w = simulate(before)
  w.quitAt('Write the bootstrap marker files')
  await assert.rejects(w.run(CHAIN, [...PLAINTEXT, '--confirm']), { exit: 130 })
  assert.doesNotMatch(w.log.join(), /etcd\.yaml/)
})

test(
  'a member that crashes while another member starts still gets the new settings',
  slowTest(),
  async () => {
    const w = await started()
    w.crash('etcd2')
    w.onAsked(() => {
      if (w.log.length && !w.log.join().includes('systemctl start')) w.crash('etcd3')
    })
    await w.run(cluster, ['--confirm'], after)
    for (const [name, { loaded }] of w.machines) assert.match(loaded ?? '', /snapshot-count: 5000/, name)
  },
)

test('a dry run shows a change once, even if several runbooks would make it', async () => {
  const w = simulate(before)
  await w.run(CHAIN, [...PLAINTEXT, '--dry-run'])
  const changes = w.events.flatMap(event => (event.event === 'step-end' ? event.changes : []))
  assert.equal(changes.filter(({ what }) => what === 'user etcd').length, 3)
})

test('no member restarts while another member has different data', async () => {
  const w = await started(withConfig(), {
    output: (_, script, { name }) =>
      script.includes('hashkv') ? `"hash":${Number(name === 'etcd3')}` : undefined,
  })
  await assert.rejects(w.run(CHAIN, PLAINTEXT, withConfig('snapshot-count: 9')), /the data of etcd3 differs/)
  assert.doesNotMatch(w.log.join(), /systemctl restart/)
})

for (const [code, task, message, next, rollsBack] of [
  [124, 'loading', 'etcd2 is still loading after 1800 s', /\ndataTimeoutSeconds: 3600$/, false],
  [124, '', 'etcd2 was not healthy in time', /journalctl/, true],
  [110, '', 'etcd2 was not healthy in time', /journalctl/, true],
] as const)
  test(
    `a timeout is not a refused value, and the next run resumes: ${message} (${code})`,
    slowTest(),
    async () => {
      const exits: number[] = []
      const w = await started(before, {
        functions: { wait_joined: () => exits.pop() },
        output: (_, script) => (script.startsWith('startup_task') ? task : undefined),
      })
      exits.push(code)
      const problem = await w.run(cluster, [], after).catch(error => error)
      assert.equal(problem.message, message)
      assert.match(adviceText(problem.details.next), next)
      assert.equal(w.log.splice(0).join().includes('roll_back'), rollsBack)
      await w.run(cluster, [], after)
      assert.equal(w.log.join().includes('etcd2: keep_old'), rollsBack)
    },
  )

test('a new dataTimeoutSeconds changes no member', async () => {
  const w = await started(before)
  assert.equal(await w.run(cluster, [], { ...before, etcd: { ...before.etcd, dataTimeoutSeconds: 9 } }), 0)
})

test('a new cluster without certificates gets the checks of its hosts and its certificates first, and starts with TLS', async t => {
  const { w } = emptyCluster()
  const checks = t.mock.method(preflight, 'script', async () => assert.doesNotMatch(w.log.join(), /put_pair/))
  await w.run(CHAIN.slice(0, -1))
  await w.run(cluster)
  assert.equal(checks.mock.callCount(), 1)
  assert.match(w.log.join('\n'), /put_pair.*write_bootstrap_marker/s)
  for (const { loaded } of w.machines.values()) assert.match(loaded!, /client-cert-auth: true/)
})

test('members that lost all their data get no certificates', async () => {
  const { w, demo } = emptyCluster()
  await w.run(CHAIN, PLAINTEXT)
  for (const { name } of demo.members) w.wipe(name)
  await w.run(CHAIN.slice(0, -1))
  w.log.length = 0
  await assert.rejects(w.run(cluster), { exit: 5 })
  assert.deepEqual(w.log, [])
})
