import assert from 'node:assert/strict'
import { readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { copyProgramValues } from '../../../../../../runbooks/etcd/backup/restic/service.ts'
import { template } from '../../../../../../runbooks/etcd/config/template.ts'
import { copyState, resticDirectory } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { host, snapshotOf } from '../../../../../simulation/backups.ts'
import { cluster } from '../../../../../simulation/cluster-spec.ts'
import { slowTest } from '../../../../../simulation/slow.ts'

const daysAgo = (path: string, days: number) => utimesSync(path, 0, Date.now() / 1000 - days * 86_400)

/** Runs the copy program. The first call of the restic command `fails[0]` prints `fails[1]`, and exits with `code`. */
const copy = ({
  fails = ['none', ''],
  code = 1,
  days = 0,
  prune = true,
  times = [] as string[],
  wait = 60,
}) => {
  const { place, directory, script, tool, run, writeMetrics } = host({}, of => {
    of.monitoring.textfiles = join(of.install.directory, '..')
  })
  const demo = cluster()
  demo.backup.directory = join(place, 'backups')
  const values = copyProgramValues(demo, demo.members[0]!, {
    repository: '',
    passwordFile: '',
    keepDaily: 30,
    prune,
  })
  const program = template('etcd-backup-copy.sh', { ...values, stepTimeout: wait })
  writeFileSync(script, program.replace(copyState, place).replace(resticDirectory, place))
  writeFileSync(join(place, 'environment'), 'with_flags() { "$@"; }')
  writeFileSync(join(place, 'pruned'), '')
  daysAgo(join(place, 'pruned'), days)
  snapshotOf(1, {}, directory)
  snapshotOf(2, {}, directory)
  daysAgo(snapshotOf(3, {}, directory).path.replace(/db$/, 'json'), -1)
  tool('sleep', '')
  tool(
    'restic',
    `echo "$*" >>${place}/calls
if [ $1 = ${fails[0]} ] && mkdir ${place}/failed; then echo '${fails[1]}' >&2; [ ${code} = 0 ] || exit 1; fi
[ $1 != snapshots ] || echo '${JSON.stringify(times.map(time => ({ time })))}'
case $1 in backup) echo '{"snapshot_id":"ab"}' ;; dump) cat ".$3" ;; esac`,
  )
  const { status, stderr } = run()
  writeMetrics()
  const read = (name: string) => readFileSync(join(place, name), 'utf8').trim()
  return { status, stderr, calls: read('calls'), metric: Number(read('etcd-backup-copy.prom').split(' ')[1]) }
}

const locked = (age: string) =>
  `repository is already locked\nlock was created at 10:00 (${age} ago)\nstorage ID 7d\nthe \`unlock\` command can be used`
const COPY = 'cat backup dump backup'
const PRUNE = 'forget snapshots forget prune'
const FULL = ['backup', 'sftp: "Failure" (SSH_FX_FAILURE)']

for (const [title, situation, exit, commands] of [
  ['copies the newest backup that is not from the future', {}, 0, COPY],
  ['never creates a repository', { fails: ['cat', 'does not exist'] }, 1, 'cat'],
  ['does not count or prune after a failed read', { fails: ['dump', ''], days: 2 }, 1, 'cat backup dump'],
  ['waits for a live lock', { fails: ['backup', locked('35ms')] }, 0, 'cat backup backup dump backup'],
  ['removes a stale lock', { fails: ['backup', locked('31m2s')] }, 0, 'cat backup unlock backup dump backup'],
  [
    'prunes later if the repository is in use',
    { fails: ['forget', locked('4m1s')], days: 2 },
    0,
    `${COPY} forget`,
  ],
  ['fails after a week without pruning', { fails: ['forget', locked('4m1s')], days: 8 }, 1, `${COPY} forget`],
  ['prunes a full repository, and tries again', { fails: FULL }, 0, `cat backup ${PRUNE} backup dump backup`],
  ['does not prune a full append-only repository', { fails: FULL, prune: false }, 1, 'cat backup'],
  ['prunes if the last time is in the future', { days: -2 }, 0, `${COPY} ${PRUNE}`],
  ['does not prune an append-only repository', { prune: false, days: 2 }, 0, COPY],
] satisfies [string, Parameters<typeof copy>[0], number, string][])
  test(`the copy program ${title}`, slowTest(), () => {
    const { status, calls, metric } = copy(situation)
    assert.deepEqual([status, calls.match(/^\w+/gm)!.join(' ')], [exit, commands])
    assert.equal(metric, commands.includes('dump backup') ? Date.parse('2026-11-21T10:02Z') / 1000 : 0)
  })

test('only copies of this member and this cluster ID expire', () => {
  assert.match(
    copy({ days: 2 }).calls,
    /(\n(forget|snapshots) .*--host=etcd1 --tag=cluster=demo,id=1a,.*){3}\nprune/,
  )
})

test('copies from the future do not take the places of other copies', slowTest(), () => {
  const times = ['2020-01-01T10:00:00.5+01:00', '2999-01-01T10:00:00.123456789Z', '2999-01-02T10:00:00-05:00']
  assert.match(copy({ days: 2, times }).calls, /--keep-last=26 --keep-hourly=26 --keep-daily=32/)
})

test('a failed upload names a full repository, and shows the error without the stack', () => {
  const stack =
    'main.main\n\t/src/main.go:98\nruntime.main\n\truntime/proc.go:250\nruntime.goexit\n\truntime/asm_amd64.s:1594'
  const { stderr } = copy({ fails: ['backup', `${FULL[1]}\n${stack}`], prune: false })
  assert.match(
    stderr,
    /^sftp: "Failure".*\netcd-backup-copy: cannot upload .* If the repository is full.*\n$/,
  )
})

for (const [title, situation] of [
  ['from the future', { fails: ['backup', locked('-47h59m2s')] }],
  ['that outlasts the wait and `unlock`', { fails: ['backup', locked('31m2s')], wait: 0 }],
  ['that blocks the read', { fails: ['dump', locked('-47h59m2s')] }],
  ['that blocks the pruning for a week', { fails: ['forget', locked('4m1s')], days: 8 }],
] satisfies [string, Parameters<typeof copy>[0]][])
  test(`a lock ${title} is named as the cause, with the command that removes it`, () => {
    const { status, stderr } = copy(situation)
    assert.match(
      `${status} ${stderr}`,
      /^1 .*already locked.*is locked.*\n\S+ restic unlock --remove-all\n$/s,
    )
    assert.doesNotMatch(stderr, /full|append-only/)
  })

test('a member that lacks a private CA names it', slowTest(), () => {
  const { stderr } = copy({ fails: ['cat', 'x509: certificate signed by unknown authority'] })
  assert.match(stderr, /"Trust a private CA"/)
})

test('a lock that cannot be removed is reported, and the copy counts', slowTest(), () => {
  const { status, stderr, metric } = copy({
    fails: ['dump', 'error in cleanup handler: remove locks/05fb: operation not permitted'],
    code: 0,
  })
  assert.deepEqual([status, metric > 0], [1, true])
  assert.match(stderr, /the copy is good, but restic cannot remove its locks/)
})

test('damaged data is not explained as a full repository', slowTest(), () => {
  for (const error of [
    'ciphertext verification failed',
    'load <snapshot/1a>: invalid data returned',
    'id 1a not found in repository',
    'blob 1a not found in index',
  ]) {
    const { stderr } = copy({ fails: ['backup', error], prune: false })
    assert.match(stderr, /cannot upload \S+ Stored data is damaged. See "Repair a repository"/)
  }
})
