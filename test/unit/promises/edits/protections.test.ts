import assert from 'node:assert/strict'
import { test } from 'node:test'
import { adviceLines, type Problem } from '../../../../lib/errors/problem.ts'
import { FEATURES, type Site, settingsOf } from '../../../simulation/features/features.ts'
import { operator, setUp } from '../../../simulation/features/operator.ts'
import { createWorld } from '../../../simulation/features/world.ts'
import { sampleOf } from '../../../simulation/kill.ts'
import { needs } from '../../../simulation/needs.ts'

// Each row of the table of features is switched on. Then runs get the inventory from before it.
// All rows need KILL_AT=all. Otherwise the former fault and a sample run.

const MEMBERS = { etcd1: 11, etcd2: 12, etcd3: 13 }
const NAME = ['--yes', '--confirm-cluster', 'demo']

/** `old` runs a runbook with the inventory from before the feature, and `current` with the feature. No run has a terminal. */
async function withFeature(name: string, members: Site['members'] = MEMBERS, common: Site['settings'] = {}) {
  const { settings = {}, balancers = {}, before = {} } = FEATURES[name]!
  const site = { members, balancers, settings: { ...common, ...settings } }
  const world = createWorld(settingsOf(site))
  const now = operator(world, site)
  await setUp(now)
  await world.backUp()
  world.w.closeTerminal()
  const old = operator(world, structuredClone({ members, balancers: {}, settings: common, ...before }))
  const warnings = () =>
    world.w.events.flatMap(one => (one.event === 'warning' ? one.message : [])).join('\n')
  return { world, old, current: now.once, warnings }
}

const needsOf = (name: string) => (FEATURES[name]!.settings?.['pki.from'] ? needs('openssl') : {})
/** These cases need KILL_AT=all. */
const thorough = (...features: string[]) => sampleOf(['', ...features], 100).slice(1)
const rows = Object.keys(FEATURES)

for (const name of new Set(['restic', ...sampleOf(rows, 20, 15)])) {
  const { refusal } = FEATURES[name]!
  if (!refusal) {
    test(`--yes is enough to remove ${name}, which protects nothing`, async () => {
      const { old } = await withFeature(name)
      await old.once('all', '--yes')
    })
    continue
  }
  test(`only the cluster's name ends ${name}`, needsOf(name), async () => {
    const { old, current, warnings } = await withFeature(name)
    const error: Problem = await old
      .once('all', '--yes')
      .then(assert.fail.bind(null, 'exit 0'), error => error)
    assert.equal(error.exit, 5, error.stack)
    assert.match(error.message, refusal)
    assert.equal(await current('all', '--dry-run'), 0, 'the old inventory has changed the cluster')
    // Such an inventory is refused before the first step, also with the name.
    if (!/^Not (ending|revoking)/.test(error.message)) return
    assert.match(JSON.stringify(adviceLines(error.details.next).slice(0, 2)), /current inventory.*git pull/)

    const isProtection = error.message.startsWith('Not ending')
    if (isProtection)
      await assert.rejects(old.once('all'), { exit: 5, message: refusal }, 'a job without --yes')
    assert.ok(await old.once('all', '--dry-run'))
    if (isProtection) assert.match(warnings(), /this inventory would end/)
    assert.ok(await old.once('all', ...NAME))
    assert.equal(await old.once('all'), 0)
  })
}

const NOT_ENDING = { exit: 5, message: /^Not ending/ }
type Cluster = Awaited<ReturnType<typeof withFeature>>

/** Each case does its own work with the old inventory. Afterwards, the cluster must match the current inventory. */
const EMERGENCIES: [title: string, feature: string, work: (cluster: Cluster) => Promise<unknown>][] = [
  [
    'starts stopped members with their metrics',
    'monitoring',
    async ({ world, old }) => {
      for (const m of world.w.machines.values()) m.runs = false
      await assert.rejects(old.once('04-cluster', '--yes'), NOT_ENDING)
      assert.equal(world.serving().addresses.length, 3)
    },
  ],
  [
    'starts stopped members with their limit on TLS',
    'tls-min-version',
    async ({ world, old }) => {
      for (const m of world.w.machines.values()) m.runs = false
      await assert.rejects(old.once('04-cluster', '--yes'), NOT_ENDING)
    },
  ],
  [
    'raises the quota, and keeps compaction',
    'compaction',
    async ({ world, old, current }) => {
      Object.assign(old.site.settings['etcd.config']!, { 'quota-backend-bytes': 4e9 })
      await assert.rejects(old.once('04-cluster', '--yes'), NOT_ENDING)
      for (const flags of world.flags())
        assert.deepEqual(
          [flags['quota-backend-bytes'], flags['auto-compaction-retention']],
          ['4000000000', '1h'],
        )
      await current('04-cluster', '--yes')
    },
  ],
  [
    'replaces the certificates, and keeps the names of the load balancers',
    'load balancers',
    ({ old }) => assert.rejects(old.once('12-rotate-certificates', '--yes'), NOT_ENDING),
  ],
  [
    'takes a backup now, and keeps backup.copy',
    'backup.copy',
    async ({ old, warnings }) => {
      await old.once('08-backup', '--now')
      assert.match(warnings(), /backup settings on etcd1, etcd2, etcd3 stay/)
    },
  ],
  ...['restic', 'nftables', 'monitoring'].flatMap((feature): typeof EMERGENCIES => [
    [
      `restores with ${feature}`,
      feature,
      ({ old }) => old.once('09-restore', '--snapshot', 'latest', ...NAME),
    ],
    [
      `replaces a member with ${feature}`,
      feature,
      ({ old }) => old.once('11-members', '--replace', 'etcd3', ...NAME),
    ],
  ]),
]

for (const [title, feature, work] of sampleOf(EMERGENCIES, 20, 1))
  test(`an old inventory ${title}`, async () => {
    const cluster = await withFeature(feature)
    await work(cluster)
    assert.equal(await cluster.current('all', '--dry-run'), 0)
  })

for (const feature of thorough('virtual IP'))
  test(`an old inventory renews the certificates with the ${feature}, in a nightly job`, async () => {
    const { world, old, current } = await withFeature(feature, MEMBERS, { 'pki.leafDays': 365 })
    world.skipDays(300)
    await assert.rejects(old.once('05-pki'), NOT_ENDING)
    assert.equal(world.w.log.filter(line => /put_pair \S+server/.test(line)).length, 6)
    assert.equal(await current('all', '--dry-run'), 0)
  })

for (const feature of thorough('restic', 'backup.keepDaily'))
  test(`the name that confirms a new machine does not end ${feature}`, async () => {
    const { world, old } = await withFeature(feature)
    world.switchOff('10.0.0.13')
    old.give('etcd3', 14)
    await assert.rejects(old.once('11-members', ...NAME), NOT_ENDING)
    assert.deepEqual(world.serving().addresses, ['10.0.0.11', '10.0.0.12', '10.0.0.14'])
  })

for (const feature of thorough('nftables'))
  test(`${feature} ends with the name if its rules would block a new machine`, async () => {
    const { world, old, warnings } = await withFeature(feature)
    world.switchOff('10.0.0.13')
    old.give('etcd3', 14)
    await old.once('11-members', ...NAME)
    assert.match(warnings(), /would end the firewall/)
    assert.equal(world.serving().addresses.length, 3)
  })

for (const feature of thorough('peerAddress'))
  test(`a restore names the end of ${feature}`, async () => {
    const { old, warnings } = await withFeature(feature)
    await old.once('09-restore', '--snapshot', 'latest', ...NAME)
    assert.match(warnings(), /would end the separate network of the peers/)
  })

test('a terminal is asked for the name once, and 08-backup alone asks too', async () => {
  const site = { members: { etcd1: 11 }, balancers: {}, settings: FEATURES['backup.copy']!.settings! }
  const world = createWorld(settingsOf(site))
  await setUp(operator(world, site))
  await world.run(settingsOf({ ...site, settings: {} }), '08-backup')
  assert.deepEqual(world.w.askedByName, ['This run ends the copies of the backups (backup.copy).'])
})
