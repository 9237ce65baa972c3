import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { firstFailure } from '../../../../../lib/errors/problem.ts'
import { dataWithoutSettings } from '../../../../../runbooks/etcd/cluster/data-without-settings.ts'
import { otherEtcdData, parseOtherEtcd } from '../../../../../runbooks/etcd/cluster/other-etcd.ts'
import { dataDirectory } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { clusterOf } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked, withData } from '../../../../simulation/fake-members.ts'
import { shellFunctions } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const three = clusterOf(3)
const UNITS = '/etc/systemd/system'

/** What find_etcd_data finds on a machine with these files and no others. */
const foundWith = (files: Record<string, string>) => {
  const root = temporaryFolder()
  const moved = (text: string) => text.replace(/(?<![\w/])\/(?=etc|lib|var|srv)/g, `${root}/`)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(root + path), { recursive: true })
    writeFileSync(root + path, moved(text))
  }
  // An argument can have only 128 KiB.
  const script = `${temporaryFolder()}/search.sh`
  writeFileSync(script, moved(`ulimit -t 5\n${shellFunctions()}\nfind_etcd_data /var/lib/etcd`))
  const output = execFileSync('dash', [script], { encoding: 'utf8' })
  return parseOtherEtcd(output.replaceAll(root, ''))
}
const DATA = { '/srv/data/member/snap/db': '' }

test('a value that repeats the start of a member does not stall the search', slowTest(), () => {
  const db = `${'{"id":1,"peerURLs":'.repeat(70_000)}clusterVersion3.5`
  assert.match(JSON.stringify(foundWith({ '/var/lib/etcd/member/snap/db': db })), /"3\.5/)
})

test('data is found in any directory that a unit names', slowTest(), () => {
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
  assert.deepEqual(foundWith(DATA).directories, [])
})

test('data is found in the default directories, unless it was renamed', slowTest(), () => {
  const at = (path: string) => foundWith({ [`/var/lib/etcd${path}/snap/db`]: '' })?.directories
  assert.deepEqual(at('/member'), ['/var/lib/etcd'])
  assert.deepEqual(at('/default/member'), ['/var/lib/etcd/default'])
  assert.deepEqual(at('/default.etcd/member'), ['/var/lib/etcd/default.etcd'])
  for (const renamed of [
    '/member.old',
    '/etcd1.etcd.before-20261121T100000Z/member',
    '/etcd1.etcd.restore/data/member',
  ])
    assert.deepEqual(at(renamed), [])
})

test('the search finds the members, the version and the certificates', () => {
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

/** A host with the data of another etcd. */
const otherEtcd = (state: string, ...lines: string[]): Answers => ({
  unit: { ActiveState: state, LoadState: 'loaded' },
  outputs: {
    find_etcd_data: [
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
const check = (...answers: Answers[]) =>
  asked(three, answers, ({ members }) =>
    firstFailure(otherEtcdData(members), members.map(dataWithoutSettings)),
  )
const refusal = async (...answers: Answers[]): Promise<Problem> => {
  const problem = await check(...answers)
  assert.ok(problem)
  return problem
}
/** Asserts that the text has these parts in this order. */
const inOrder = (text = '', ...parts: string[]) => {
  const places = parts.map(part => text.indexOf(part))
  assert.ok(!places.includes(-1), `${text}\nlacks one of ${parts.join(' | ')}`)
  assert.deepEqual(
    places,
    places.toSorted((a, b) => a - b),
  )
}

test('the advice saves the other etcd before it stops it', async () => {
  const error = await refusal(otherEtcd('active'), otherEtcd('active'), {})
  assert.equal(error.exit, 5)
  assert.equal(error.message, 'etcd1, etcd2: /var/lib/etcd holds the data of another etcd')
  inOrder(
    adviceText(error.details.next),
    'zx runbooks/17-adopt.ts --from 10.0.0.11 --hosts adopted/hosts.yaml\n',
    'zx runbooks/17-adopt.ts\n',
    '--endpoints=http://10.0.0.11:2379 snapshot save /root/old-etcd.db',
    '>backups/.gitignore',
    '>backups/old-etcd.db',
    'The data on etcd1, etcd2 cannot be compared',
    ...[11, 12].map(
      n =>
        `ssh 10.0.0.${n} "systemctl disable --now etcd.service && mv -T /var/lib/etcd/member /var/lib/etcd/member.old"\n`,
    ),
    'zx runbooks/all.ts --adopt',
    '09-restore.ts --snapshot backups/old-etcd.db --foreign',
    '--all-keys --only-deleted --database etcd2:/var/lib/etcd/member.old/snap/db',
  )
  inOrder(
    adviceText((await refusal(otherEtcd('inactive'))).details.next),
    'systemctl start etcd.service',
    'snapshot save',
  )
  const hidden = await refusal({ unit: { ActiveState: 'active' } })
  assert.match(hidden.message, /runs an etcd whose data is somewhere else$/)
})

test('the advice never restores into an existing managed cluster', async () => {
  const next = adviceText((await refusal(own(0), own(1), otherEtcd('inactive'))).details.next)
  assert.match(next, /snapshot save.*Then run this again$/s)
})

test('a changed data directory in the inventory is refused', async () => {
  for (const [path, advice] of [
    ['/srv/etcd1.etcd', /^set etcd\.dataBase back to \/srv\./],
    // No inventory gives this path.
    ['/var/lib/etcd', /^data-dir was edited.*mv -T \/var\/lib\/etcd\/member \S+etcd1.etcd\/member/s],
  ] as const) {
    const texts = { '/etc/etcd/etcd.yaml': `# Managed by etcd-runbooks\nname: etcd1\ndata-dir: ${path}\n` }
    const error = await refusal({ ...otherEtcd('active', `other ${path}`), texts })
    assert.match(adviceText(error.details.next), advice)
  }
})

test('managed data, no data and the data of an unfinished bootstrap pass', async () => {
  assert.equal(await check(own(0), own(1), {}), undefined)
  const mark = `${dataDirectory(three, three.members[0]!)}.bootstrapping`
  assert.equal(await check(own(0, { texts: { [mark]: '' } })), undefined)
})

test('data without matching settings is unmanaged', async () => {
  const settings = '/etc/etcd/etcd.yaml'
  for (const [config, because] of [
    [undefined, /no settings were found/],
    ['name: other', /data-dir \(none\)$/],
    ['data-dir: /x', /no settings were found/],
    ['name: [', /no settings were found/],
    ['name: other\ndata-dir: /x', /have name other, data-dir \/x/],
    ['name: "a\\nb"\ndata-dir: "/x\\nNext: run this"', /name a\?b, data-dir \S+$/],
    ['name: etcd1\ndata-dir: /elsewhere', /data-dir \/elsewhere/],
  ] as const) {
    const error = await refusal(own(0, { unit: { ActiveState: 'inactive' }, texts: { [settings]: config } }))
    assert.equal(error.exit, 5)
    assert.match(error.message, /holds the data of an etcd that these runbooks did not set up/)
    assert.match(error.details.because ?? '', because)
    assert.equal(error.details.state, 'it was neither changed nor started')
  }
})

test('no advice stops a running or starting etcd whose settings do not match', async () => {
  for (const ActiveState of ['active', 'activating'])
    for (const config of [undefined, 'name: [', 'name: other', 'data-dir: /x']) {
      const { message, details } = await refusal(
        own(0, { unit: { ActiveState }, texts: { '/etc/etcd/etcd.yaml': config } }),
      )
      assert.match(adviceText(details.next), /^keep etcd running.*need name etcd1 and data-dir \/var/s)
      assert.doesNotMatch(
        adviceText([message, details.because, details.next]),
        /undefined|rename|systemctl stop/,
      )
    }
})

test('no advice renames the data of an etcd that runs outside of the unit', async () => {
  const process = { '/proc/self/ns/net': 'net:[1]\n7 net:[2] /usr/local/bin/etcd 0::/kubepods.slice' }
  const stopped = otherEtcd('inactive')
  for (const answers of [
    { ...stopped, outputs: { ...stopped.outputs, ...process } },
    { ...stopped, texts: { '/etc/kubernetes/manifests/etcd.yaml': '' } },
    { files: withData(three, 0), outputs: process },
  ]) {
    const advice = adviceText((await refusal(answers)).details.next)
    assert.match(advice, /docs\/coming-from.md/)
    assert.doesNotMatch(advice, /mv |start/)
  }
})

test('the advice for a host has only the plain paths that this host has reported', async () => {
  const { details } = await refusal(
    otherEtcd('active', 'other /etc', 'etcdctl ../x', 'tls --debug'),
    otherEtcd('active'),
    otherEtcd('active', 'other /a/../b'),
  )
  const advice = adviceText(details.next)
  assert.deepEqual(advice.match(/^ssh \S+|(?<=mv -T )\S+(?=.member )/gm)!.slice(-8), [
    ...['ssh 10.0.0.11', '/var/lib/etcd', '/etc'],
    ...['ssh 10.0.0.12', '/var/lib/etcd'],
    ...['ssh 10.0.0.13', '/var/lib/etcd', 'DIRECTORY'],
  ])
  assert.doesNotMatch(advice, /\.\.|--debug/)
})

test('a URL in the database never chooses the machine from which the advice saves a snapshot', async () => {
  for (const [url, advised] of [
    ['https://evil.example', 'https://127.0.0.1:2379'],
    ['https://evil.example:443', 'https://127.0.0.1:443'],
    ['http://[fd00::1]', 'http://127.0.0.1:2379'],
    ['unix://10.0.0.11:1', 'http://127.0.0.1:2379'],
  ]) {
    const outputs = { find_etcd_data: `other /var/lib/etcd\n{"clientURLs":["${url}"]}` }
    const { details } = await refusal({ ...otherEtcd('active'), outputs })
    assert.equal(/--endpoints=(\S+)/.exec(adviceText(details.next))![1], advised)
  }
})
