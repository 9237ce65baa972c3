import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { emitter } from '../../../../lib/output/events.ts'
import { nextLines } from '../../../../lib/output/lines.ts'
import { questionLines } from '../../../../lib/output/screen.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { stopAll } from '../../promises/fixture.ts'
import { CLIENTS } from '../etcd/clients/programs.ts'
import { restorable } from './restorable.ts'
import { withClients } from './with-clients.ts'

const RESTORE = ['--snapshot', snapshotOf(0).path]

/** A cluster without `access`. It has Patroni's keys while its data matches. */
const adopted = (data: RegExp, end = 'complete') => {
  const w: ReturnType<typeof restorable> = restorable(3, () => {}, {
    output: (_, script, host) => {
      if (!script.startsWith('client_keys')) return
      return data.test(w.keysOf(host)!) ? `/pg/main/config\n/pg/main/initialize\n${end}` : end
    },
  })
  return w
}

/** The search finds Patroni clusters with these prefixes. */
const answering = (prefixes: string[], end = 'complete') =>
  restorable(3, () => {}, {
    output: (_, script) =>
      script.startsWith('client_keys')
        ? `${prefixes.map(at => `${at}config\n${at}initialize\n`).join('')}${end}`
        : undefined,
  })

const eventsOf = async (w: ReturnType<typeof restorable>, words = RESTORE) => {
  w.events.length = 0
  await w.restore(words)
  return JSON.stringify([w.events, w.next()])
}
const ORDER =
  /only on its last primary.*systemctl restart patroni.*at most 2 minutes.*leader.*patronictl list.*Only when it leads.*systemctl start patroni/
const CONDITIONAL = /Ignore this if no Patroni/

test(
  'after a restore, the last primary must lead before Patroni starts on another node',
  slowTest(),
  async () => {
    const clusters = {
      'authentication on': await withClients(CLIENTS, ({ etcd }) => Object.assign(etcd, { on: true })),
      'authentication off': await withClients(CLIENTS),
      'keys only before the restore': adopted(/^old/),
      'keys only in the snapshot': adopted(/^restored/),
    }
    for (const [name, w] of Object.entries(clusters)) {
      const events = await eventsOf(w)
      assert.match(events, ORDER, name)
      assert.doesNotMatch(events, CONDITIONAL, name)
      assert.doesNotMatch(await eventsOf(w), /patroni/i, 'the snapshot is already restored')
    }
  },
)

test(
  'a restore names Patroni unless the keys show that Patroni does not use the cluster',
  slowTest(),
  async () => {
    assert.doesNotMatch(await eventsOf(adopted(/none/)), /patroni/i)
    const [down, large] = [adopted(/none/), adopted(/none/)]
    for (const machine of down.machines.values()) machine.runs = false
    large.used = 2e9
    assert.doesNotMatch(await eventsOf(down), /restart patroni/i, 'the restored keys show it')
    assert.match(down.asked[0]!, CONDITIONAL)
    assert.doesNotMatch(await eventsOf(large), /patroni/i)
    const unread = adopted(/none/, 'incomplete')
    assert.match(await eventsOf(unread), ORDER)
    assert.match(unread.asked[0]!, CONDITIONAL)
  },
)

test('the old keys that choose a primary are deleted after the replicas stop, and before the primary restarts', async () => {
  const events = await eventsOf(adopted(/^restored/))
  const [, keys] =
    /systemctl stop patroni.*for key in (.*?); do .* del \/pg\/main\/\$key.*systemctl restart/.exec(events)!
  assert.deepEqual(keys!.split(' ').sort(), [
    'failover',
    'failsafe',
    'leader',
    'optime/leader',
    'status',
    'sync',
  ])
  assert.ok(
    readFileSync(new URL('../../../../docs/patroni.md', import.meta.url), 'utf8').includes(`in ${keys};`),
  )
})

test(
  'the steps name each Patroni cluster in the restored data, and have a placeholder if some may be missing',
  slowTest(),
  async () => {
    const large = answering(['/pg/main/'])
    large.used = 2e9
    const many = Array.from({ length: 21 }, (_, at) => `/pg/${at}/`)
    for (const [w, expected] of [
      [answering(['/a/b/', '/c/d/', '/$(id)/']), ['/a/b/', '/c/d/']],
      [adopted(/^old/), []],
      [adopted(/none/, 'incomplete'), ['/NAMESPACE/SCOPE/']],
      [large, ['/pg/main/']],
      [answering(['/service/pg/'], 'incomplete'), ['/service/pg/', '/NAMESPACE/SCOPE/']],
      [answering(many), [...many.slice(0, 20), '/NAMESPACE/SCOPE/']],
    ] as const)
      assert.deepEqual((await eventsOf(w)).match(/(?<= del )\S+(?=\$key)/g) ?? [], expected)
  },
)

test('the operator learns to stop the replicas while the old cluster still runs, also in a dry run', async () => {
  const STOP = /Stop Patroni on every replica.*failsafe_mode.*--dry-run.*systemctl stop patroni/
  for (const snapshot of [RESTORE, ['--snapshot', 'latest']]) {
    const w = adopted(/^old/)
    w.addBackup('etcd1', snapshotOf(1))
    const plan = await eventsOf(w, [...snapshot, '--dry-run'])
    assert.match(plan, STOP)
    assert.doesNotMatch(plan, ORDER)
    let before = ''
    w.onAsked(() => {
      before ||= JSON.stringify(w.events)
    })
    await eventsOf(w, snapshot)
    assert.match(before, STOP)
    assert.match(w.asked[0]!, /Stop Patroni on every replica/)
  }
})

test('a restore stops Debian’s unit also if etcd shows no scope, and checks the stop', async () => {
  const w = await withClients(CLIENTS)
  await w.restore(RESTORE)
  for (const advice of [w.events, w.next()])
    assert.match(
      JSON.stringify(advice),
      /systemctl stop patroni 'patroni@\*'.*systemctl list-units 'patroni\*'/,
    )
})

test('the steps after a restore name Debian’s unit and settings, and end with vip-manager', async () => {
  const w = answering(['/postgresql-common/17-main/'])
  await eventsOf(w)
  assert.deepEqual(adviceText(w.next()).match(/^(systemctl|timeout) .*/gm), [
    'systemctl stop patroni@17-main',
    "systemctl list-units 'patroni*' --no-pager",
    'systemctl restart patroni@17-main',
    'timeout 20 patronictl -c /etc/patroni/17-main.yml list',
    'timeout 20 patronictl -c /etc/patroni/17-main.yml resume',
    'systemctl start patroni@17-main',
    "systemctl restart 'vip-manager*' 'confd*'",
  ])
})

test('with several Patroni clusters, no step stops the primary of another cluster', async () => {
  const SEVERAL = /several Patroni clusters.*its own unit and primary.*systemctl stop patroni/
  for (const prefixes of [['/a/b/'], ['/a/b/', '/a/c/']]) {
    const w = answering(prefixes)
    await w.restore(RESTORE)
    for (const advice of [w.events, w.next()].map(one => JSON.stringify(one))) {
      assert.equal(SEVERAL.test(advice), prefixes.length > 1)
      // While etcd is down, the run cannot count the clusters.
      assert.match(advice, /each Patroni cluster.*systemctl stop patroni.*Check that its unit stopped/i)
    }
  }
})

test('the first question of a restore names the effect on PostgreSQL', slowTest(), async () => {
  for (const words of [RESTORE, ['--from-survivor', '--without', 'etcd2,etcd3']]) {
    const w = await withClients(CLIENTS, ({ etcd }) => Object.assign(etcd, { on: true }))
    if (words !== RESTORE)
      for (const name of ['etcd2', 'etcd3']) {
        w.wipe(name)
        w.switchOff(name)
      }
    await w.restore(words)
    assert.match(w.asked[0]!, /PostgreSQL becomes read-only/)
  }
})

test('with authentication: false, a restore warns before its question if it may switch authentication off', async () => {
  for (const [authentication, expected] of [
    [false, /"This snapshot has authentication off/],
    [undefined, /"If this snapshot has authentication off/],
    [true, /^(?!.*authentication off)/],
  ] as const) {
    const w = await withClients(undefined)
    w.cluster.authentication = false
    const snapshot = snapshotOf(1)
    w.addBackup('etcd1', { ...snapshot, manifest: { ...snapshot.manifest, authentication } })
    assert.match(await eventsOf(w, ['--snapshot', 'latest', '--dry-run']), expected)
  }
})

test('--keep warns about Patroni, although the side that serves has none of its keys', async () => {
  const w = adopted(/never/)
  w.machines.get('etcd3')!.runs = false
  await w.restore(['--from-survivor', '--keep', 'etcd3'])
  assert.match(w.asked[0]!, /Stop Patroni on every replica/)
})

test('the question of a restore fits on 80 × 24 with its warnings about Patroni and access', async () => {
  const w = await withClients(CLIENTS)
  const snapshot = snapshotOf(1)
  w.addBackup('etcd1', { ...snapshot, manifest: { ...snapshot.manifest, authentication: false } })
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY: true, columns: 80, rows: 24 }
  w.onAsked(() => w.events.forEach(emitter([terminal({ stream, color: false, rewrites: false })])))
  await w.restore(['--snapshot', 'latest'])
  const rows = [...text.match(/.{1,80}/g)!, ...questionLines(`${w.asked[0]}\nType demo to continue: `, 80)]
  const screen = rows.slice(-24).join('\n')
  for (const reason of [/authentication, rights/, /passwords/, /lose\s+rows/, /systemctl stop patroni/])
    assert.match(screen, reason)
})

test('the last screen of a restore has the machines that must stay off, and ends with the steps for Patroni', async () => {
  const w = await withClients(CLIENTS, ({ etcd }) => Object.assign(etcd, { on: true }))
  for (const name of ['etcd2', 'etcd3']) {
    w.wipe(name)
    w.switchOff(name)
  }
  await w.restore(['--from-survivor', '--without', 'etcd2,etcd3', '--yes'])
  const rows = nextLines(w.next(), 74).flatMap(line => `      ${line}`.match(/.{1,80}/g)!)
  const screen = rows.slice(-23).join('')
  assert.match(screen, /etcd2, etcd3 must stay off.*Restart Patroni now/)
  assert.match(screen, ORDER)
  assert.doesNotMatch(screen, /Restart Patroni now.*runbooks\//)
})

test(
  'after a restore on new machines, Patroni gets the new addresses before its restart',
  slowTest(),
  async () => {
    const NEW_ADDRESSES = /first write them under etcd3.hosts.*systemctl restart patroni/
    assert.match(await eventsOf(await withClients(CLIENTS), [...RESTORE, '--set-up']), NEW_ADDRESSES)
    assert.doesNotMatch(await eventsOf(await withClients(CLIENTS)), NEW_ADDRESSES)
  },
)

const node = (host: number, role: string, more = {}) => ({
  [`/db/main/members/pg${host}`]: {
    api_url: `http://10.0.1.${host}:8008/patroni`,
    role,
    state: 'running',
    ...more,
  },
})

/** Patroni in a namespace that the inventory does not list. */
const withNodes = async (...nodes: object[]) => {
  const w = await withClients(undefined)
  w.etcd.on = false
  w.scan.keys = Object.assign({ '/db/main/initialize': '', '/db/main/config': {} }, ...nodes)
  return w
}
const PRIMARY = node(1, 'primary')

test('a running replica refuses a restore before its question, also in a dry run', slowTest(), async () => {
  for (const replica of [{}, { state: 'streaming' }, { state: 'stopped', pause: true }])
    for (const words of [RESTORE, [...RESTORE, '--dry-run']]) {
      const w = await withNodes(PRIMARY, node(2, 'replica', replica))
      const { exit, message, details }: Problem = await w.restore(words).catch(error => error)
      assert.deepEqual(
        [exit, message, w.asked],
        [5, 'Patroni still runs a replica on 10.0.1.2 (/db/main/)', []],
      )
      assert.match(adviceText(details.next), /systemctl stop patroni.*--clients-updated/s)
      assert.doesNotMatch(w.log.join(), /systemctl/)
    }
})

test('a replica that starts during the question also refuses the restore', async () => {
  const w = await withNodes(PRIMARY)
  w.onAsked(() => Object.assign(w.scan.keys, node(2, 'replica')))
  await assert.rejects(w.restore(RESTORE), { exit: 5, message: /still runs a replica/ })
  assert.doesNotMatch(w.log.join(), /systemctl/)
})

test(
  'if etcd shows only the primary, the run deletes the old keys, and prints only the restart',
  slowTest(),
  async () => {
    for (const primary of ['primary', 'master', 'standby_leader']) {
      const w = await withNodes(node(1, primary), node(2, 'replica', { state: 'stopped' }))
      const events = await eventsOf(w)
      assert.deepEqual([w.deleted.length, w.deleted.at(-1)], [6, '/db/main/leader'])
      assert.doesNotMatch(events, /stop patroni|for key in/i)
      assert.match(events, /systemctl restart patroni.*Only when it leads.*systemctl start patroni/)
    }
  },
)

test('if a replica may run, the restore keeps the old keys, and prints all steps', slowTest(), async () => {
  const [down, overridden] = [
    await withNodes(PRIMARY, node(2, 'replica')),
    await withNodes(PRIMARY, node(2, 'replica')),
  ]
  stopAll(down)
  const lockedOut = await withNodes()
  for (const w of [down, overridden, lockedOut]) {
    assert.match(
      await eventsOf(w, w === overridden ? [...RESTORE, '--clients-updated'] : RESTORE),
      /stop patroni.*for key in.*restart patroni/,
    )
    assert.deepEqual(w.deleted, [])
  }
})

test(
  'the nodes in the restored keys neither block a resumed restore nor count as checked',
  slowTest(),
  async () => {
    for (const restored of [{}, node(2, 'replica')]) {
      const w = await withNodes(PRIMARY)
      w.onRequest(() => w.log.some(line => line.includes('alarm disarm')) && w.killAfter(0))
      await assert.rejects(w.restore(RESTORE))
      w.onRequest(() => {})
      w.killAfter(Number.POSITIVE_INFINITY)
      Object.assign(w.scan.keys, restored)
      assert.match(await eventsOf(w, []), /for key in/)
      assert.deepEqual(w.deleted, [])
    }
  },
)
