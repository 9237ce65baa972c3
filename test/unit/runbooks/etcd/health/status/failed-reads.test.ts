import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import { readError } from '../../../../../../lib/ssh/read-error.ts'
import { inspect } from '../../../../../../runbooks/etcd/cluster/state.ts'
import { readStatus } from '../../../../../../runbooks/etcd/health/status/status.ts'
import type { Status } from '../../../../../../runbooks/etcd/health/status/table.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { manifestAt } from '../../../../../simulation/backups.ts'
import { fakeCluster } from '../../../../../simulation/fake-hosts.ts'
import { sampleOf } from '../../../../../simulation/kill.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { answerer, DOWN, demo, entry, type Hosts, NOW } from './fixture.ts'

type Fails = (host: string, query: string) => boolean

const clusterWhere = (fails: Fails, hosts: Hosts = {}, spec = demo) =>
  fakeCluster(spec, host => {
    const answer = answerer(host, hosts[host.name]) as (query: string) => unknown
    return query => {
      const stderr = `cat: ${query.slice('text '.length)}: Input/output error\n`
      return fails(host.name, query) ? readError(host, query, stderr) : answer(query)
    }
  })
const statusWhere = async (...words: Parameters<typeof clusterWhere>) =>
  readStatus(await clusterWhere(...words), undefined, NOW)
const below =
  (path: string, on = 'etcd1'): Fails =>
  (host, query) =>
    host === on && /^(file|text) /.test(query) && query.includes(` ${path}`)
const unreadable = ({ findings }: Status) => findings.filter(({ kind }) => kind === 'unreadable')

test('a failed read is a finding with its path, and the row of the member stays', async () => {
  const status = await statusWhere(below(paths.configFile))
  const [finding, ...others] = unreadable(status)
  assert.deepEqual([finding?.level, finding?.host, others], ['fail', 'etcd1', []])
  assert.equal(finding?.message, 'Cannot read /etc/etcd/etcd.yaml on etcd1: Input/output error')
  assert.match(adviceText(finding!.next), /^ssh 10.0.0.11 namei -l \/etc\/etcd\/etcd.yaml$/m)
  const { role, dbSize, diskUsed } = status.members[0]!
  assert.deepEqual([status.health, role, dbSize, diskUsed], ['degraded', 'leader', 20_480, 25])
  assert.match(status.summary, /^3 of 3 members serve/)
})

test('paths with the same cause share a finding', async () => {
  const [finding, ...others] = unreadable(await statusWhere(below(paths.sslDirectory)))
  assert.match(finding!.message, /^Cannot read \S+, \S+, \S+ and \d+ more on etcd1: Input/)
  assert.deepEqual(others, [])
})

test('a file of a feature that the cluster does not use is only a warning', async () => {
  const plaintext = {
    etcd1: {
      texts: { [paths.configFile]: 'listen-client-urls: http://a\nlisten-peer-urls: http://a' },
      list: [{ ...entry(1), peerURLs: ['http://10.0.0.11:2380'] }, entry(2), entry(3)],
    },
  }
  for (const [fails, hosts] of [
    [below(paths.copyState)],
    [below(paths.environmentFile)],
    [below(paths.keepalivedConfig, 'lb1')],
    [below(paths.sslDirectory), plaintext],
  ] as [Fails, Hosts?][]) {
    const status = await statusWhere(fails, hosts)
    assert.deepEqual([status.health, ...unreadable(status).map(({ level }) => level)], ['healthy', 'warn'])
  }
})

test('a read that hangs is one urgent finding, which calls no path unused', async () => {
  const cluster = await fakeCluster(demo, host =>
    host.name === 'etcd1'
      ? query => readError(host, query, 'a command did not finish within 60 s')
      : answerer(host),
  )
  assert.deepEqual(
    unreadable(await readStatus(cluster)).map(({ message }) => message),
    ['Cannot read the state of etcd1: a command did not finish within 60 s'],
  )
})

test('unreadable settings are not reported as deleted', async () => {
  const texts = { [paths.unitFile]: `# ${MANAGED}\nExecStart=/etcd --config-file=${paths.configFile}` }
  const { findings } = await statusWhere(below(paths.configFile), { etcd1: { texts } })
  assert.doesNotMatch(JSON.stringify(findings), /is missing|--replace/)
})

test('an unreadable backup directory is not reported as a missing backup', async () => {
  const { findings } = await statusWhere(below(paths.backupDirectory(demo)))
  assert.equal(findings.map(({ kind }) => kind).join(), 'unreadable')
})

test('a failed read hides no other finding of its host', async () => {
  const lb1 = { units: { [paths.haproxyUnit]: { ActiveState: 'failed' } } }
  const fails: Fails = (_, query) => query.endsWith('tls.crt')
  const { findings } = await statusWhere(fails, { etcd2: DOWN, lb1 })
  const kinds = findings.map(({ kind }) => kind)
  assert.ok(kinds.includes('member-down') && kinds.includes('balancer-down'), kinds.join())
})

test('no restore is advised while the data of a member cannot be read', async () => {
  const status = await statusWhere(below(demo.etcd.dataBase), { etcd1: DOWN, etcd2: DOWN, etcd3: DOWN })
  assert.doesNotMatch(JSON.stringify(status.findings), /09-restore|has no data/)
})

test('after a status, other readers still get the error', async () => {
  const cluster = await clusterWhere(below(paths.configFile))
  await readStatus(cluster)
  await assert.rejects(inspect(cluster), { exit: 1, message: 'Cannot read /etc/etcd/etcd.yaml on etcd1' })
})

const backup = JSON.stringify(manifestAt('08:30'))
const ALL_FEATURES = {
  ...demo,
  virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 },
  backup: { ...demo.backup, elsewhere: { repository: 'sftp:backups:/etcd' } },
} as ClusterSpec
const WORKING: Hosts = {
  etcd1: { texts: { [`${paths.copyState}/copied`]: backup }, outputs: { 'for manifest': backup } },
  lb1: {
    texts: { [paths.keepalivedConfig]: `# ${MANAGED}\n  10.0.0.20/32 dev eth0\n` },
    outputs: { 'ip -o addr': '2: eth0    inet 10.0.0.20/32 scope global eth0' },
  },
}
const REJECTED = { error: 'client preface', texts: { [paths.pair('client').certificate]: '' } }

for (const [title, hosts] of Object.entries({
  'a healthy cluster': WORKING,
  'a member that is down': { ...WORKING, etcd2: DOWN },
  'a member that cannot be queried': { ...WORKING, etcd2: REJECTED },
}))
  test(`no failed read becomes another finding or a role “down”: ${title}`, slowTest(), async () => {
    const others = ({ findings, members }: Status) => [
      ...findings.flatMap(({ kind, message, next }) =>
        kind === 'unreadable' ? [] : `${message} → ${adviceText(next)}`,
      ),
      ...members.flatMap(({ member, role }) => (['down', 'unreachable'].includes(role) ? member : [])),
    ]
    const asked: string[][] = []
    const before = others(await statusWhere((...read) => !asked.push(read), hosts, ALL_FEATURES))
    assert.ok(asked.length > 100)
    // The last resort needs a majority that could be read.
    before.push(...before.map(line => line.replace(/\nIf nothing else helps.*/s, '')))
    const wrong: string[] = []
    for (const [name, one] of [...sampleOf(asked, 5), ['etcd1'], ['lb1']]) {
      const fails: Fails = (host, query) => host === name && query === (one ?? query)
      const status = await statusWhere(fails, hosts, ALL_FEATURES)
      assert.equal(unreadable(status)[0]?.host, name, one)
      for (const line of others(status))
        if (!before.includes(line) && !line.includes('etcd.service is unreadable'))
          wrong.push(`${one}: ${line}`)
    }
    assert.deepEqual(wrong, [])
  })
