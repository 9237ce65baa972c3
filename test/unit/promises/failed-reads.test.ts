import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync } from 'node:fs'
import { describe, test } from 'node:test'
import { Problem } from '../../../lib/errors/problem.ts'
import { BOOT_ID } from '../../../lib/steps/boot.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import reboot from '../../../runbooks/18-reboot.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { call, sandbox } from '../../simulation/sandbox.ts'
import type { Hosts } from '../../simulation/simulation.ts'
import { slowTest } from '../../simulation/slow.ts'
import { started, withConfig } from '../../simulation/started.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { edited, lose, restarted, skipWaits, smaller, withEtcd } from './fixture.ts'

// Records each `host.output` of a run up to its risky command. Then repeats the run, and fails one of these reads each time.
// failed-reads/every-read.test.ts compares the end of whole runs.

type Scenario = {
  w: Hosts
  run: () => Promise<unknown>
  /** A part of the risky command. */
  before: string
  /** Reads fail only from the step with this title on. */
  from?: string
}

const rolling = async (size: number): Promise<Scenario> => {
  const w = await started()
  for (const m of w.machines.values()) m.size = size
  return { w, run: () => w.run(cluster, [], edited(withConfig())), before: 'systemctl restart' }
}

const upgrading = async (old: string, version: string): Promise<Scenario> => {
  const spec = withEtcd(withConfig(), { version: old, sha256: { amd64: 'a'.repeat(64) } })
  const w = await started(spec, {
    functions: { 'systemctl start etcd-backup.service': () => {} },
    output: (_, script) => (script.includes('auth_revision') ? '1' : undefined),
  })
  const withoutBackupService: Runbook = {
    ...upgrade,
    script: run =>
      upgrade.script({
        ...run,
        include: async part => void (part.number === '01' && (await run.include(part))),
      }),
  }
  const run = () => w.run(withoutBackupService, [], withEtcd(spec, { version }))
  return { w, run, before: 'systemctl restart' }
}

const disarming = async (): Promise<Scenario> => {
  const w = await started()
  w.fill()
  return { w, run: () => w.run(maintenance, ['--confirm']), before: 'alarm disarm', from: 'Disarm' }
}

const withEqualHashes = () =>
  restorable(3, undefined, { query: (_, query) => (query.includes('hashkv') ? '"hash":1' : undefined) })

const SCENARIOS: Record<string, () => Promise<Scenario>> = {
  'a restart': () => rolling(10e6),
  'a restart with a large database': () => rolling(1e9),
  'an upgrade to 3.5': () => upgrading('3.4.23', '3.5.33'),
  'an upgrade to 3.6': () => upgrading('3.5.33', '3.6.17'),
  'a reboot': async () => {
    const texts: Record<string, string> = {
      [`text ${BOOT_ID}`]: '1',
      'text /etc/fstab': '/dev/sda / ext4 defaults 0 1',
    }
    const w = await started(withConfig(), { query: (_, query) => texts[query] })
    return { w, run: () => w.run(reboot), before: 'systemctl reboot' }
  },
  'a removal': async () => {
    const w = withEqualHashes()
    return { w, run: () => w.join(smaller(w)), before: 'systemctl stop' }
  },
  'a replacement': async () => {
    const w = withEqualHashes()
    return { w, run: () => w.join(w.cluster, ['--replace', 'etcd2']), before: 'systemctl stop' }
  },
  'a defragmentation': async () => {
    const w = await started(withConfig(), {
      output: (_, script) => (script.startsWith('connected') ? '10.0.9.9:40000' : undefined),
    })
    w.database.used = 100e6
    for (const m of w.machines.values()) m.size = 1e9
    return { w, run: () => w.run(maintenance), before: 'defrag' }
  },
  'an alarm is disarmed': disarming,
  'the latest backup is chosen': async () => {
    const w = restorable()
    w.addBackup('etcd1', snapshotOf(1, { clusterId: '1', revision: 3 }))
    w.addBackup('etcd2', snapshotOf(2, { clusterId: '1', revision: 5 }))
    return { w, run: () => w.restore(['--snapshot', 'latest']), before: 'pin_backup' }
  },
  'a survivor is chosen': async () => {
    const w = restorable(5)
    lose(w, 'etcd3', 'etcd4', 'etcd5')
    return { w, run: () => w.restore(['--from-survivor']), before: 'begin_copy' }
  },
}

/** Reads whose failure cannot make the command less safe. Each pattern is for `SCENARIO: HOST: SCRIPT`. */
const HARMLESS: [read: RegExp, reason: string][] = [
  [/replacement: etcd2: probe_commit/, 'Only the other members must be healthy.'],
  [/(removal|replacement).*revoked\.crl/, 'It serves the revocation, not the stop.'],
  [/chosen.*probe_commit/, 'It serves only the diagnosis.'],
  [/chosen.*(--keys-only|auth_state)/, 'It only describes the cluster that is replaced.'],
  [/survivor.*log_header/, 'The member counts as a voter, which can only prevent the restore.'],
  [/(upgrade|removal).*\^DIRECTORY=/, 'It only checks the directory for later backups.'],
]

class Reached extends Error {}

/** Runs up to the risky command. `signs` has the waits and the warnings on the way, and an error that ends the run. */
const observe = async ({ w, run, before, from = '' }: Scenario, failing?: string) => {
  const reads = new Set<string>()
  w.failReads(({ name }, script) => {
    if (from && !w.events.some(event => event.event === 'step-start' && event.title.startsWith(from)))
      return false
    reads.add(`${name}: ${script}`)
    return `${name}: ${script}` === failing
  })
  w.onRequest((_, { text }) => {
    if (!text.includes(before)) return
    w.failReads(() => false)
    throw new Reached()
  })
  const end = await run().catch(error => error)
  assert.ok(end instanceof Reached || (failing && end instanceof Problem), `${failing}: ${end}`)
  const signs = w.events.flatMap(event => {
    if (event.event === 'output' && event.line.startsWith('waiting')) return event.line
    // After this note, the operator must type the cluster's name.
    if (event.event === 'note' && event.kind === 'writes-at-risk') return event.message
    return event.event === 'warning' ? event.message : []
  })
  return { reads, signs: end instanceof Problem ? [...signs, end.message] : signs }
}

/** These reads get no answer from etcd, as if its ports were closed. The pattern is for `HOST SCRIPT`. */
const silence = (w: Pick<Hosts, 'failReads' | 'forge'>, reads: RegExp) => {
  w.failReads(() => false)
  w.forge(({ name }, query, honest) => (reads.test(query.replace(/^output/, name)) ? undefined : honest))
}

describe('A check that cannot read does not pass', () => {
  for (const [title, prepare] of Object.entries(SCENARIOS))
    test(`before ${title}, each failed read causes a wait, a refusal or a warning`, slowTest(), async t => {
      const scenario = await prepare()
      const reset = scenario.w.savepoint()
      skipWaits(t)
      reset()
      const usual = await observe(scenario)
      assert.match([...usual.reads].join(), /member_status/)

      const unnoticed = []
      for (const read of usual.reads) {
        if (HARMLESS.some(([pattern]) => pattern.test(`${title}: ${read}`))) continue
        reset()
        const { signs } = await observe(scenario, read)
        if (signs.every(sign => usual.signs.includes(sign))) unnoticed.push(read.split('\n')[0])
      }
      assert.ok(!unnoticed.length, `handle these failures, or add them to HARMLESS:\n${unnoticed.join('\n')}`)
    })

  const restartEtcd2 = (w: Hosts) => w.run(cluster, ['--limit', 'etcd2', '--yes'], edited(withConfig()))

  for (const [title, reads] of Object.entries({
    'its status': /^etcd2 member_status/,
    'its status and its commits': /^etcd2 (member_status|probe_commit)/,
    'the status of any member': /member_status/,
  }))
    test(`a member that the quorum needs does not restart if the run cannot read ${title}`, async t => {
      const w = await started()
      w.crash('etcd3')
      skipWaits(t)
      w.failReads(({ name }, script) => reads.test(`${name} ${script}`))
      await assert.rejects(restartEtcd2(w), { exit: 1, message: /^Cannot read the state/ })
      silence(w, reads)
      await assert.rejects(restartEtcd2(w), { exit: 5, message: /etcd3 is down/ })
      assert.deepEqual(w.log, [])
    })

  test('a member that the quorum needs does not restart during an election', async () => {
    let polls = 0
    const isElecting = () => (JSON.stringify(w.events).includes('waiting up to 5 s') ? polls-- > 0 : true)
    const w: Hosts = await started(withConfig(), {
      output: (m, script) =>
        m.runs && polls > 0 && script.startsWith('member_status') && isElecting() ? 'hasLeader 0' : undefined,
    })
    w.crash('etcd3')
    polls = 4
    await assert.rejects(restartEtcd2(w), { exit: 5, message: /etcd3 is down/ })
    assert.deepEqual(w.log, [])
  })

  for (const [title, page] of Object.entries({ 'have no leader': 'hasLeader 0', hang: 'timeout' }))
    test(`if all members ${title}, a member restarts after a wait`, async t => {
      let stuck: Record<string, string> = {}
      const w = await started(withConfig(), { output: (_, script) => stuck[script.split(' ')[0]!] })
      stuck = { member_status: page, probe_commit: 'stalled' }
      w.onRequest((_, { text }) => {
        if (text.includes('systemctl restart')) stuck = {}
      })
      skipWaits(t)
      await restartEtcd2(w)
      assert.deepEqual(restarted(w), ['etcd2'])
    })

  test('the data is also compared if no write has followed the last compaction', async () => {
    const w = await started(withConfig(), {
      output: (_, script, { name }) =>
        script.includes('hashkv') ? `"hash":${Number(name === 'etcd3')}` : undefined,
    })
    w.database.compacted = 7
    w.failReads((_, script) => script.endsWith('--rev 7'))
    await assert.rejects(restartEtcd2(w), { exit: 5, message: /data of etcd3 differs/ })
  })

  test('no member restarts without the member list', async () => {
    let page: string | undefined
    const w = await started(withConfig(), {
      output: (_, script) => (script.startsWith('member_status') ? page : undefined),
    })
    page = `id 1\nhasLeader 1\nversion ${withConfig().etcd.version}`
    await assert.rejects(restartEtcd2(w), { exit: 5, message: /member list cannot be read/ })
  })

  test('a member that still commits is not a survivor, although its status cannot be read', async () => {
    const w = restorable()
    for (const name of ['etcd2', 'etcd3']) w.switchOff(name)
    silence(w, /member_status/)
    await assert.rejects(w.restore(['--from-survivor', '--without', 'etcd2,etcd3']), {
      exit: 5,
      message: 'The cluster still has quorum',
    })
  })

  test('the search for v2 keys fails only if it cannot read the newest raft snapshot', async t => {
    const { at, run, read, write } = sandbox(t)
    const search = async () =>
      (await run([call(['first_v2_key', at('work')])])).code ? 'failed' : read('printed')
    assert.equal(await search(), 'failed')
    mkdirSync(at('work/member/snap'), { recursive: true })
    assert.equal(await search(), '')
    write('work/member/snap/1.snap', '\0"Path":"/1/old","Path":"/1/older"')
    assert.equal(await search(), '/old\n')
    write('work/member/snap/2.snap', '\0"Path":"/0/members"')
    assert.equal(await search(), '')
    symlinkSync('lost', at('work/member/snap/3.snap'))
    assert.equal(await search(), 'failed')
  })
})
