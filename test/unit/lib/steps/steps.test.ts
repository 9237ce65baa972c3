import assert from 'node:assert/strict'
import { test } from 'node:test'
import { notice, Problem, refused, warning } from '../../../../lib/errors/problem.ts'
import { directory } from '../../../../lib/resources/directories.ts'
import { file, MANAGED } from '../../../../lib/resources/files.ts'
import { running, unit } from '../../../../lib/resources/systemd.ts'
import type { Resource } from '../../../../lib/steps/ensure.ts'
import type { Service } from '../../../../lib/steps/rolling-restart.ts'
import type { Run, Runbook } from '../../../../lib/steps/run.ts'
import { render, sh, upload } from '../../../../lib/steps/script.ts'
import { waitFor } from '../../../../lib/steps/wait.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import { configFile, UNIT } from '../../../../runbooks/etcd/inventory/paths.ts'
import { remarkText } from '../../../simulation/advice.ts'
import { runningEtcd } from '../../../simulation/etcd.ts'
import { loaded } from '../../../simulation/inventory.ts'
import { killedRuns, moments } from '../../../simulation/kill.ts'
import { simulate } from '../../../simulation/simulation.ts'

const demo = loaded(
  'clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }',
)[0]!

const service: Service = {
  verb: 'Restart',
  unit: UNIT,
  files: [configFile],
  isRunning: async host => (await host.unit(UNIT)).ActiveState === 'active',
  order: async hosts => hosts.toReversed(),
  restart: () => sh`systemctl restart ${UNIT}\nwait_ready ${UNIT}`,
}

/** A runbook for a service with one setting. */
const deploy =
  (value: string, more: Partial<Service> = {}) =>
  async ({ members, ensure, rolling, verify, agree }: Run) => {
    const settings = file(configFile, `# ${MANAGED}\nvalue: ${value}\n`, { restartsIfChanged: true })
    await ensure('Create the directory', members, () => [directory('/etc/etcd')])
    await rolling('Write the settings', members, () => [settings], {
      ...service,
      confirm: () => agree('Restart?'),
      ...more,
    })
    await ensure('Start the service', members, () => [unit(UNIT, sh`systemctl enable ${UNIT}`), runningEtcd])
    await verify('Test the service', members, host => host.change`wait_ready test`)
  }

const deployed = async () => {
  const w = simulate(demo)
  await w.run(deploy('one'))
  w.log.length = w.events.length = 0
  return w
}
type World = ReturnType<typeof simulate>
const hostsThatRan = (w: World, command: string) =>
  w.log.filter(line => line.includes(command)).map(line => line.slice(0, 5))
const titles = (w: World, status: string) =>
  w.events.flatMap(event => (event.event === 'step-end' && event.status === status ? event.title : []))
const messages = (w: World) => w.events.flatMap(event => ('message' in event ? remarkText(event) : []))

test('words are quoted, lists of scripts are lines, and uploads stay off the command line', () => {
  const { text } = render(
    sh`${[sh`put ${['a b', "c'd"]} ${[upload('key'), upload('key')]}`, sh`sleep ${1}`]}`,
  )
  assert.equal(text, `put 'a b' 'c'\\''d' upload0 upload1\nsleep 1`)
})

test('a first run changes and verifies, and a second run does neither', async () => {
  const w = simulate(demo)
  assert.equal(await w.run(deploy('one')), 12)
  assert.equal(hostsThatRan(w, 'wait_ready test').length, 3)
  const { commands } = w.counts
  assert.deepEqual([await w.run(deploy('one')), w.counts.commands], [0, commands])
})

test('reads that start together share a round trip, and are cached until a change', async () => {
  const w = simulate(demo)
  await w.run(async run => {
    const [member] = (await inspect(run.cluster)).members
    await inspect(run.cluster)
    assert.deepEqual([w.counts.probes, member!.isActive], [3, false])
    await deploy('one')(run)
    assert.throws(() => member!.isActive, /etcd1.isActive was read before the last change/)
    assert.ok((await inspect(member!.cluster)).members[0]!.isActive)
  })
})

test('host.change throws outside of a step that changes hosts', async () => {
  await assert.rejects(
    simulate(demo).run(({ members }) => members[0]!.change`systemctl daemon-reload`),
    /works only in a step/,
  )
})

test('systemd reloads once for several units, and not before `enable --now`, which reloads', async () => {
  const w = simulate(demo)
  const units = ['a.service', 'a.timer'].map(name => file(`/etc/systemd/system/${name}`, MANAGED))
  await w.run(run =>
    run.ensure('Write units', run.members.slice(0, 1), () => [
      ...units,
      running('a.timer', sh`systemctl enable --now a.timer`),
      file('/etc/systemd/system/b.service', MANAGED),
      file('/etc/systemd/system/c.service', MANAGED),
    ]),
  )
  assert.deepEqual(
    w.log.map(line => /put_file|systemctl \S+/.exec(line)?.[0]),
    [
      'put_file',
      'put_file',
      'systemctl enable',
      'systemctl start',
      'put_file',
      'put_file',
      'systemctl daemon-reload',
    ],
  )
})

test('after Ctrl-C the current host finishes, and no other host restarts', async () => {
  const w = await deployed()
  const checkpoint = (after: string) => assert.notEqual(after, '“Restart etcd3”', 'stopped')
  await assert.rejects(w.run(deploy('two'), [], demo, checkpoint), /stopped/)
  assert.deepEqual(
    [hostsThatRan(w, 'systemctl restart'), hostsThatRan(w, 'forget_old')],
    [['etcd3'], ['etcd3']],
  )
})

test('a dry run shows the diff and the order of restarts, and neither asks nor changes', async () => {
  const w = await deployed()
  await w.run(deploy('two'), ['--dry-run'])
  assert.deepEqual(
    [w.log, w.asked, titles(w, 'would-change')],
    [[], [], ['Write the settings', 'Test the service']],
  )
  assert.match(JSON.stringify(w.events), /order: etcd3, etcd2, etcd1; .*-value: one\\n\+value: two/)
})

test('a dry run continues after a refusal only if earlier changes may be the cause', async () => {
  const w = simulate(demo)
  const of = (script: Runbook['script']) => ({ script }) as Runbook
  const change = of(run => run.change('Change', run.members, host => host.change`systemctl daemon-reload`))
  const refusal = of(run => run.check('Check', refused('not installed')))
  await w.run([change, refusal, change], ['--dry-run'])
  assert.deepEqual(
    [titles(w, 'would-change').length, messages(w), w.scripts],
    [2, ['The real run would be refused, unless its earlier steps fix this:\nnot installed'], []],
  )
  await assert.rejects(w.run([refusal, change], ['--dry-run']), { exit: 5 })
})

test('a dry run that ends with an error still shows the refusals that it has passed', async () => {
  const w = simulate(demo)
  const script: Runbook['script'] = async run => {
    await run.checkRealRun('Check', refused('first'))
    throw refused('second', { next: 'wait' })
  }
  await assert.rejects(w.run(script, ['--dry-run']), { message: 'second' })
  assert.deepEqual(messages(w), ['The real run would also be refused for this:\nfirst'])
})

test('a dry run refuses an unmanaged file also after earlier changes, unless one of them replaces it', async () => {
  const w = simulate(demo)
  w.write('etcd1', '/etc/theirs', 'theirs')
  const of = (...resources: Resource[]) =>
    ({ script: run => run.ensure('Write', run.members, () => resources) }) as Runbook
  const write = of(file('/etc/theirs', MANAGED))
  await assert.rejects(w.run([of(directory('/etc/new')), write], ['--dry-run']), /theirs was not written/)
  const replace = of(async () => ({ resource: 'file /etc/theirs', how: 'replace' }))
  await w.run([replace, write], ['--dry-run'])
})

test('a change that the service refuses is rolled back on the one host that tried it', async () => {
  const w = await deployed()
  const before = w.state()
  await assert.rejects(
    w.run(deploy('nonsense')),
    ({ details }: Problem) => details.state === 'etcd3 is rolled back and healthy; etcd2, etcd1 unchanged',
  )
  assert.equal(w.state(), before)
})

test('a rollback that fails without an error message is not called unhealthy', async () => {
  const w = simulate(demo, {
    functions: { healthy: () => ({ stdout: 'etcd3 is healthy' }), slow: () => 124 },
  })
  await w.run(deploy('one'))
  await assert.rejects(w.run(deploy('two', { restart: () => sh`healthy\nslow` })), ({ details }: Problem) => {
    assert.match(details.state!, /^the rollback of etcd3 is not verified: it did not finish within \d+ s;/)
    return true
  })
})

test('a host that goes down while the question is open blocks the restart', async () => {
  const w = await deployed()
  w.onAsked(() => w.crash('etcd1'))
  const blocked: Service['blocked'] = async ({ cluster }) =>
    !(await service.isRunning(cluster.members[0]!)) && refused('etcd1 is down')
  await assert.rejects(w.run(deploy('two', { blocked })), /etcd1 is down/)
  assert.deepEqual(w.log, [])
})

test('the service can block each restart, also with --confirm', async () => {
  const w = await deployed()
  const asked = new Set<string>()
  const blocked: Service['blocked'] = host =>
    void asked.add(`${host.name} after ${hostsThatRan(w, 'systemctl restart').length}`)
  await w.run(deploy('two', { blocked }), ['--confirm'])
  assert.deepEqual([...asked], ['etcd3 after 0', 'etcd2 after 1', 'etcd1 after 2'])
})

test('a rolling restart resumes after a kill at any command', async () => {
  const whole = await deployed()
  await whole.run(deploy('two'))
  for await (const { w, at } of killedRuns(moments(whole.log.length, 1), deployed, w =>
    w.run(deploy('two')),
  )) {
    await w.run(deploy('two'))
    assert.equal(w.state(), whole.state(), `killed after ${at} commands`)
  }
})

test('a run fails if it cannot cancel the rollback timer', async () => {
  const rollbackTimer = { seconds: 60, cancel: sh`refuse` }
  await assert.rejects(
    (await deployed()).run(deploy('two', { rollbackTimer })),
    /etcd3 did not keep the change/,
  )
})

test('with --confirm the answer quit stops the run before the step', async () => {
  const w = simulate(demo)
  w.quitAt('Stop')
  const stop = (run: Run) => run.change('Stop', run.members, () => assert.fail('called'))
  await assert.rejects(w.run(stop, ['--confirm']), { exit: 130 })
})

test('an interrupted rolling restart is changed if it has restarted a host, and else skipped', async () => {
  const w = await deployed()
  const stop = (when: unknown) => {
    if (when) throw new Problem(130, 'Stopped')
  }
  await assert.rejects(w.run(deploy('two', { confirm: async () => stop(true) })), { exit: 130 })
  await assert.rejects(
    w.run(deploy('two'), [], demo, () => stop(w.log.length)),
    { exit: 130 },
  )
  for (const status of ['skipped', 'changed']) assert.deepEqual(titles(w, status), ['Write the settings'])
})

test('the time of a step leaves out the wait for an answer', async t => {
  const w = await deployed()
  let now = 0
  t.mock.method(performance, 'now', () => now)
  w.onAsked(() => (now += 60_000))
  await w.run(deploy('two', { whileDrained: (_, work) => work().then(() => (now += 100)) }), ['--confirm'])
  assert.deepEqual(
    w.events.flatMap(event => (event.event === 'step-end' ? event.ms : [])),
    [0, 300, 0, 0],
  )
})

test('a question before the first step belongs to its runbook', async () => {
  const w = simulate(demo)
  await w.run(({ agree }) => agree('Restart?'))
  assert.equal(w.events[0]?.event, 'runbook')
})

test('a repeated check is shown once, but can still stop the run', async () => {
  const w = simulate(demo)
  const script = async ({ check }: Run) => {
    await check('Check', warning('slow disk'))
    await check('Check', warning('slow disk'))
    await check('Check', [refused('no'), Promise.resolve(refused('never'))])
  }
  await assert.rejects(w.run(script), { message: 'no\nnever' })
  assert.deepEqual([titles(w, 'ok'), messages(w)], [['Check'], ['slow disk']])
})

test('warnings and notices show all their details, and another cause is shown again', async () => {
  const w = simulate(demo)
  const details = { host: 'h', command: 'c', output: 'o1\no2', because: 'b', state: 's', next: 'n' }
  const lines = '\nhost: h\ncommand: c\noutput: o1\n        o2\nbecause: b\nstate: s\nn'
  await w.run(({ report }) =>
    report(warning('Slow', details), notice('Old', details), warning('Slow', { because: 'other' })),
  )
  assert.deepEqual(messages(w), [`Slow${lines}`, `Old${lines}`, 'Slow\nbecause: other'])
})

test('a dry run shows why a restart would be refused', async () => {
  const w = await deployed()
  for (const hook of ['blocked', 'harm']) {
    w.events.length = 0
    const preview = w.run(deploy('new', { [hook]: () => refused('No', { next: 'pause' }) }), ['--dry-run'])
    await assert.rejects(preview, { exit: 5, message: 'No', details: { next: 'pause', state: undefined } })
    assert.match(JSON.stringify(w.events), /\+value: new/)
  }
})

test('waitFor repeats a failing check, and does not wait for a warning', async () => {
  const results = [refused('not yet'), warning('slow'), refused('too far')]
  await simulate(demo).run(run =>
    run.check(
      'Wait',
      waitFor(run.cluster, () => results.shift()),
    ),
  )
  assert.equal(results.length, 1)
})

test('an unmanaged file is refused, or kept as a copy with --adopt', async () => {
  const w = simulate(demo)
  w.write('etcd2', configFile, 'by hand')
  await assert.rejects(w.run(deploy('one')), /was not written by these runbooks, on etcd2/)
  await w.run(deploy('one'), ['--adopt'])
  assert.ok(hostsThatRan(w, 'keep_before').includes('etcd2'))
})

test('the unchanged file of a package is replaced without --adopt, and kept for a removal', async () => {
  const w = simulate(demo, { output: (_, script) => (script.includes('Conffiles') ? '' : undefined) })
  w.write('etcd2', '/etc/some.conf', 'from the package')
  assert.equal(
    await w.run(run =>
      run.ensure('Write', run.members, () => [file('/etc/some.conf', MANAGED, { fromPackage: 'some' })]),
    ),
    3,
  )
  assert.ok(hostsThatRan(w, 'keep_before').includes('etcd2'))
})

test('a resource that still differs after its change stops the run', async () => {
  const stuck: Resource = async () => ({ resource: 'thing', how: 'update', restarts: true })
  const w = await deployed()
  await assert.rejects(
    w.run(run => run.ensure('Try', run.members, () => [stuck])),
    /still differs/,
  )
  await assert.rejects(
    w.run(run => run.rolling('Try', run.members, () => [stuck], service)),
    /still differs/,
  )
})

test('a service that starts while --confirm waits is restarted with its new files', async () => {
  const w = await deployed()
  const [etcd1] = w.machines.values()
  etcd1!.runs = false
  w.onAsked(() => Object.assign(etcd1!, { runs: true }))
  await w.run(deploy('two'), ['--confirm'])
  assert.match(etcd1!.loaded!, /two/)
})
