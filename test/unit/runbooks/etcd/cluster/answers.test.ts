import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../lib/steps/script.ts'
import { goodBackups } from '../../../../../runbooks/etcd/backup/manifest.ts'
import { readMemberList } from '../../../../../runbooks/etcd/cluster/etcdctl-json.ts'
import { manifestAt } from '../../../../simulation/backups.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'

test('a member list cannot carry shell syntax in a name or a URL', () => {
  const good = ['https://[fd00::1]:2380', 'http://etcd-1.example.com:2380']
  const peerURLs = [...good, 'https://a:1;id', 'https://$(id):1', 'https://-oProxyCommand:1', 7]
  const json = JSON.stringify({ header: { cluster_id: 1 }, members: [{ ID: 1, name: "a'; id", peerURLs }] })
  const { name, peerUrls } = readMemberList(json)!.members[0]!
  assert.deepEqual([name, peerUrls], ['a???id', good])
})

test('a manifest cannot have free text, or the name of a backup of another cluster', () => {
  for (const change of [
    { version: '3.5.33; id' },
    { file: 'prod-etcd1-20261121T063000Z.db' },
    { at: '2026-99-99T00:00:00Z' },
  ])
    assert.deepEqual(goodBackups({ name: 'demo' }, JSON.stringify(manifestAt('06:30', change))), [])
})

test('a port counts as etcd only if root, the etcd user or the user of etcd.service listens', async t => {
  const { stub, run, write } = sandbox(t, { '/proc': 'work' })
  stub('systemctl', 'echo .')
  write('work/status', 'Uid:\t1001\t1001\n')
  stub('id', 'echo 999')
  for (const [socket, code] of [
    ['ino:1', 0],
    ['uid:999 ino:1', 0],
    ['uid:1001 ino:1', 0],
    ['uid:100 ino:1', 1],
    ['uid:9990 ino:1', 1],
    ['uid:65534 ino:1', 1],
  ] as const) {
    stub('ss', `echo LISTEN 0 4096 127.0.0.1:2379 0.0.0.0:0 ${socket}`)
    assert.equal((await run([sh`etcd_listens 2379`])).code, code, socket)
  }
})
