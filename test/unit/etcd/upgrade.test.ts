import assert from 'node:assert/strict'
import { test } from 'node:test'
import { etcdPrograms } from '../../../lib/etcd/binaries.ts'
import { programAndSettings } from '../../../lib/etcd/member-files.ts'
import { allowOlder, goingOn, isNextDoor, isReadable } from '../../../lib/etcd/upgrade.ts'
import type { LiveCluster } from '../../../lib/hosts/host.ts'
import { running } from '../../../lib/hosts/system.ts'
import { configFile, UNIT } from '../../../lib/inventory/paths.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { contextOf, ensure } from '../../../lib/run/runbook.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import { Killed, world } from '../world.ts'
import { asked, serving } from './asked.ts'
import { cluster } from './fixture.ts'

const runs = (versions: string[]) =>
  versions.map((version, at) => {
    const page = serving(at + 1, versions.length).outputs!.member_status!
    return serving(at + 1, versions.length, {
      outputs: { member_status: page.replace('3.5.33', version) },
    })
  })

const ways: [versions: string, wanted: string, back: boolean, refusal?: RegExp, next?: RegExp][] = [
  ['3.5.33 3.5.33 3.5.33', '3.6.17', false],
  ['3.5.33 3.6.17 3.5.33', '3.6.17', false],
  ['3.6.17 3.6.17 3.6.17', '3.6.17', false],
  [
    '3.4.23 3.4.23 3.4.23',
    '3.7.4',
    false,
    /leads over 3\.5\.33 and 3\.6\.17/,
    /^set etcd.version to 3\.5\.33/,
  ],
  ['3.5.25 3.5.33 3.5.33', '3.6.17', false, /can't be sure to read what 3\.5\.25/],
  [
    '3.5.16 3.5.16 3.5.16',
    '3.6.17',
    false,
    /can't be sure to read what 3\.5\.16/,
    /3\.5\.33, then zx runbooks\/all\.ts/,
  ],
  ['3.6.17 3.6.17 3.6.17', '3.5.33', false, /which is older/, /10-upgrade\.ts --back/],
  ['3.6.17 3.6.17 3.6.17', '3.5.33', true],
  ['3.5.33 3.6.17 3.5.33', '3.5.33', true],
  ['3.5.33 3.5.33 3.5.33', '3.5.33', true],
  ['3.5.33 3.6.17 3.5.33', '3.4.45', true, /still run etcd 3\.5\.33/],
  [
    '3.5.33 3.5.33 3.5.33',
    '3.4.45',
    true,
    /no way from etcd 3\.5\.33 back/,
    /a snapshot of before the upgrade/,
  ],
  ['3.7.4 3.7.4 3.7.4', '3.5.33', true, /no way from etcd 3\.7\.4 back/, /3\.6\.17 first/],
  ['3.5.33 3.5.33 3.5.33', '3.6.17', true, /which is not back/],
]
for (const [versions, wanted, back, refusal, next] of ways)
  test(`from ${versions} to ${wanted}${back ? ', back' : ''}: ${refusal ? 'refused' : 'free'}`, async () => {
    const problem = await asked(cluster({ version: wanted }), runs(versions.split(' ')), live =>
      isNextDoor(back)(live),
    )
    const [first] = [problem ?? []].flat()
    if (!refusal) assert.equal(first, undefined)
    else assert.match(first?.message ?? '', refusal)
    if (next) assert.match(first?.details.next ?? '', next)
  })

test('the cluster is told once to write what the older version reads, and waited for until all members do', async () => {
  const due = (...said: string[]) =>
    asked(
      cluster({ version: '3.6.17' }),
      runs(['3.7.4', '3.7.4', '3.7.4']).map(({ outputs, ...rest }, at) => ({
        ...rest,
        outputs: { 'endpoint status': said[at]!, ...outputs },
      })),
      live =>
        allowOlder(live).flatMap(({ on, commands }) =>
          on.map(host => `${host.name} ${commands(host).map(({ call }) => call.slice(-2).join(' '))}`),
        ),
    )
  const [before, told, done] = ['{}', '"enabled":true', '"enabled":true "storageVersion":"3.6.0"']
  assert.deepEqual(await due(before, before, before), ['etcd1 validate 3.6,enable 3.6', 'etcd2 ', 'etcd3 '])
  assert.deepEqual(await due(done, told, done), ['etcd2 '])
  assert.deepEqual(await due(done, done, done), [])
})

test('a member that is down when all others have the new version is not passed over in silence', async () => {
  const found = await asked(cluster({ version: '3.6.17' }), [{}, ...runs(['3.6.17', '3.6.17'])], live =>
    goingOn(live).map(one => 'message' in one && one.message),
  )
  assert.deepEqual(found, ['etcd1 did not take part, being down'])
})

test('the last member that has joined never gets the old version back, which could not start any more', async () => {
  const gates = (...versions: string[]) =>
    asked(cluster({ version: '3.6.17' }), runs(versions), live =>
      steps()(live).flatMap(({ title, plan }) =>
        title.startsWith('Upgrade ')
          ? plan().map(({ gate }) => [title, gate?.unavailable !== undefined])
          : [],
      ),
    )
  assert.deepEqual(await gates('3.6.17', '3.5.33', '3.5.33'), [
    ['Upgrade followers', true],
    ['Upgrade the last member (simple rollback ends here)', false],
  ])
})

test('what 3.6 can’t read is found before it is tried', async () => {
  const said = async (config: string, crl = '') => {
    const [first] = runs(['3.5.33'])
    const texts = { [configFile]: `# Managed by etcd-runbooks\n${config}`, '/crl': crl }
    const found = await asked(cluster({ version: '3.6.17' }), [{ ...first, texts }], ({ members }) =>
      isReadable(members[0]!),
    )
    return [found ?? []].flat().map(({ message }) => message)[0]
  }
  const list = 'peer-crl-file: /crl'
  assert.equal(await said('name: etcd1'), undefined)
  assert.match((await said('enable-v2: true')) ?? '', /serves the old v2 keys/)
  assert.match((await said(list, '-----BEGIN X509 CRL-----')) ?? '', /can't read the revocation list \/crl/)
  assert.equal(await said(list, '\u0030'), undefined)
})

test('passwords that would be lost for good between 3.4 and 3.5 are warned of, where there are users', async () => {
  const said = (version: string, authRevision: number) => {
    const found = runs(['3.4.45', '3.4.45', version])
    for (const { outputs } of found) outputs!.member_status += `\nauthRevision ${authRevision}`
    return asked(cluster({ version: '3.5.33' }), found, live => goingOn(live).length)
  }
  assert.deepEqual([await said('3.5.33', 1), await said('3.5.33', 4)], [1, 2])
})

/** Three members on 3.5 that have not summed up their logs since they were started. */
const old = async () => {
  const backup = { at: new Date().toISOString(), restored: true }
  let saved = false
  const w = world(cluster(), {
    functions: {
      run_backup: () => {
        saved = true
      },
    },
    output: (m, script) => {
      if (script.includes('*.json')) return saved ? JSON.stringify({ ...MANIFEST, ...backup }) : ''
      if (script.startsWith('find ')) return m.loaded?.includes('snapshot-count: 1\n') ? '1.snap' : ''
    },
  })
  await w.go(({ members }) => [
    ensure('Start', members, host => [
      ...etcdPrograms(host),
      ...programAndSettings(host, 'plain'),
      running(UNIT),
    ]),
  ])
  w.log.length = 0
  return w
}
const MANIFEST = {
  format: 1,
  file: 'demo-20260101T000000Z.db',
  cluster: 'demo',
  clusterId: '7',
  member: 'etcd2',
  memberId: '2',
  leaderId: '1',
  version: '3.5.33',
  revision: 7,
  totalKeys: 1,
  hash: 'a',
  size: 1,
  sha256: 'a'.repeat(64),
}

const next = cluster({ version: '3.6.17' })
const steps =
  (...words: string[]) =>
  (live: LiveCluster) => [
    ensure('Install', live.members, etcdPrograms),
    ...upgrade.steps(contextOf(live, parseOptions(words, upgrade))),
  ]
const versions = (w: Awaited<ReturnType<typeof old>>) =>
  [...w.machines.values()].map(({ version }) => version).join(' ')

test('members go one at a time, after a snapshot and a first round on the old version, also when killed anywhere', async () => {
  const whole = await old()
  await whole.go(steps(), next)
  const restarts = whole.log
    .filter(line => /run_backup|restart_unit/.test(line))
    .map(line => line.slice(0, 18))
  assert.deepEqual(restarts, [
    'etcd2: run_backup ',
    ...['etcd2: restart_uni', 'etcd3: restart_uni', 'etcd1: restart_uni'],
    // etcd2 leads by now.
    ...['etcd1: restart_uni', 'etcd3: restart_uni', 'etcd2: restart_uni'],
  ])
  assert.equal(versions(whole), '3.6.17 3.6.17 3.6.17')
  assert.equal(whole.counts.leastUp, 2)
  for (let at = 0; at < whole.log.length; at += 3) {
    const w = await old()
    w.killAfter(at)
    await assert.rejects(w.go(steps(), next), Killed)
    w.killAfter(Number.POSITIVE_INFINITY)
    await w.go(steps(), next)
    assert.equal(versions(w), '3.6.17 3.6.17 3.6.17', `killed after ${at} commands`)
    assert.equal(await w.go(steps(), next), 0)
  }
})

test('a canary goes alone, and either way leads on from there', async () => {
  const w = await old()
  await w.go(steps('--canary'), next)
  assert.equal(versions(w), '3.6.17 3.5.33 3.5.33')
  assert.equal(await w.go(steps('--canary'), next), 0)
  assert.match(JSON.stringify(w.events), /etcd1 runs etcd 3\.6\.17, etcd2 and etcd3 run etcd 3\.5\.33/)
  await w.go(steps('--back'))
  assert.equal(versions(w), '3.5.33 3.5.33 3.5.33')
  await w.go(steps(), next)
  assert.equal(versions(w), '3.6.17 3.6.17 3.6.17')
})

test('each upgrade run takes a new snapshot on the old version, and the last question warns about rollback', async () => {
  const w = await old()
  await w.go(steps('--canary'), next)
  assert.doesNotMatch(w.asked.join(), /rollback/)
  w.log.length = 0
  await w.go(steps(), next)
  assert.deepEqual(
    w.log.filter(line => line.includes('run_backup')),
    ['etcd3: run_backup etcd-backup.service /var/backups/etcd/demo/.manual'],
  )
  assert.match(w.asked.at(-1)!, /^Simple rollback ends with this last member/)
})
