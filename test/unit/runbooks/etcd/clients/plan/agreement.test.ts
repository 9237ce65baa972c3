import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import type { Event } from '../../../../../../lib/output/events.ts'
import type { Settings } from '../../../../../simulation/features/world.ts'
import { isInShard, sampleOf } from '../../../../../simulation/kill.ts'
import {
  crashUnit,
  failCheck,
  failUnit,
  neverStartUnit,
  stopUnit,
  UNITS,
} from '../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, type NodeName, SETTINGS, type Site, siteAt } from '../nodes/fixture.ts'
import { lockedOut } from '../nodes/logins.ts'

// Each seed draws the clients, the state of each node, and the options. KILL_AT=all runs all seeds.

type State = { cause: (s: Site, node: NodeName) => unknown; mayWork?: true; isHealthy?: true }
const OF_ALL: Record<string, State> = {
  works: { cause: () => {}, mayWork: true, isHealthy: true },
  'has a full disk': { cause: (s, node) => Object.assign(s.on(node), { isFull: true }), mayWork: true },
  // The client keeps running, as if only the login had failed.
  'refuses the login': { cause: (s, node) => s.w.switchOff(`${ADDRESSES[node]}:22`), mayWork: true },
}
const OF_SERVICE: Record<string, State> = {
  'is stopped': { cause: (s, node) => stopUnit(s.on(node)), isHealthy: true },
  'is stopped, and shows failed': {
    cause: (s, node) => stopUnit(s.on(node), UNITS.billing, { asFailed: true }),
    isHealthy: true,
  },
  'has never started': { cause: (s, node) => neverStartUnit(s.on(node)), isHealthy: true },
  'has failed': { cause: (s, node) => failUnit(s.on(node)) },
  'keeps crashing': { cause: (s, node) => crashUnit(s.on(node)) },
  'fails its check': { cause: (s, node) => failCheck(s.on(node)) },
  'is stopped, with a full disk': {
    cause: (s, node) => [stopUnit(s.on(node)), Object.assign(s.on(node), { isFull: true })],
  },
}
const OF_PATRONI: Record<string, State> = {
  'has an unknown layout': {
    cause: (s, node) =>
      Object.assign(s.on(node).programs![UNITS.patroni]!, { more: ['variable PATRONI_ETCD3_PASSWORD'] }),
    mayWork: true,
  },
}
const NODES = { billing: ['app1', 'app2'], pg: ['pg1', 'pg2'] } as const

const draw = (seed: number) => {
  let draws = 0
  const pick = <One>(...all: One[]): One =>
    all[createHash('sha256').update(`${seed} ${draws++}`).digest().readUInt32BE() % all.length]!
  const hasPassword = pick(true, false)
  const stateOf = (own: Record<string, State>) =>
    pick(['works', OF_ALL['works']!] as const, pick(...Object.entries(OF_ALL)), pick(...Object.entries(own)))
  const states = [
    ...NODES.billing.map(node => [node, ...stateOf(OF_SERVICE)] as const),
    ...NODES.pg.map(node => [node, ...stateOf(OF_PATRONI)] as const),
  ]
  const wishes = (['billing', 'pg'] as const).map(client => {
    const others = client === 'pg' || hasPassword ? ['new-password'] : []
    return { client, wish: pick('nothing', 'revoke', 'leave', ...others) }
  })
  const named = (option: string) => wishes.flatMap(({ client, wish }) => (wish === option ? client : []))
  const words = [
    ...['revoke', 'new-password'].map(option => named(option).length && `--${option} ${named(option)}`),
    pick('', '', '--now'),
    pick('', '', '--yes', '--confirm-cluster demo'),
  ]
  const before: Settings = {
    'access.billing': { ...Object(SETTINGS['access.billing']), httpGateway: hasPassword },
  }
  const after: Settings = { ...before }
  for (const client of named('leave'))
    after[`access.${client}`] = {
      ...Object({ ...SETTINGS, ...before }[`access.${client}`]),
      nodes: [ADDRESSES[NODES[client][0]]],
    }
  const command = [ACCESS, ...words].filter(Boolean).join(' ')
  const title = [
    ...states.flatMap(([node, state]) => (state === 'works' ? [] : `${node} ${state}`)),
    ...named('leave').map(client => `${NODES[client][1]} leaves`),
    hasPassword ? 'billing has a password' : [],
    command,
  ]
  return { states, hasPassword, before, after, command, title: title.flat().join('; ') }
}

const namesIn = (text: string) =>
  (Object.keys(ADDRESSES) as NodeName[]).filter(node => text.includes(ADDRESSES[node]))

/** The nodes that get files, and the changes that end credentials. */
const workIn = (events: Event[]) => {
  const notes = events.flatMap(event =>
    event.event === 'step-end' || (event.event === 'mutation' && event.phase === 'begin')
      ? (event.changes ?? [])
      : [],
  )
  const ends = notes.filter(({ what, how }) => /revoked\.crl/.test(what) || /old password/.test(how))
  return {
    delivered: namesIn(notes.map(({ host }) => host).join()),
    ended: [...new Set(ends.map(({ what }) => what))].sort(),
  }
}

const outcomeOf = async (s: Site, command: string, edit: Settings) => {
  s.w.events.length = s.w.asked.length = s.w.askedByName.length = 0
  const error = await s.run(command, edit).then(
    () => undefined,
    error => (error.exit ? error : Promise.reject(error)),
  )
  const remarks = s.w.events.flatMap(one =>
    one.event === 'warning' || one.event === 'note' ? one.message : [],
  )
  return { error, remarks, work: workIn(s.w.events) }
}

for (const seed of sampleOf([...Array(400).keys()], 40).filter((_, at) => isInShard(at))) {
  const { states, hasPassword, before, after, command, title } = draw(seed)
  test(
    `status, the dry run, the question and the run agree (seed ${seed}): ${title}`,
    slowTest(),
    async () => {
      const s = await siteAt()
      if (hasPassword) await s.run(ACCESS, before)
      for (const [node, , { cause }] of states) cause(s, node)
      const working = states.flatMap(([node, , { mayWork }]) => (mayWork ? node : []))

      const status = await outcomeOf(s, 'status', before)
      assert.equal(
        !status.error,
        states.every(([, , { isHealthy }]) => isHealthy),
        'status',
      )

      const dryRun = await outcomeOf(s, `${command} --dry-run`, after)
      const everLockedOut = new Set<NodeName>()
      s.w.onRequest(() => lockedOut(s).map(node => everLockedOut.add(node)))
      const real = await outcomeOf(s, command, after)
      const refused = lockedOut(s).filter(node => working.includes(node))

      const foreseen = namesIn(dryRun.remarks.filter(text => /will lock out|permanently/.test(text)).join())
      const leaving = namesIn(
        dryRun.remarks
          .join()
          .match(/the password that .*? has/g)
          ?.join() ?? '',
      )
      const lockouts = namesIn(dryRun.remarks.filter(text => /will lock out/.test(text)).join())
      assert.deepEqual(real.work, dryRun.work, 'the work of the dry run')
      assert.deepEqual(
        refused.filter(node => !foreseen.includes(node)),
        [],
        'lockouts that the dry run has not shown',
      )
      assert.deepEqual(
        lockouts.filter(node => working.includes(node) && !refused.includes(node)),
        [],
        'lockouts that only the dry run has',
      )
      assert.doesNotMatch(dryRun.remarks.join(), /would be refused/)
      if (dryRun.error && !refused.length)
        assert.equal(real.error?.exit, dryRun.error.exit, dryRun.error.message)

      // An option that answers a question leaves only the warnings.
      const isAnswered = /--yes|--confirm/.test(command)
      const named = namesIn([s.w.asked, s.w.askedByName, isAnswered ? real.remarks : []].join())
      assert.deepEqual(
        [...everLockedOut, ...refused].filter(node => working.includes(node) && !named.includes(node)),
        [],
        'lockouts that no question has named',
      )
      const firstLine = namesIn(real.error?.message.split('\n')[0].match(/.* locked out/)?.[0] ?? '')
      assert.deepEqual(
        firstLine.filter(node => working.includes(node)),
        refused.filter(node => !leaving.includes(node)),
        `the first line of: ${real.error?.message}`,
      )
    },
  )
}
