import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { emitter } from '../../../../lib/output/events.ts'
import { nextLines } from '../../../../lib/output/lines.ts'
import { questionLines } from '../../../../lib/output/screen.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { snapshotOf } from '../../etcd/backup/fixture.ts'
import { CLIENTS } from '../../etcd/clients/programs.ts'
import { restorable } from './restorable.ts'

const RESTORE = ['--snapshot', snapshotOf(0).path]

const withClients = (access = CLIENTS, answer = 'on') =>
  restorable(3, cluster => Object.assign(cluster, { access }), {
    output: (_, script) => (script.startsWith('auth_state') ? answer : undefined),
  })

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

test('after a restore, the last primary must lead before Patroni starts on another node', async () => {
  const clusters = {
    'authentication on': withClients(),
    'authentication off': withClients(CLIENTS, 'off'),
    'keys only before the restore': adopted(/^old/),
    'keys only in the snapshot': adopted(/^restored/),
  }
  for (const [name, w] of Object.entries(clusters)) {
    const events = await eventsOf(w)
    assert.match(events, ORDER, name)
    assert.doesNotMatch(events, CONDITIONAL, name)
    assert.doesNotMatch(await eventsOf(w), /patroni/i, 'the snapshot is already restored')
  }
})

test('a restore names Patroni unless the keys show that Patroni does not use the cluster', async () => {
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
})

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
    readFileSync(new URL('../../../../docs/restore.md', import.meta.url), 'utf8').includes(`in ${keys};`),
  )
})

test('the steps name each Patroni cluster in the restored data, and have a placeholder if some may be missing', async () => {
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
})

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

test('a restore names Debian’s unit with each stop of Patroni, and checks the stop', async () => {
  const w = withClients()
  await w.restore(RESTORE)
  for (const advice of [w.events, w.next()])
    assert.match(
      JSON.stringify(advice),
      /systemctl stop patroni.*does not stop.*patroni@15-main.*systemctl list-units 'patroni\*'/,
    )
  assert.match(JSON.stringify(w.next()), /patronictl needs -c \/etc\/patroni\/15-main.yml/)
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

test('the first question of a restore names the effect on PostgreSQL', async () => {
  for (const words of [RESTORE, ['--from-survivor', '--without', 'etcd2,etcd3']]) {
    const w = withClients()
    if (words !== RESTORE)
      for (const name of ['etcd2', 'etcd3']) {
        w.wipe(name)
        w.switchOff(name)
      }
    await w.restore(words)
    assert.match(w.asked[0]!, /PostgreSQL becomes read-only/)
  }
})

test('a restore warns before its question if it switches authentication off, and again afterwards', async () => {
  for (const [authentication, expected] of [
    [false, /"This snapshot has authentication off.*13-client-access/],
    [undefined, /"If this snapshot has authentication off.*13-client-access/],
    [true, /^(?!.*authentication off)/],
  ] as const) {
    const w = withClients(CLIENTS, authentication ? 'on' : 'off')
    const snapshot = snapshotOf(1)
    w.addBackup('etcd1', { ...snapshot, manifest: { ...snapshot.manifest, authentication } })
    let before = ''
    w.onAsked(() => {
      before ||= JSON.stringify(w.events.splice(0))
    })
    await w.restore(['--snapshot', 'latest'])
    assert.match(before, expected)
    assert.equal(
      /Authentication is off, although.*13-client-access/.test(JSON.stringify(w.events)),
      !authentication,
    )
  }
})

test('--keep warns about Patroni, although the side that serves has none of its keys', async () => {
  const w = adopted(/never/)
  w.machines.get('etcd3')!.runs = false
  await w.restore(['--from-survivor', '--keep', 'etcd3'])
  assert.match(w.asked[0]!, /Stop Patroni on every replica/)
})

test('the question of a restore fits on 80 × 24 with its warnings about Patroni and access', async () => {
  const w = withClients()
  const snapshot = snapshotOf(1)
  w.addBackup('etcd1', { ...snapshot, manifest: { ...snapshot.manifest, authentication: false } })
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY: true, columns: 80, rows: 24 }
  w.onAsked(() => w.events.forEach(emitter([terminal({ stream, color: false, rewrites: false })])))
  await w.restore(['--snapshot', 'latest'])
  const rows = [...text.match(/.{1,80}/g)!, ...questionLines(`${w.asked[0]}\nType demo to continue: `, 80)]
  const screen = rows.slice(-24).join('\n')
  for (const reason of [/authentication off/, /passwords/, /lose\s+rows/, /systemctl stop patroni/])
    assert.match(screen, reason)
})

test('the last screen of a restore has the machines that must stay off, and ends with the steps for Patroni', async () => {
  const w = withClients()
  for (const name of ['etcd2', 'etcd3']) {
    w.wipe(name)
    w.switchOff(name)
  }
  await w.restore(['--from-survivor', '--without', 'etcd2,etcd3', '--yes'])
  const rows = nextLines(w.next(), 74).flatMap(line => `      ${line}`.match(/.{1,80}/g)!)
  const screen = rows.slice(-23).join('')
  assert.match(
    screen,
    /etcd2, etcd3 must stay off.*After the steps.*13-client-access.ts --limit etcd1.*Restart Patroni now/,
  )
  assert.match(screen, ORDER)
  assert.doesNotMatch(screen, /Restart Patroni now.*runbooks\//)
})

test('after a restore on new machines, Patroni gets the new addresses before its restart', async () => {
  const NEW_ADDRESSES = /first write them under etcd3.hosts.*systemctl restart patroni/
  assert.match(await eventsOf(withClients(), [...RESTORE, '--set-up']), NEW_ADDRESSES)
  assert.doesNotMatch(await eventsOf(withClients()), NEW_ADDRESSES)
})
