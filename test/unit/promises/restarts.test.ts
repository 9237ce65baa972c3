import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { interrupts } from '../../../lib/cli/interrupts.ts'
import type { Problem } from '../../../lib/errors/problem.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import all from '../../../runbooks/all.ts'
import { backupScript, unitFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { DAY } from '../../simulation/pki/fixtures.ts'
import { Killed } from '../../simulation/simulation.ts'
import { slowTest } from '../../simulation/slow.ts'
import { CHAIN, PLAINTEXT, started, withConfig } from '../../simulation/started.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { edited, emptyHosts, lose, restarted, secured, skipWaits, withEtcd } from './fixture.ts'

const demo = withConfig()
const changed = edited(demo)
const isRolledBack = ({ exit, details }: Problem) =>
  exit === 1 && details.state === 'etcd2 is rolled back and healthy; etcd3, etcd1 unchanged'

describe('One member at a time', () => {
  test('a member that answers no linearizable read is rolled back', async () => {
    const w = await started(demo, {
      functions: {
        until_ok: (m, words) =>
          m.loaded?.includes('snapshot-count: 5000') && words.join(' ').endsWith('member list')
            ? 'no answer'
            : undefined,
      },
    })
    const before = w.state()
    await assert.rejects(w.run(cluster, [], changed), isRolledBack)
    assert.equal(w.state(), before)
  })

  for (const [from, to] of [
    [2, 3],
    [3, 2],
  ])
    test(`etcd2 is rolled back if etcd${from} has no connection to etcd${to}`, async t => {
      const page = `id ${from}\nversion 3.5.33\nhasLeader 1\nisLeader 0\nlink 1`
      let isCut = false
      const w = await started(demo, {
        output: (_, script, { name }) =>
          isCut && name === `etcd${from}` && script.startsWith('member_status') ? page : undefined,
      })
      w.onRequest((_, { text }) => {
        isCut ||= text.includes('systemctl restart')
      })
      skipWaits(t)
      await assert.rejects(w.run(cluster, [], changed), isRolledBack)
    })

  test('a new patch release restarts one member at a time, and only after it is installed', async () => {
    const w = await started(withEtcd(demo, { version: '3.5.33' }))
    const patched = withEtcd(demo, { version: '3.5.36', sha256: { amd64: 'a'.repeat(64) } })
    await assert.rejects(w.run(cluster, [], patched), { exit: 5, message: /not installed/ })
    assert.deepEqual(w.log, [])
    await w.run(CHAIN, PLAINTEXT, patched)
    assert.deepEqual([restarted(w), w.counts.leastUp], [['etcd2', 'etcd3', 'etcd1'], 2])
    for (const { version } of w.machines.values()) assert.equal(version, '3.5.36')
  })

  test('a changed bootstrap setting restarts no member', async () => {
    const w = await started()
    const settings = w.machines.get(demo.members[0]!.machine)!.files.get('/etc/etcd/etcd.yaml')!
    Object.assign(settings, {
      text: settings.text!.replace('state: new', 'state: existing'),
      sha256: 'other',
    })
    assert.equal(await w.run(cluster), 1)
    assert.deepEqual(restarted(w), [])
  })

  test(
    'no member restarts with an expired certificate, or a certificate from the wrong CA',
    slowTest(),
    async t => {
      const w = await secured(['pki: { leafDays: 365 }'])
      const refused = { exit: 5, message: /^Not restarting etcd2: its (server|peer) certificate/ }
      t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 366 * DAY })
      await assert.rejects(w.run(cluster, [], edited(w.demo)), refused)
      t.mock.timers.reset()
      const { files } = w.on('etcd2')
      files.set('/etc/etcd/ssl/peer/tls.crt', files.get('/etc/etcd/ssl/server/tls.crt')!)
      await assert.rejects(w.run(cluster, [], edited(w.demo)), {
        exit: 5,
        message: /peer certificate .*(signed|CA)/,
      })
      assert.deepEqual(w.log, [])
    },
  )
})

describe('A slow member is not a failed member', () => {
  const SECONDS = 4321
  /** Runs `work`, and returns the commands whose scripts had the timeout of the inventory. */
  const slowScripts = async (
    w: Pick<ReturnType<typeof restorable>, 'onRequest'>,
    work: () => Promise<unknown>,
  ) => {
    const texts: string[] = []
    w.onRequest((_, { text, timeout }) => timeout >= SECONDS && texts.push(text))
    await work()
    return texts.join('\n')
  }

  test('etcd.dataTimeoutSeconds limits a restart, a defragmentation and a hash', async () => {
    const w = await started(demo, {
      functions: { 'etcdctl endpoint hashkv': () => ({ stdout: '"hash":1' }) },
    })
    const slow = withEtcd(changed, { dataTimeoutSeconds: SECONDS })
    assert.match(await slowScripts(w, () => w.run(cluster, [], slow)), /wait_joined etcd.service 2381 120/)
    w.fill()
    assert.match(await slowScripts(w, () => w.run(maintenance, ['--compare'], slow)), /defrag.*hashkv/s)
  })

  test('a new etcd.dataTimeoutSeconds reaches the scheduled backups, and restarts no member', async () => {
    const w = await secured()
    await w.run(all, [], withEtcd(w.demo, { dataTimeoutSeconds: SECONDS }))
    assert.match(w.on('etcd1').files.get(backupScript(w.demo))!.text!, /^STEP_TIMEOUT='?4321/m)
    assert.deepEqual(restarted(w), [])
  })

  test('etcd.dataTimeoutSeconds limits a copy, a restore and the catch-up of a new member', async () => {
    const w = restorable(3, ({ etcd }) => Object.assign(etcd, { dataTimeoutSeconds: SECONDS }))
    lose(w, 'etcd2')
    assert.match(await slowScripts(w, () => w.join()), /wait_joined.*member promote/s)
    const restore = () => w.restore(['--snapshot', snapshotOf(0).path])
    assert.match(await slowScripts(w, restore), /finish_copy.*snapshot restore.*until_answering/s)
  })
})

describe('A killed run can be repeated', () => {
  test('all.ts writes uploads only with the functions that rename a verified file', async () => {
    const w = emptyHosts()
    const writers = new Set<string>()
    w.onRequest((_, { files, changes }) => {
      for (const command of changes?.commands ?? [])
        if ([...files.keys()].some(name => command.split(/[ /]/).includes(name)))
          writers.add(command.split(' ')[0]!)
    })
    await w.run(all)
    assert.deepEqual([...writers].sort(), ['put_file', 'put_pair'])
  })

  test('the old files stay until the next run has verified the member, which does not restart again', async () => {
    const w = await started()
    w.onRequest((_, { text }) => text.includes('forget_old') && w.killAfter(0))
    await assert.rejects(w.run(cluster, [], changed), Killed)
    assert.deepEqual(
      [...w.machines.values()].map(({ kept }) => kept !== undefined),
      [false, true, false],
    )
    w.onRequest(() => {})
    w.killAfter(Number.POSITIVE_INFINITY)
    w.log.length = 0
    await w.run(cluster, [], changed)
    assert.match(w.log.join(), /^etcd2: wait_joined.*etcd2: until_ok.*etcd2: forget_old.*etcd3: keep_old/)
    assert.deepEqual(restarted(w), ['etcd3', 'etcd1'])
  })
})

describe('Ctrl-C is safe', () => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    test(`after ${signal}, the current member is verified, and no other member restarts`, async t => {
      const w = await started()
      const signals = interrupts(() => {})
      t.after(signals.dispose)
      // The test runner listens for signals too.
      const send = process.listeners(signal).at(-1)!
      w.onRequest((_, { text }) => text.includes('systemctl restart') && send(signal))
      await assert.rejects(w.run(cluster, [], changed, signals.checkpoint), { exit: 130 })
      assert.deepEqual([restarted(w), w.log.at(-1)], [['etcd2'], 'etcd2: forget_old etcd.service'])
    })
})

describe('Nothing hangs', () => {
  test('every script of all.ts has a timeout', async () => {
    const w = emptyHosts()
    const timeouts: number[] = []
    w.onRequest((_, { timeout }) => timeouts.push(timeout))
    await w.run(all)
    assert.ok(timeouts.length > 20)
    assert.deepEqual(
      timeouts.filter(seconds => !(seconds > 0 && Number.isFinite(seconds))),
      [],
    )
  })

  test("a crash after a restart ends the wait for the peers, and prints etcd's errors", async () => {
    const w = await started(demo, {
      output: (_, script) => (script.startsWith('last_etcd_errors') ? 'panic: bad page' : undefined),
    })
    w.machines.get(demo.members[1]!.machine)!.whileDown = { SubState: 'auto-restart' }
    w.onRequest((_, { text }) => text.includes('keep_old') && w.crash('etcd2'))
    await assert.rejects(w.run(cluster, [], changed), ({ details }: Problem) =>
      /panic: bad page/.test(details.output!),
    )
  })
})

describe('Services run in a sandbox', () => {
  test('all.ts updates the unit of a member whose user namespaces will be disabled', slowTest(), async () => {
    const w = await secured()
    w.answers['etcd2 output disabled_namespaces'] = 'user boot'
    await w.run(all)
    assert.deepEqual(
      [...w.machines.values()].map(({ files }) => /^PrivateUsers=yes/m.test(files.get(unitFile)!.text!)),
      [true, false, true],
    )
  })
})
