import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Problem } from '../../../lib/errors/problem.ts'
import { BOOT_ID } from '../../../lib/steps/boot.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import tls from '../../../runbooks/06-tls.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import adopt from '../../../runbooks/17-adopt.ts'
import reboot from '../../../runbooks/18-reboot.ts'
import remove from '../../../runbooks/19-remove.ts'
import all from '../../../runbooks/all.ts'
import { startedLink } from '../../../runbooks/etcd/inventory/paths.ts'
import { etcdService, restartEtcd } from '../../../runbooks/etcd/service/restart.ts'
import { adviceText, remarkText } from '../../simulation/advice.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { DAY } from '../../simulation/pki/fixtures.ts'
import { runningCluster } from '../../simulation/pki/running-cluster.ts'
import { filesAndTimes } from '../../simulation/plan.ts'
import { running } from '../../simulation/removal.ts'
import type { Hosts } from '../../simulation/simulation.ts'
import { slowTest } from '../../simulation/slow.ts'
import { CHAIN, PLAINTEXT, started } from '../../simulation/started.ts'
import { comparing } from '../runbooks/09-restore/comparing.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { afterMove } from '../runbooks/16-move/fixture.ts'
import { discovery, unmanaged } from '../runbooks/17-adopt/fixture.ts'
import { findingsOf, refusal } from '../runbooks/etcd/launcher/guards/fixture.ts'
import { edited, lose, restarted, secured, smaller, withEtcd } from './fixture.ts'

type World = Pick<Hosts, 'machines' | 'log' | 'asked' | 'events' | 'onAsked' | 'forge'>
type Units = Record<string, Record<string, string>>

const ACTIVE = { ActiveState: 'active' }
const PATRONI: Units = { 'etcd.service': { RequiredBy: 'patroni.service' }, 'patroni.service': ACTIVE }
const STOPS_PATRONI = /also stops patroni\.service \(etcd3\)/
const RESTORE = ['--snapshot', snapshotOf(0).path]

const machine = (w: World, number: number) => [...w.machines.values()][number - 1]!

/** Gives etcd3 these units. */
const withUnits = <One extends World>(w: One, units = PATRONI): One => {
  machine(w, 3).properties = units
  w.log.length = w.asked.length = w.events.length = 0
  return w
}

const warnings = ({ events }: World) =>
  events.flatMap(one => (one.event === 'warning' ? remarkText(one) : []))

/** Runs it, and returns the warnings from before the first question. */
const warnedBeforeQuestion = async (w: World, run: () => Promise<unknown>) => {
  let seen: string[] | undefined
  w.onAsked(() => {
    seen ??= warnings(w)
  })
  await run()
  return seen!.join('\n')
}

/** A cluster, and a run that stops the serving etcd3. It takes further options. */
type Setup = () => Promise<[World, (...words: string[]) => Promise<unknown>]>
const on =
  <One extends World>(
    create: () => One | Promise<One>,
    run: (w: One, words: string[]) => Promise<unknown>,
  ): Setup =>
  async () => {
    const w = await create()
    return [w, (...words) => run(w, words)]
  }
const plain = async () => (await runningCluster({ phase: 'plain' })).w

const STOPPING: Record<string, Setup> = {
  'a rolling restart': on(started, (w, words) => w.run(cluster, ['--restart', ...words])),
  'a changed setting': on(secured, (w, words) => w.run(all, words, edited(w.demo))),
  'an own runbook': on(started, (w, words) => w.run(run => restartEtcd(run), words)),
  'a migration to TLS': on(plain, (w, words) => w.run(tls, words)),
  'an upgrade': on(
    () => secured(['etcd: { version: 3.6.17 }']),
    (w, words) => w.run(upgrade, words, withEtcd(w.demo, { version: '3.7.1' })),
  ),
  'a new CA': on(secured, (w, words) => w.run(rotate, ['--ca', ...words])),
  'a reboot': on(
    () => started(undefined, { functions: { 'systemctl reboot': () => {} } }),
    (w, words) => w.run(reboot, words),
  ),
  'an adoption': on(unmanaged, (w, words) => w.run(adopt, words)),
  'the replacement of a serving member': on(restorable, (w, words) =>
    w.join(w.cluster, ['--replace', 'etcd3', ...words]),
  ),
}

describe('No run stops another service in silence', () => {
  for (const [name, setup] of Object.entries(STOPPING))
    test(
      `${name} is refused before any change or question, also with --allow-downtime`,
      slowTest(),
      async () => {
        const [w, run] = await setup()
        withUnits(w)
        for (const words of [['--dry-run'], [], ['--allow-downtime']]) {
          const { exit, message, details } = (await run(...words).catch(error => error)) as Problem
          assert.deepEqual([exit, w.log, w.asked], [5, [], []], `${words}: ${message}`)
          assert.match(message, STOPS_PATRONI)
          assert.match(
            adviceText(details.next),
            /only in After=.*\nssh \S+ systemctl daemon-reload\nThen run the same/s,
          )
        }
      },
    )

  for (const [name, setup] of Object.entries(STOPPING))
    test(`${name} does not stop a member whose unit has started since the question`, async () => {
      const [w, run] = await setup()
      withUnits(w, { ...PATRONI, 'patroni.service': { ActiveState: 'inactive' } })
      w.onAsked(() => {
        machine(w, 3).properties = PATRONI
      })
      w.forge((_, query, honest) => (query === `text ${BOOT_ID}` ? `${w.log.length}` : honest))
      await assert.rejects(run(), { exit: 5, message: STOPS_PATRONI })
      assert.doesNotMatch(
        w.log.join('\n'),
        /^etcd3: (systemctl (stop|restart) etcd\.service|systemctl reboot)/m,
      )
      assert.ok([1, 2, 3].every(number => machine(w, number).runs))
    })

  test('a unit that starts at a later question still keeps its member from leaving', async () => {
    const [w, moved] = [restorable(), await afterMove()]
    for (const [world, run] of [
      [w, () => w.join(smaller(w), ['--allow-downtime', '--confirm'])],
      [moved, () => moved.move(['--back', '--confirm'])],
    ] as const) {
      world.onAsked(() => {
        if (JSON.stringify(world.events.at(-1)).includes('Remove etcd3'))
          machine(world, 3).properties = PATRONI
      })
      await assert.rejects(run, { exit: 5, message: STOPS_PATRONI })
      assert.ok(machine(world, 3).runs)
    }
  })

  test('a refused rotation creates no CA, which later runs would install', async () => {
    const w = withUnits(await secured())
    const before = filesAndTimes(w.demo.pki.directory)
    await refusal(w, rotate, ['--ca'])
    assert.deepEqual(filesAndTimes(w.demo.pki.directory), before)
  })

  test('a serving member does not leave, also not with 16-move --back', async () => {
    const [w, moved] = [withUnits(restorable()), withUnits(await afterMove())]
    for (const run of [() => w.join(smaller(w), ['--allow-downtime']), () => moved.move(['--back'])])
      await assert.rejects(run, { exit: 5, message: STOPS_PATRONI })
    assert.deepEqual([w.log, moved.log], [[], []])
  })

  test('a dead member leaves, and the run names its units', async () => {
    const w = withUnits(restorable())
    machine(w, 3).runs = false
    await w.join(smaller(w))
    assert.deepEqual([...w.listed.get('old')!], ['etcd1', 'etcd2'])
    assert.match(warnings(w).join(), STOPS_PATRONI)
  })

  test('only the members that stop count', async () => {
    const [w, shrinking] = [withUnits(await started()), restorable()]
    await w.run(cluster, ['--restart', '--limit', 'etcd1,etcd2'])
    assert.deepEqual([restarted(w), warnings(w)], [['etcd2', 'etcd1'], []])
    machine(shrinking, 1).properties = PATRONI
    assert.ok(await shrinking.join(smaller(shrinking)))
    assert.doesNotMatch(warnings(shrinking).join(), /patroni/)
  })

  test('each kind of dependency counts, also of a unit that is still starting', async () => {
    const w = await started()
    for (const property of ['RequiredBy', 'RequisiteOf', 'BoundBy', 'ConsistsOf', 'PropagatesStopTo']) {
      withUnits(w, {
        'etcd.service': { [property]: 'idle.service patroni.service' },
        'patroni.service': { ActiveState: 'activating' },
      })
      assert.match(await refusal(w, cluster, ['--restart']), STOPS_PATRONI, property)
    }
  })

  test('the refusal names a unit behind an inactive target, and a unit with an escaped name', async () => {
    const w = withUnits(await started(), {
      'etcd.service': { RequiredBy: String.raw`db.target "pg@15\\x2dmain.service"` },
      'db.target': { ConsistsOf: 'patroni.service' },
      'patroni.service': { ...ACTIVE, RequiredBy: 'db.target etcd.service' },
      'pg@15\\x2dmain.service': ACTIVE,
    })
    assert.match(
      await refusal(w, cluster, ['--restart']),
      /stops pg@15\\x2dmain\.service \(etcd3\) and patroni\.service through db\.target \(etcd3\)$/m,
    )
  })

  test('a stopped unit, a mere target and a name that no unit can have do not count', async () => {
    const w = withUnits(await started(), {
      'etcd.service': {
        RequiredBy: 'a.service b.service multi-user.target $(id).service -H.service ../c.service',
      },
      'b.service': { ActiveState: 'failed' },
      ...Object.fromEntries(
        ['multi-user.target', '$(id).service', '-H.service', '../c.service'].map(name => [name, ACTIVE]),
      ),
    })
    await w.run(cluster, ['--restart'])
    assert.deepEqual([restarted(w).length, warnings(w)], [3, []])
  })

  test('a host cannot keep a run busy with an endless chain of units', async () => {
    const endless = new Proxy(
      {},
      { get: (_, name) => ({ ...ACTIVE, BoundBy: `${String(name).length}x${Math.random()}.service` }) },
    )
    const w = withUnits(await started(), endless)
    assert.match(await refusal(w, cluster, ['--restart']), /also stops/)
  })

  test('status warns and 17-adopt --from warns, but a run without a restart works', async () => {
    const [w, old] = [withUnits(await secured()), withUnits(unmanaged())]
    assert.match((await findingsOf(w)).join('\n'), /^warn dependent-units: .*patroni\.service \(etcd3\)/m)
    assert.equal(await w.run(all), 0)
    await w.run(rotate)
    await discovery(old).run()
    assert.match(warnings(old).join(), /also stops patroni\.service/)
  })

  test('a stopped member starts, and the run names a unit that still runs there', async () => {
    const w = withUnits(await started())
    machine(w, 1).properties = PATRONI
    machine(w, 3).runs = false
    await w.run(cluster)
    assert.ok(machine(w, 3).runs)
    assert.match(warnings(w).join(), STOPS_PATRONI)
    assert.match(
      adviceText(w.next()),
      /may have stopped: patroni\.service \(etcd3\)\.\nStart them.*last primary first/,
    )
  })

  test('the restart of a member that does not serve only names the units', async () => {
    const w = withUnits(await started())
    machine(w, 3).runs = false
    await w.run(run => run.report(etcdService(run).harm?.(run.members.slice(2))))
    assert.match(warnings(w).join(), STOPS_PATRONI)
  })

  test('a new cluster after the loss of all data names the units, and the order for Patroni', async () => {
    const w = withUnits(await started())
    for (const name of ['etcd1', 'etcd2', 'etcd3']) w.wipe(name)
    const bootstrap = () => w.run(CHAIN, [...PLAINTEXT, '--new-cluster'])
    assert.match(await warnedBeforeQuestion(w, bootstrap), STOPS_PATRONI)
    assert.match(adviceText(w.next()), /may have stopped: patroni.*order of “Nothing is left”/s)
  })

  test('a rehearsal stops no unit, and names none', async () => {
    const w = withUnits(comparing({}))
    await w.restore([...RESTORE, '--rehearse'])
    assert.doesNotMatch(JSON.stringify([w.events, w.next()]), /patroni\.service/)
  })

  test('a dead member is replaced, and the run names the units that stop there', async () => {
    for (const words of [[], ['--replace', 'etcd3']]) {
      const w = withUnits(restorable())
      machine(w, 1).properties = PATRONI
      if (words.length) machine(w, 3).runs = false
      else lose(w, 'etcd3')
      assert.match(await warnedBeforeQuestion(w, () => w.join(w.cluster, words)), STOPS_PATRONI)
      assert.ok(machine(w, 3).runs)
      assert.match(adviceText(w.next()), /may have stopped: patroni\.service \(etcd3\)\.\nStart them/)
    }
  })

  test(
    'a restore, a removal and the repair of an expired CA name the units before their question',
    slowTest(),
    async t => {
      const [w, survivor, removed] = [restorable(), restorable(), await running()]
      lose(survivor, 'etcd1', 'etcd2')
      for (const [world, run] of [
        [w, () => w.restore(RESTORE)],
        [survivor, () => survivor.restore(['--from-survivor'])],
        [removed, () => removed.run(remove)],
      ] as const)
        assert.match(await warnedBeforeQuestion(withUnits(world), run), STOPS_PATRONI)

      const { w: expired, demo } = await runningCluster()
      for (const { files } of expired.machines.values()) files.get(startedLink)!.modified = -1
      t.mock.timers.enable({ apis: ['Date'], now: Date.now() + (demo.pki.caDays + 1) * DAY })
      // The cluster then serves again, so the restart that removes the old CAs is refused.
      const recover = () => assert.rejects(expired.run(rotate), { exit: 5, message: STOPS_PATRONI })
      assert.match(await warnedBeforeQuestion(withUnits(expired), recover), STOPS_PATRONI)
      assert.deepEqual(restarted(expired), ['etcd2', 'etcd3', 'etcd1'])
    },
  )

  test('a restore ends with the start of the units, also if an interrupted run has stopped them', async () => {
    const START =
      /may have stopped: patroni\.service \(etcd3\)\.\nStart Patroni only in the order.*Start any other/s
    const whole = withUnits(restorable())
    await whole.restore(RESTORE)
    assert.match(adviceText(whole.next()), START)

    for (const words of [[], ['--give-up']]) {
      const w = withUnits(restorable())
      w.quitAt('Start etcd with the restored data')
      await assert.rejects(w.restore([...RESTORE, '--confirm']), { exit: 130 })
      withUnits(w, { ...PATRONI, 'patroni.service': { ActiveState: 'inactive' } })
      await w.restore(words)
      assert.match(adviceText(w.next()), START)
    }
  })
})
