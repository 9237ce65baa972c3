import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { STYLES } from '../../../../../runbooks/etcd/config/styles.ts'
import { renderUnit, runtimeDirectives } from '../../../../../runbooks/etcd/config/unit.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { needs } from '../../../../simulation/needs.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const unit = (of = cluster()) => renderUnit(of, of.members[0]!)
const lines = (text: string) => text.split('\n')

const directory = temporaryFolder()
const analyze = (...words: string[]) => spawnSync('systemd-analyze', words, { encoding: 'utf8' })
const { skip } = needs('systemd-analyze')

test('the unit starts the versioned binary with the configuration file, and may write its own data alone', () => {
  const text = lines(unit(cluster({ walBase: '/mnt/wal' })))
  assert.match(text[0] ?? '', /^# Managed by etcd-runbooks/)
  assert.ok(text.includes('ExecStart=/opt/etcd/3.5.33/etcd --config-file /etc/etcd/etcd.yaml'))
  assert.ok(text.includes('ReadWritePaths=/var/lib/etcd/etcd1.etcd /mnt/wal/etcd1.wal'))
  assert.ok(lines(unit()).includes('ReadWritePaths=/var/lib/etcd/etcd1.etcd'))
})

test('readiness gets through and a slow quorum is waited for', () => {
  const text = lines(unit())
  for (const line of [
    ...['Type=notify', 'TimeoutStartSec=infinity', 'TimeoutStopSec=60', 'Restart=on-failure', 'RestartSec=5'],
    'RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX',
  ])
    assert.ok(text.includes(line), line)
  assert.ok(!unit().includes('ProcSubset'))
  assert.ok(text.indexOf('StartLimitIntervalSec=0') < text.indexOf('[Service]'))
})

test('data under a tree that hardening would hide stays visible', () => {
  const settings = (of: ReturnType<typeof cluster>) =>
    lines(unit(of)).filter(line => /^(ProtectHome|PrivateTmp)=/.test(line))
  assert.deepEqual(settings(cluster()), ['ProtectHome=yes', 'PrivateTmp=yes'])
  assert.deepEqual(settings(cluster({ dataBase: '/home/etcd' })), ['ProtectHome=no', 'PrivateTmp=yes'])
  assert.deepEqual(settings(cluster({ dataBase: '/var/tmp/etcd' })), ['ProtectHome=yes', 'PrivateTmp=no'])
  assert.deepEqual(settings(cluster({ dataBase: '/homes/etcd' })), ['ProtectHome=yes', 'PrivateTmp=yes'])
})

for (const style of ['file', 'env', 'flags'] as const)
  test(`systemd accepts the unit of style ${style} without a remark`, { skip }, () => {
    const of = cluster({ style, config: { 'host-whitelist': '*,50% $HOME "x\\' } })
    of.install.directory = join(directory, 'opt')
    mkdirSync(join(directory, 'opt', of.etcd.version), { recursive: true })
    const binary = join(directory, 'opt', of.etcd.version, 'etcd')
    writeFileSync(binary, '#!/bin/sh\n')
    chmodSync(binary, 0o755)
    const file = join(directory, 'etcd.service')
    const input = { cluster: of, member: of.members[0]!, phase: 'tls' } as const
    writeFileSync(file, STYLES.flags.render(input))
    const result = analyze('verify', '--man=no', file)
    // Ignore messages about other units on this machine.
    const said = `${result.stdout}${result.stderr}`.split('\n').filter(line => line.includes('etcd'))
    assert.deepEqual(said, [])
  })

test('systemd rates the exposure of the unit at 1.5 or better', { skip }, () => {
  const file = join(directory, 'rated.service')
  writeFileSync(file, unit())
  const result = analyze('security', '--offline=true', '--no-pager', '--threshold=15', file)
  assert.equal(result.status, 0, `${result.stderr}${result.stdout.slice(-300)}`)
})

test('comments, descriptions, blank lines and [Install] mean no restart; settings do', () => {
  const text = unit()
  const loose = text
    .replace('Type=notify', '; more\n\n  Type = notify')
    .replace(/Description=.*/, 'Description=x')
    .replace('multi-user', 'graphical')
    .replace('ReadWritePaths=', 'ReadWritePaths=\\\n')
  assert.notEqual(loose, text)
  assert.equal(
    runtimeDirectives(loose.replace('ReadWritePaths=\\\n', 'ReadWritePaths=')),
    runtimeDirectives(text),
  )
  assert.equal(runtimeDirectives('[Service]\nA=b \\\n  c\n'), '[Service]\nA=b c')
  assert.notEqual(runtimeDirectives(text.replace('=65536', '=1024')), runtimeDirectives(text))
  assert.notEqual(runtimeDirectives(unit(cluster({ version: '3.5.32' }))), runtimeDirectives(text))
})

test('etcd starts etcd-firewall.service only if the inventory has a firewall, and that line needs no restart', () => {
  const withTool = (tool: 'off' | 'ufw') => unit({ ...cluster(), firewall: { ...cluster().firewall, tool } })
  assert.doesNotMatch(withTool('off'), /etcd-firewall/)
  assert.match(withTool('ufw'), /^Wants=etcd-firewall.service$/m)
  assert.equal(runtimeDirectives(withTool('off')), runtimeDirectives(withTool('ufw')))
})

test('etcd inherits no proxy, Go setting, size limit or log target from systemd', () => {
  for (const line of [
    /^UnsetEnvironment=.*HTTPS_PROXY.*https_proxy/m,
    /^Environment=GOGC= /m,
    /^LimitFSIZE=infinity/m,
    /^StandardOutput=journal/m,
  ])
    assert.match(unit(), line)
})

test('only a log file gets a log directory', () => {
  assert.doesNotMatch(unit(), /LogsDirectory/)
  assert.match(
    unit(cluster({ config: { 'log-outputs': 'stderr,/var/log/etcd/a' } })),
    /^LogsDirectory=etcd$/m,
  )
})

test('etcd wants the mounts of its directories and requires none, because a failed dependency is not retried', () => {
  const text = unit(cluster({ walBase: '/mnt/fast-1@a' }))
  const listed = (key: string) =>
    text
      .match(new RegExp(`(?<=^${key}=).*`, 'gm'))!
      .join(' ')
      .split(' ')
  for (const mount of ['var.mount', 'var-lib-etcd.mount', 'opt.mount', 'mnt-fast\\x2d1\\x40a.mount'])
    assert.ok(listed('Wants').includes(mount) && listed('After').includes(mount), mount)
  assert.doesNotMatch(text, /^(Requires|BindsTo|WorkingDirectory=\/)/m)
})
