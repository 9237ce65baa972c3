import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { $ } from 'zx'
import { runbookCommand } from '../../../../lib/errors/problem.ts'
import type { Runbook } from '../../../../lib/steps/run.ts'
import restore from '../../../../runbooks/09-restore.ts'
import members from '../../../../runbooks/11-members.ts'
import all from '../../../../runbooks/all.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import { unfinishedMove } from '../../../../runbooks/etcd/cluster/unfinished-move.ts'
import { resumeCommand } from '../../../../runbooks/etcd/cluster/unfinished-operation.ts'
import { moveMarker, unitFile, walFilesDirectory } from '../../../../runbooks/etcd/inventory/paths.ts'
import { cannotMove, requireUrl } from '../../../../runbooks/tasks/16-move/checks.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { asked, listOf, serving, withData } from '../../../simulation/fake-members.ts'
import { commandsOf, killedRuns, moments } from '../../../simulation/kill.ts'
import { needs } from '../../../simulation/needs.ts'
import { shellFunctions } from '../../../simulation/sandbox.ts'
import { afterMove, beforeMove } from './fixture.ts'

const demo = cluster()
const FROM = 'https://10.0.0.1:2379'

test('a marker file leaves the URL to the operator', () => {
  assert.deepEqual(
    resumeCommand({ again: '16-move.ts --back' }),
    runbookCommand('16-move', '--from', 'URL', '--back'),
  )
})

test('--from takes one URL with a port', () => {
  assert.equal(requireUrl('http://[fd00::1]:2379'), 'http://[fd00::1]:2379')
  for (const url of [undefined, 'URL', '10.0.0.1:2379', 'https://cp1', `${FROM},${FROM}`, 'unix://a:1'])
    assert.throws(() => requireUrl(url), { exit: 2 }, url)
})

test('only 11-members finishes a move while a recorded old member is left', async () => {
  const refuses = ({ traits }: Runbook, ids: string, names = ['etcd1', 'etcd2', 'etcd3', 'cp1']) =>
    asked(demo, [serving(1, 4, { list: listOf(names), texts: { [moveMarker]: ids } })], state =>
      unfinishedMove(state, traits).then(Boolean),
    )
  for (const book of [all, restore, { ...members, name: 'own', traits: undefined }])
    assert.equal(await refuses(book, '4\n'), true, book.name)
  assert.equal(await refuses(members, '4\n'), false)
  assert.equal(await refuses(all, '7\n'), false, 'the old members have left')
})

test('while no new member serves, no runbook bootstraps, restores or changes settings', async () => {
  const texts = { [moveMarker]: '4\n' }
  const files = { [walFilesDirectory(demo, demo.members[0]!)]: {} }
  const advice = (answers: object, { traits }: Runbook = all) =>
    asked(demo, [answers], async state => adviceText((await unfinishedMove(state, traits))?.details.next))
  assert.match(await advice({ texts }), /16-move.ts --from URL/)
  assert.match(await advice({ texts, files }, restore), /systemctl start etcd.*rm .*move/s)
  assert.equal(await advice({ files }), '')
})

/** Why empty machines cannot join a cluster with one old member. */
const refusal = ({
  name = 'cp1',
  peerUrl = 'https://10.0.0.1:2380',
  version = demo.etcd.version,
  leader = 1,
  quota = '2.147483648e+09',
  port = 'open',
  login = '',
  first = {},
}) => {
  const header = { cluster_id: 9, member_id: 1 }
  const outputs = {
    'endpoint status': JSON.stringify([{ Status: { header, version, leader } }]),
    [`${FROM} member list`]: JSON.stringify({
      header,
      members: [{ ID: 1, name, peerURLs: [peerUrl], clientURLs: [FROM] }],
    }),
    'role list': login,
    quota_at: quota,
    v2_keys_at: 'none',
    probe_ports: `10.0.0.1/2380 ${port}`,
  }
  return asked(demo, [{ outputs, ...first }, { outputs }, { outputs }], async state => {
    const moving = { ...state, runState: { ...state.runState, oldClusterUrl: FROM } }
    return (await cannotMove(await inspect(moving)))?.message ?? 'none'
  })
}

test('a join that would fail, or harm the old cluster, is refused', async () => {
  for (const [old, message] of [
    [{}, /^none$/],
    [{ name: 'etcd2' }, /already has etcd2/],
    [{ peerUrl: 'http://localhost:2380' }, /advertises http:\/\/localhost:2380/],
    [{ peerUrl: 'http://10.0.0.1:2380' }, /mixes http and https/],
    [{ leader: 0 }, /cp1 does not serve/],
    [{ version: '3.4.23' }, /another minor version/],
    [{ quota: '8.589934592e+09' }, /smaller than the quota of the old members/],
    [{ quota: '-1' }, /smaller than the quota of the old members/],
    [{ quota: 'curl: libcurl.so.4: no version information available\n2e9' }, /^none$/],
    [{ quota: 'sh: curl: not found' }, /Cannot read the quota/],
    [{ port: 'filtered' }, /cannot connect to the peer port/],
    [{ login: 'Error: etcdserver: user name is empty' }, /has authentication on/],
    [{ first: { files: withData(demo, 0), texts: { [moveMarker]: '7\n' } } }, /data of another cluster/],
    // This machine was down during --back.
    [{ first: { files: withData(demo, 0), texts: { [moveMarker]: '1\n' } } }, /^none$/],
  ] as const)
    assert.match(await refusal(old), message)
})

test('v2 keys, or a v2 API that cannot be read, stop a move before a member is added', async () => {
  for (const [answer, message] of [
    ['/service/pg/config', 'etcd1 has keys in the v2 API'],
    ['curl: (22) The requested URL returned error: 401', 'Cannot read the v2 API of etcd1'],
  ]) {
    const w = beforeMove(answer)
    await assert.rejects(w.move(['--yes']), { exit: 5, message })
    assert.deepEqual(w.log, [])
  }
})

test('v2_keys_at prints a key, an error, or none for a disabled or empty v2 API', needs('curl'), async t => {
  let [code, nodes] = [200, [{}]]
  const server = createServer((_, response) =>
    response.writeHead(code).end(JSON.stringify({ node: { nodes } })),
  )
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const input = `set -eu\n${shellFunctions()}\nv2_keys_at http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const answer = async () => (await $({ input })`dash`).stdout
  nodes = [{ key: '/empty', dir: true }]
  assert.equal(await answer(), 'none\n')
  nodes.push({ key: '/a', dir: true, nodes: [{ key: '/a/b', value: '' }] }, { key: '/c', value: 'secret' })
  assert.equal(await answer(), '/a/b\n')
  code = 404
  assert.equal(await answer(), 'none\n')
  code = 401
  assert.match(await answer(), /^curl: .*401/)
})

for (const [name, prepare, words, voters] of [
  ['a move', beforeMove, [], 'etcd1 etcd2 etcd3 etcd4'],
  ['--back', afterMove, ['--back'], 'etcd1'],
] as const)
  test(`${name} resumes after a kill at any command, also after a reboot`, async () => {
    const whole = await prepare()
    const run = (w: typeof whole) => w.move([...words])
    const points = moments(await commandsOf(whole, run), 7)
    for await (const { w, at } of killedRuns(points, async () => prepare(), run)) {
      if (at % 3 === 0) w.reboot()
      await run(w)
      assert.deepEqual(
        [w.wrong, [...w.listed.get('old')!].sort().join(' '), w.learners.size, w.left(), await run(w)],
        [[], voters, 0, whole.left(), 0],
        `killed after ${at} commands`,
      )
    }
  })

test('with style flags, a new member gets its unit before the join stops etcd', async () => {
  const w = beforeMove('none', 'flags')
  w.machines.get('etcd2')!.files.delete(unitFile)
  w.onRequest((_, { text, changes }) => changes && assert.doesNotMatch(text, /systemctl stop/, 'the stop'))
  await assert.rejects(w.move([]), /the stop/)
  assert.match(w.machines.get('etcd2')!.files.get(unitFile)?.text ?? '', /--name=etcd2/)
})

test('a move needs --yes, and --back needs the name of the cluster', async () => {
  const w = beforeMove()
  w.closeTerminal()
  await assert.rejects(w.move([]), { exit: 2 })
  assert.deepEqual(w.log, [])
  await w.move(['--yes'])
  w.log.length = 0
  await assert.rejects(w.move(['--back', '--yes']), { exit: 2 })
  assert.deepEqual(w.log, [])
  assert.ok(await w.move(['--back', '--confirm-cluster', 'demo']))
})

test('--back removes no member if the old member goes down while the question is open', async () => {
  const w = await afterMove()
  w.log.length = 0
  w.onAsked(() => w.crash('etcd1'))
  await assert.rejects(w.move(['--back']), { exit: 5 })
  assert.deepEqual(w.log, [])
})

test('an old cluster on loopback is refused before any change, also in a dry run', async () => {
  for (const words of [['--dry-run'], []]) {
    const w = beforeMove('none', undefined, 'refused')
    await assert.rejects(w.move(words), { exit: 5, message: /etcd2 cannot connect to the old cluster/ })
    assert.deepEqual(w.log, [])
  }
})
