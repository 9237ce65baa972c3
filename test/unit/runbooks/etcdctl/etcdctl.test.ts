import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { test } from 'node:test'
import { readsInput, refusalOf, withEndpointsFirst } from '../../../../runbooks/tasks/etcdctl/words.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

test('changes of members and defrag are refused in each spelling, and name their runbook', () => {
  for (const [line, runbook] of Object.entries({
    'member remove 1': '11-members',
    'mem rem 1': '11-members',
    '-w json --hex member --command-timeout 5s add etcd4': '11-members',
    '--endpoints=a member update 1': '11-members',
    'member promote 1': '11-members',
    'defrag --cluster': '14-maintenance',
    '--debug def': '14-maintenance',
    ' defrag': '14-maintenance',
    '- defrag': '14-maintenance',
    'check perf --auto-defrag': '14-maintenance',
    'snapshot save a.db': '08-backup',
  }))
    assert.ok(adviceText(refusalOf(line.split(' '))?.details.next).includes(runbook), line)
  for (const line of [
    'member list',
    'member',
    'get defrag',
    'put member remove',
    'del a',
    'put -- a --auto-defrag',
    '--user defrag get a',
    'move-leader 1',
  ])
    assert.equal(refusalOf(line.split(' ')), undefined, line)
})

test('only a command that reads its input gets it', () => {
  for (const line of [
    'put a',
    'put --lease 1 --prev-kv a',
    'put -- -a',
    'txn',
    'user add a --interactive=false',
  ])
    assert.ok(readsInput(line.split(' ')), line)
  for (const line of ['put a b', 'put a -- -1', 'put a --ignore-value', 'get a', 'watch a', 'user list'])
    assert.ok(!readsInput(line.split(' ')), line)
})

test("the operator's endpoints replace that of the member", () => {
  for (const [line, expected] of [
    ['get a --endpoints b', '--endpoints=b get a'],
    ['get --endpoints=b a', '--endpoints=b get a'],
    ['put -- --endpoints b', 'put -- --endpoints b'],
  ] as const)
    assert.equal(withEndpointsFirst(line.split(' ')).join(' '), expected)
})

test('the options of the runbooks stand before etcdctl, and all later words are its own', slowTest(), () => {
  const cwd = temporaryFolder()
  writeFileSync(`${cwd}/other.yaml`, 'clusters: { etcdctl: { members: { etcd1: 10.0.0.11 } } }')
  for (const [line, exit, text] of [
    [
      '--hosts other.yaml --cluster etcdctl etcdctl defrag --cluster --help --version --json',
      5,
      /^Not running etcdctl defrag/,
    ],
    ['etcdctl --hosts other.yaml defrag', 2, /hosts\.yaml/],
    ['--hosts other.yaml --dry-run etcdctl del a', 2, /^--dry-run does not apply/],
  ] as const) {
    const { status, stdout, stderr } = spawnSync(resolve('bin/etcd-runbooks'), line.split(' '), {
      cwd,
      // Without ssh, no host is contacted.
      env: { PATH: dirname(process.execPath) },
      encoding: 'utf8',
    })
    assert.deepEqual([status, stdout], [exit, ''], line)
    assert.match(stderr, text)
  }
})
