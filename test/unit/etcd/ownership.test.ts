import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { isAsListed, isWhole, otherLook, ownData, readOther } from '../../../lib/etcd/ownership.ts'
import { notReady } from '../../../lib/etcd/start.ts'
import { lastWayBack, otherMinor } from '../../../lib/etcd/versions.ts'
import { dataDirectory, restoreMark } from '../../../lib/inventory/paths.ts'
import type { Problem } from '../../../lib/show/problem.ts'
import { type Answers, asked, listOf, serving, withData } from './asked.ts'
import { clusterOf } from './fixture.ts'

const three = clusterOf(3)
const UNITS = '/etc/systemd/system'

/** What the look finds on a machine with these files and no others. */
const foundWith = (files: Record<string, string>): ReturnType<typeof readOther> => {
  const root = mkdtempSync(`${tmpdir()}/other-`)
  const moved = (text: string) => text.replace(/(?<![\w/])\/(?=etc|lib|var|srv)/g, `${root}/`)
  try {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(root + path), { recursive: true })
      writeFileSync(root + path, moved(text))
    }
    const said = execFileSync('dash', ['-c', moved(otherLook(three))], { encoding: 'utf8' })
    return readOther(said.replaceAll(root, '').split('\n'))
  } finally {
    rmSync(root, { recursive: true })
  }
}
const DATA = { '/srv/data/member/snap/db': '' }

test('data of another etcd is found wherever a unit, also one that was replaced, names it', () => {
  const named: Record<string, string>[] = [
    { [`${UNITS}/etcd.service`]: 'ExecStart=/usr/bin/etcd --name a \\\n  --data-dir /srv/data --debug' },
    { [`${UNITS}/etcd.service.before`]: 'ExecStart=/usr/bin/etcd "--data-dir=/srv/data"' },
    { [`${UNITS}/etcd.service.d/ours.conf`]: '[Service]\nEnvironment="ETCD_DATA_DIR=/srv/data"' },
    {
      '/lib/systemd/system/etcd.service': 'EnvironmentFile=-/etc/etcd.env',
      '/etc/etcd.env': 'ETCD_DATA_DIR="/srv/data"',
    },
    {
      [`${UNITS}/etcd.service`]: 'ExecStart=etcd --config-file=/etc/e.yml',
      '/etc/e.yml.before': "data-dir: '/srv/data'",
    },
    { [`${UNITS}/etcd-events.service`]: 'WorkingDirectory=/srv/data' },
  ]
  for (const files of named)
    assert.deepEqual(foundWith({ ...DATA, ...files })?.directories, ['/srv/data'], JSON.stringify(files))
  assert.equal(foundWith(DATA), undefined)
})

test('it is found in the usual places without any unit, but not where it was put aside', () => {
  const at = (path: string) => foundWith({ [`/var/lib/etcd${path}/snap/db`]: '' })?.directories
  assert.deepEqual(at('/member'), ['/var/lib/etcd'])
  assert.deepEqual(at('/default/member'), ['/var/lib/etcd/default'])
  assert.deepEqual(at('/default.etcd/member'), ['/var/lib/etcd/default.etcd'])
  for (const aside of [
    '/member.old',
    '/etcd1.etcd.before-20261121T100000Z/member',
    '/etcd1.etcd.restore/data/member',
  ])
    assert.equal(at(aside), undefined)
})

test('its files tell whose it is, and how etcdctl gets in', () => {
  const member = (id: number) =>
    `{"id":${id},"peerURLs":["https://10.0.0.${id}:2380"],"name":"node${id}","clientURLs":["https://10.0.0.${id}:2379"]}`
  const found = foundWith({
    '/srv/data/member/snap/db': `\0${member(12)}\0\0clusterVersion3.5.0\0${member(11)}`,
    [`${UNITS}/etcd.service`]:
      'ExecStart=etcd --data-dir /srv/data --peer-cert-file=/p --cert-file=/c --key-file /k --peer-key-file /p --trusted-ca-file=/a',
  })
  assert.deepEqual(found?.names, ['node11', 'node12'])
  assert.equal(found?.version, '3.5')
  assert.deepEqual(found?.tls, ['--cacert=/a', '--cert=/c', '--key=/k'])
})

/** A host where the look for another etcd's data finds this. */
const theirs = (state: string, ...lines: string[]): Answers => ({
  unit: { ActiveState: state, LoadState: 'loaded' },
  outputs: {
    'readlink -f': [
      'other /var/lib/etcd',
      '{"id":1,"peerURLs":[],"name":"node1","clientURLs":["http://10.0.0.13:2379"]}',
      '{"id":2,"peerURLs":[],"name":"node1","clientURLs":["http://10.0.0.11:2379"]}',
      ...lines,
    ].join('\n'),
  },
})
const own = (at: number, rest: Answers = {}): Answers => ({
  files: withData(three, at),
  unit: { ActiveState: 'active' },
  texts: {
    '/etc/etcd/etcd.yaml': `name: etcd${at + 1}\ndata-dir: ${dataDirectory(three, three.members[at]!)}\n`,
  },
  ...rest,
})
const told = (...answers: Answers[]) => asked(three, answers, ({ members }) => ownData(members))
const refusal = async (...answers: Answers[]): Promise<Problem> => {
  const problem = await told(...answers)
  assert.ok(problem)
  return problem
}
/** That these stand in a text, in this order. */
const inOrder = (text = '', ...parts: string[]) => {
  const places = parts.map(part => text.indexOf(part))
  assert.ok(!places.includes(-1), `${text}\nlacks one of ${parts.join(' | ')}`)
  assert.deepEqual(
    places,
    places.toSorted((a, b) => a - b),
  )
}

test('no new cluster begins beside it, and what saves it is told before what stops it', async () => {
  const error = await refusal(theirs('active'), theirs('active'), {})
  assert.equal(error.exit, 5)
  assert.equal(error.message, 'etcd1, etcd2: /var/lib/etcd holds the data of another etcd')
  inOrder(
    error.details.next,
    'zx runbooks/17-adopt.ts --from 10.0.0.11\n',
    '--endpoints=http://10.0.0.11:2379 snapshot save /root/old-etcd.db',
    'systemctl disable --now etcd.service && mv /var/lib/etcd/member /var/lib/etcd/member.old   # on etcd1, etcd2\n',
    'zx runbooks/all.ts --adopt',
    '09-restore.ts --snapshot old-etcd.db --foreign',
  )
  inOrder((await refusal(theirs('inactive'))).details.next, 'systemctl start etcd.service', 'snapshot save')
  const hidden = await refusal({ unit: { ActiveState: 'active' } })
  assert.match(hidden.message, /runs an etcd whose data is somewhere else$/)
})

test('where a cluster of ours lives already, nothing is advised that would take its keys', async () => {
  const { next } = (await refusal(own(0), own(1), theirs('inactive'))).details
  assert.match(next ?? '', /snapshot save.*then run this again$/s)
})

test('a member whose place in the inventory has changed is not begun anew in the new one', async () => {
  const config = '# Managed by etcd-runbooks\nname: etcd1\ndata-dir: /var/lib/etcd\n'
  const error = await refusal({ ...theirs('active'), texts: { '/etc/etcd/etcd.yaml': config } })
  assert.match(error.details.next ?? '', /^correct etcd\.dataBase/)
})

test('own data, no data, and data of a cluster that has not formed are fine', async () => {
  assert.equal(await told(own(0), own(1), {}), undefined)
  const mark = `${dataDirectory(three, three.members[0]!)}.bootstrapping`
  assert.equal(await told(own(0, { texts: { [mark]: '' } })), undefined)
})

test('data without a configuration of ours, or of another name or place, is foreign', async () => {
  const settings = '/etc/etcd/etcd.yaml'
  for (const [config, because] of [
    [undefined, /no configuration of ours belongs to it/],
    ['name: [', /no configuration of ours belongs to it/],
    ['name: other\ndata-dir: /x', /says name other, data-dir \/x/],
    ['name: etcd1\ndata-dir: /elsewhere', /data-dir \/elsewhere/],
  ] as const) {
    const error = await refusal(own(0, { texts: { [settings]: config } }))
    assert.equal(error.exit, 5)
    assert.match(error.message, /holds the data of an etcd that these runbooks did not set up/)
    assert.match(error.details.because ?? '', because)
    assert.equal(error.details.state, 'it was neither changed nor started')
  }
})

test('a restore must come to its end first, with the very command', async () => {
  const mark = restoreMark(three, three.members[1]!)
  const found = (text?: string) =>
    asked(three, [{}, { texts: { [mark]: text } }], isWhole) as Promise<Problem>
  assert.equal(await found(), undefined)
  const { exit, message, details } = await found('{"format":1,"again":"09-restore.ts --without etcd3"}\n')
  assert.deepEqual(
    { exit, message, details },
    {
      exit: 5,
      message: '09-restore has not come to its end on etcd2',
      details: {
        because:
          'a member between its old data and the restored must not be started or changed by anything else',
        state: 'nothing was changed',
        next: 'zx runbooks/09-restore.ts --without etcd3   # goes on where it ended',
      },
    },
  )
  assert.match((await found('{"aga')).message, /^09-restore has not come to its end on etcd2/)
})

/** Three members that serve, whose leader lists these. */
const listing = (list: string, rest: Answers[] = []): Answers[] => [
  serving(1, 3, { list }),
  rest[0] ?? serving(2, 3),
  rest[1] ?? serving(3, 3),
]
const identity = async (answers: Answers[]) => {
  const problem = await asked(three, answers, isAsListed)
  return problem?.message
}

test('members of one cluster with the names of the inventory are right, and so is silence', async () => {
  assert.equal(await identity(listing(listOf(['etcd1', 'etcd2', 'etcd3']))), undefined)
  assert.equal(await identity([]), undefined)
  assert.equal(
    await identity(listing(listOf(['etcd1', 'etcd2', 'etcd3', '']))),
    undefined,
    'added, not started',
  )
})

test('a stranger in the cluster, a member that is in none, and two clusters are told', async () => {
  const stranger = listing(listOf(['etcd1', 'etcd2', 'etcd3', 'etcd9']))
  assert.match((await identity(stranger)) ?? '', /has a member etcd9 that the inventory does not list/)
  const missing = listing(listOf(['etcd1', 'etcd2']))
  assert.match((await identity(missing)) ?? '', /^etcd3 is not a member of the cluster/)
  const other = serving(3, 3, { list: listOf(['', '', 'etcd3'], { id: '5' }) })
  const two = listing(listOf(['etcd1', 'etcd2', 'etcd3']), [serving(2, 3), other])
  assert.equal(await identity(two), 'The members belong to different clusters')
})

test('where a stranger leads, any other member tells who belongs to the cluster', async () => {
  const led = [2, 3].map(n =>
    serving(n, 3, { outputs: { 'member list': listOf(['etcd9', 'etcd2', 'etcd3']) } }),
  )
  assert.match((await identity([{}, ...led])) ?? '', /has a member etcd9/)
})

test('another minor version than all members run is refused with the one to set; another patch is not', async () => {
  const runs = (...versions: string[]) =>
    asked(
      three,
      versions.map((version, at) => {
        const { outputs } = serving(at + 1, 3)
        const page = outputs!.member_status!.replace('3.5.33', version)
        return serving(at + 1, 3, { outputs: { member_status: page } })
      }),
      cluster => ({ problem: otherMinor(cluster), last: lastWayBack(cluster) }),
    )
  assert.equal((await runs('3.5.9', '3.5.9', '3.5.9')).problem, undefined)
  assert.equal((await runs('3.5.30', '3.6.14', '3.5.30')).problem, undefined)
  const { problem } = await runs('3.4.23', '3.4.45', '3.4.23')
  assert.equal(problem?.message, 'etcd1 runs etcd 3.4.23; 3.5.33 is another minor version')
  assert.match(problem.details.next ?? '', /10-upgrade\.ts; or set etcd.version to 3\.4\.45 /)
  const { last } = await runs('3.5.30', '3.4.45', '3.4.45')
  assert.match(last ?? '', /runs 3\.5, there is no simple rollback to 3\.4/)
})

test('what 04 builds on is missed by name, and only where etcd does not run', async () => {
  const ready: Answers = {
    texts: { [`${UNITS}/etcd.service`]: '# Managed by etcd-runbooks' },
    files: { '/opt/etcd/3.5.33/etcd': { mode: '0755' } },
    outputs: { getent: 'etcd' },
  }
  const told = async (rest: Answers) =>
    (await asked(three, [{ ...ready, ...rest }], ({ members }) => notReady(members.slice(0, 1))))?.details
  assert.equal(await told({}), undefined)
  assert.match((await told({ texts: {} }))?.next ?? '', /^zx runbooks\/02-unit\.ts first/)
  assert.match((await told({ outputs: {} }))?.because ?? '', /^it has no user etcd yet/)
  assert.match((await told({ files: {} }))?.next ?? '', /^zx runbooks\/01-install\.ts first/)
  assert.equal(await told({ texts: {}, unit: { ActiveState: 'active' } }), undefined)
})

test('members that lost the addresses they know each other by are told how to find together again', async () => {
  const asks = (before: string, there: string, isServing = false) =>
    asked(
      three,
      [1, 2, 3].map(n => ({
        ...(isServing ? serving(n, 3) : {}),
        files: withData(three, n - 1),
        texts: {
          '/etc/etcd/etcd.yaml': `# Managed by etcd-runbooks\ninitial-advertise-peer-urls: https://${before}${n}:2380\n`,
        },
        outputs: {
          ...serving(n, 3).outputs,
          ...(isServing ? {} : { member_status: '' }),
          'ip -o addr': `2: ens3 inet ${there}${n}/24`,
        },
      })),
      live => isAsListed(live),
    )
  const refusal = await asks('10.9.0.1', '10.0.0.1')
  assert.match(refusal?.message ?? '', /^etcd1, etcd2, etcd3 lost the addresses/)
  assert.match(refusal?.details.next ?? '', /^ip address add 10\.9\.0\.12\/24 dev ens3 +# on etcd2$/m)
  assert.equal(await asks('10.9.0.1', '10.9.0.1'), undefined, 'they still have them')
  assert.equal(await asks('10.9.0.1', '10.0.0.1', true), undefined, 'they serve')
  assert.equal(await asks('10.0.0.1', '10.0.0.1'), undefined, 'nothing has moved')
})
