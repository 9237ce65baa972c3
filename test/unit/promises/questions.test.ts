import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Problem } from '../../../lib/errors/problem.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import preflight from '../../../runbooks/00-preflight.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import tls from '../../../runbooks/06-tls.ts'
import haproxy from '../../../runbooks/07-haproxy.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import access from '../../../runbooks/13-client-access.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import reboot from '../../../runbooks/18-reboot.ts'
import remove from '../../../runbooks/19-remove.ts'
import all from '../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { adviceText } from '../../simulation/advice.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { site } from '../../simulation/clients.ts'
import { hasCheckCertificate, inventory, simulateServices } from '../../simulation/load-balancers.ts'
import { runningCluster } from '../../simulation/pki/running-cluster.ts'
import type { simulate } from '../../simulation/simulation.ts'
import { CHAIN, PLAINTEXT, started, withConfig } from '../../simulation/started.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { edited, emptyHosts, lose, secured, smaller, withEtcd } from './fixture.ts'

type World = ReturnType<typeof simulate>
/** A cluster, and a run that is about to do something dangerous there. It takes further options. */
type Setup = () => Promise<[World, (words: string[]) => Promise<unknown>]>

const running = (
  w: World,
  runbook: Runbook | Runbook[],
  words: string[] = [],
  spec?: ClusterSpec,
): Awaited<ReturnType<Setup>> => [w, more => w.run(runbook, [...words, ...more], spec)]
const RESTORE = ['--snapshot', snapshotOf(0).path]

const balancing =
  (next: string): Setup =>
  async () => {
    const w = simulateServices(inventory(), { ...hasCheckCertificate('lb1'), ...hasCheckCertificate('lb2') })
    await w.run(haproxy)
    return running(w, haproxy, [], inventory(next))
  }

/** The dangerous command of each case, for which --yes is enough. */
const WITH_YES: [string, RegExp, Setup][] = [
  ['a restart', /systemctl restart/, async () => running(await started(), cluster, [], edited(withConfig()))],
  ['a reboot', /systemctl reboot/, async () => running(await started(), reboot)],
  [
    'an upgrade',
    /systemctl restart/,
    async () => {
      const w = await secured(['etcd: { version: 3.6.17 }'])
      return running(w, upgrade, [], withEtcd(w.demo, { version: '3.7.1' }))
    },
  ],
  [
    'a defragmentation',
    /compact/,
    async () => {
      const w = await started()
      w.fill()
      return running(w, maintenance)
    },
  ],
  [
    'a new member',
    /member (remove|add)/,
    async () => {
      const w = restorable()
      lose(w, 'etcd2')
      return [w, words => w.join(w.cluster, words)]
    },
  ],
  [
    'a migration to TLS',
    /systemctl restart/,
    async () => running((await runningCluster({ phase: 'plain' })).w, tls),
  ],
  ['authentication', /auth enable/, async () => running((await site()).w, access)],
  ['another virtual IP', /put_file \S+keepalived.conf/, balancing('virtualAddress: 10.0.0.30')],
  [
    'giving up a restore',
    /undo_exchange/,
    async () => {
      const w = restorable()
      w.quitAt('Start etcd with the restored data')
      await assert.rejects(w.restore([...RESTORE, '--confirm']), { exit: 130 })
      return [w, words => w.restore(['--give-up', ...words])]
    },
  ],
]

/** The same for the cases that need the name of the cluster. */
const WITH_NAME: [string, RegExp, Setup][] = [
  [
    'a restore',
    /systemctl disable/,
    async () => {
      const w = restorable()
      return [w, words => w.restore([...RESTORE, ...words])]
    },
  ],
  [
    'a restore of the latest backup',
    /systemctl disable/,
    async () => {
      const w = restorable()
      w.addBackup('etcd2', snapshotOf(1))
      return [w, words => w.restore(['--snapshot', 'latest', ...words])]
    },
  ],
  [
    'a restore from a survivor',
    /systemctl (stop|disable)/,
    async () => {
      const w = restorable()
      lose(w, 'etcd2', 'etcd3')
      return [w, words => w.restore(['--from-survivor', ...words])]
    },
  ],
  [
    'the removal of a member',
    /systemctl disable|member remove/,
    async () => {
      const w = restorable()
      return [w, words => w.join(smaller(w), words)]
    },
  ],
  [
    'the removal of a cluster',
    /systemctl disable/,
    async () => running(await started(), remove, ['--skip-backup']),
  ],
  ['a firewall', /systemd-run/, async () => running(emptyHosts(['firewall: nftables']), preflight)],
  [
    'a second bootstrap',
    /write_bootstrap_marker/,
    async () => {
      const w = await started()
      for (const name of ['etcd1', 'etcd2', 'etcd3']) w.wipe(name)
      return running(w, CHAIN, [...PLAINTEXT, '--new-cluster'])
    },
  ],
]

/** These also need the name, but with --yes they are left out. 13-client-access/revocations.test.ts tests that. */
const LEFT_OUT_WITH_YES: [string, RegExp, Setup][] = [
  [
    'the revocation of a client',
    /put_file \S+crl/,
    async () => {
      const { w, demo } = await site()
      await w.run(access)
      return running(w, access, [], { ...demo, access: {} })
    },
  ],
]

/** docs/safety.md gives the reason for each. */
const PREPARES_FIRST = ['authentication', 'a restore', 'a firewall', 'a second bootstrap']

describe('Dangerous steps need confirmation', () => {
  for (const [cases, tooLittle, enough] of [
    [WITH_YES, [], ['--yes']],
    [WITH_NAME, ['--yes'], ['--confirm-cluster', 'demo']],
    [LEFT_OUT_WITH_YES, [], ['--confirm-cluster', 'demo']],
  ] as const)
    for (const [name, command, setup] of cases)
      test(`without a terminal, ${name} needs ${enough[0]}`, async () => {
        const [w, run] = await setup()
        w.closeTerminal()
        // The run stops at the dangerous command, because the rest has its own tests.
        const reached = new Error('the dangerous command was sent')
        w.onRequest((_, { text, changes }) => {
          if (changes && command.test(text)) throw reached
        })
        w.log.length = 0
        await assert.rejects(run([...tooLittle]), (problem: Problem) => {
          assert.deepEqual(
            [problem.exit, adviceText(problem.details?.next)],
            [2, `use ${enough.join(' ')}`],
            problem.message,
          )
          return true
        })
        if (!PREPARES_FIRST.includes(name)) assert.deepEqual(w.log, [])
        await assert.rejects(run([...enough]), reached)
      })

  test('a new cluster needs no confirmation', async () => {
    const w = emptyHosts()
    w.closeTerminal()
    assert.ok(await w.run(all))
  })
})

describe('A firewall never locks you out', () => {
  test('all.ts changes no firewall unless the inventory sets one', async () => {
    const w = await secured()
    assert.doesNotMatch(w.scripts.join(), /etcd-firewall(-rollback|\.sh)|nftables|ufw/)
  })

  test('rules that make a member unhealthy are rolled back, and reach no other host', async () => {
    let isLoaded = false
    const w = await secured([], {
      functions: {
        sh: () => {
          isLoaded = !w.log.join().includes('roll_back')
        },
        until_ok: () => (isLoaded ? 'no answer' : undefined),
      },
    })
    const guarded = { ...w.demo, firewall: { ...w.demo.firewall, tool: 'nftables' as const } }
    await assert.rejects(w.run(preflight, [], guarded), {
      exit: 1,
      message: 'etcd2 did not accept the change',
    })
    assert.deepEqual(w.log.join().match(/etcd\d: (sh|roll_back)/g), [
      'etcd2: sh',
      'etcd2: roll_back',
      'etcd2: sh',
    ])
  })
})

describe('Exit codes', () => {
  test('an unreachable host is exit 3, and nothing changes on the other hosts', async () => {
    const w = emptyHosts()
    w.switchOff(w.demo.members[2]!.machine)
    await assert.rejects(w.run(all), { exit: 3 })
    assert.deepEqual(w.log, [])
  })

  test('an unreachable host outside --limit is only a warning', async () => {
    const w = emptyHosts()
    w.switchOff(w.demo.members[2]!.machine)
    await w.run(preflight, ['--limit', 'etcd1'])
    assert.match(JSON.stringify(w.events), /etcd3 can't be reached, so this run skips it/)
  })
})
