import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { backupServiceValues, backupTimerValues } from '../../../../../runbooks/etcd/backup/service.ts'
import { template } from '../../../../../runbooks/etcd/config/template.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { needs } from '../../../../simulation/needs.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const directory = temporaryFolder()
const analyze = (...words: string[]) =>
  spawnSync('systemd-analyze', words, { encoding: 'utf8', cwd: directory })
const { skip } = needs('systemd-analyze')

const service = (copy?: string, of = cluster()) => {
  of.backup.copy = copy
  return template('etcd-backup.service', {
    ...backupServiceValues(of, of.members[0]!),
    hasUserNamespaces: true,
  })
}
const lines = (text: string) => text.split('\n')

test('the service can write only snapshots, and connect only to its member', () => {
  const text = lines(service())
  for (const line of [
    'ExecStart=/opt/etcd/libexec/etcd-backup',
    'ExecStopPost=-+/usr/bin/nice -n -19 ionice -t -c best-effort /opt/etcd/libexec/etcd-backup-metrics',
    'ProtectSystem=strict',
    'ReadWritePaths=+/var/backups/etcd/demo',
    'BindPaths=/var/backups/etcd/demo',
    'IPAddressAllow=localhost',
    'SuccessExitStatus=75',
    'IOSchedulingClass=idle',
    'CapabilityBoundingSet=',
  ])
    assert.ok(text.includes(line), line)
})

test('of the machine it sees programs, certificates and the snapshots', () => {
  const [, binds] = /^BindReadOnlyPaths=(.*)$/m.exec(service())!
  assert.deepEqual(binds!.split(' ').slice(-4), [
    '/opt/etcd',
    '-/etc/etcd',
    '-/etc/default/etcd',
    '-/etc/systemd/system/etcd.service',
  ])
})

test('a copy command may reach mounts, homes and the network', () => {
  const text = service('rclone copy "$SNAPSHOT" offsite:')
  assert.match(text, /^ProtectSystem=full$/m)
  assert.match(text, /^ProtectHome=no$/m)
  assert.doesNotMatch(text, /IPAddress|ReadWritePaths|RootDirectory|PrivateTmp|PrivateUsers|rclone/)
})

test('backups below a home stay visible', () => {
  const of = cluster()
  of.backup.directory = '/home/backups'
  assert.match(service(undefined, of), /^ProtectHome=no$/m)
  assert.match(service(), /^ProtectHome=yes$/m)
})

test('the timer follows the schedule, staggers the members, and catches up on missed runs', () => {
  const text = lines(template('etcd-backup.timer', backupTimerValues(cluster())))
  for (const line of [
    'OnCalendar=hourly',
    'RandomizedDelaySec=5m',
    'Persistent=yes',
    'WantedBy=timers.target',
  ])
    assert.ok(text.includes(line), line)
})

test('systemd accepts both units and rates the service well', { skip }, () => {
  const write = (name: string, text: string) =>
    writeFileSync(join(directory, name), text.replace(/\/opt\/etcd\/libexec\/[\w-]+/g, '/bin/true'))
  write('etcd-backup.timer', template('etcd-backup.timer', backupTimerValues(cluster())))
  for (const [copy, limit] of [
    [undefined, 12],
    ['true', 22],
  ] as const) {
    write('etcd-backup.service', service(copy))
    const verify = analyze('verify', './etcd-backup.service', './etcd-backup.timer')
    assert.equal(verify.stderr, '')
    const rated = analyze('security', '--offline=true', `--threshold=${limit}`, './etcd-backup.service')
    assert.equal(rated.status, 0, rated.stdout.trimEnd().split('\n').at(-1))
  }
})
