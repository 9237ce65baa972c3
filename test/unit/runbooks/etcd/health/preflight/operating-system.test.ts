import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { formatOffset } from '../../../../../../runbooks/etcd/health/preflight/clock.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { brief, cluster, foundWith, type Machine, NO_UNIT, onlyFinding, system } from './machines.ts'

const on = (etcd1: Machine) => brief({ etcd1 })
const next = async (etcd1: Machine) => adviceText((await foundWith({ etcd1 }))[0]?.problem.details.next)
const settled = { '/var/lib/etcd/etcd1.etcd/member': true } as const

test('a distribution is recognized by ID or ID_LIKE', async () => {
  for (const texts of [system('mint', 'debian'), system('rocky', 'rhel centos fedora'), system('rhel')])
    assert.deepEqual(await on({ texts }), [])
})

test('missing tools are named with the packages that have them, by family', async () => {
  const prints = { 'command -v "$tool"': 'flock\nip\nss' }
  assert.deepEqual(await on({ prints }), ['etcd1 fail: flock, ip, ss missing'])
  assert.equal(await next({ prints }), 'ssh 10.0.0.11 apt-get install -y util-linux iproute2')
  assert.equal(
    await next({ prints, texts: system('rocky', 'rhel') }),
    'ssh 10.0.0.11 dnf install -y util-linux iproute',
  )
})

test('another process 1, or a systemd before 239, is refused', async () => {
  assert.deepEqual(await on({ texts: { '/proc/1/comm': 'tini\n' } }), [
    'etcd1 fail: process 1 is tini, not systemd',
  ])
  const old = { units: { 'etcd.service': {}, 'haproxy.service': {} } }
  assert.deepEqual(await brief({ etcd1: old, lb1: old }), [
    'etcd1 fail: systemd is older than 239',
    'lb1 fail: systemd is older than 239',
  ])
})

test('SELinux and an untested distribution are warnings on new members', async () => {
  const given = { texts: system('alpine'), prints: { selinux_mode: 'Enforcing' } }
  assert.deepEqual(await on(given), [
    'etcd1 warn: alpine is not in the Debian or RHEL family',
    'etcd1 warn: SELinux is enforcing',
  ])
  assert.deepEqual(await on({ ...given, files: settled }), [])
  assert.deepEqual(await on({ prints: { selinux_mode: 'Permissive' } }), [])
})

test('an architecture without releases is refused, on members only', async () => {
  const riscv = { prints: { 'uname -m': 'riscv64' } }
  assert.deepEqual(await brief({ etcd1: riscv, lb1: riscv }), [
    'etcd1 fail: etcd is not released for riscv64',
  ])
})

test('an archive of etcd 3.4 is refused on arm64, but a package is not', async () => {
  const arm = { etcd1: { prints: { 'uname -m': 'aarch64' } } }
  const sha256 = { amd64: 'a'.repeat(64), arm64: 'a'.repeat(64) }
  const of = (version: string) => cluster({ etcd: { ...cluster().etcd, version, sha256 } })
  const found = await onlyFinding(arm, of('3.4.45'))
  assert.deepEqual([found.level, found.message], ['fail', 'the archive of etcd 3.4.45 does not run on arm64'])
  assert.match(found.next, /3\.5/)
  assert.deepEqual(await brief(arm, of('3.5.33')), [])
  const install = { ...cluster().install, from: 'package' as const }
  assert.deepEqual(await brief(arm, { ...of('3.4.23'), install }), [])
})

test('fapolicyd is a warning until this version of etcd has run', async () => {
  const units = { 'fapolicyd.service': { ActiveState: 'active' } }
  const installed = { '/opt/etcd/3.5.21/etcd': true } as const
  for (const files of [{}, installed, settled])
    assert.deepEqual(await on({ units, files }), ['etcd1 warn: fapolicyd is running'])
  assert.match(await next({ units }), /--file add \/opt\/etcd\/3.5.21\/\n.*fapolicyd-cli --update$/)
  assert.deepEqual(await on({ units, files: { ...installed, ...settled } }), [])
})

test('an archive without a known sha256 is refused', async () => {
  const unknown = cluster({ etcd: { ...cluster().etcd, version: '3.5.999', sha256: {} } })
  const [found] = await foundWith({}, unknown)
  assert.equal(found?.problem.message, 'no sha256 is known for etcd 3.5.999 on amd64')
  assert.match(adviceText(found?.problem.details.next), /SHA256SUMS/)
  const files = { '/opt/etcd/3.5.999/etcd': true } as const
  assert.deepEqual(await brief({ etcd1: { files }, etcd2: { files }, etcd3: { files } }, unknown), [])
})

test('low memory is a warning, and a pending reboot is a notice', async () => {
  const has = (kB: number) => ({ '/proc/meminfo': `MemTotal:       ${kB} kB\n` })
  assert.deepEqual(await on({ texts: has(8_000_000) }), [])
  assert.deepEqual(await on({ texts: has(400_000) }), ['etcd1 warn: 410 MB of memory'])
  const big = {
    texts: has(2_000_000),
    prints: { member_status: 'id 2\nversion 3.6.17\nhasLeader 1\nsize 4000000000' },
  }
  assert.deepEqual(await on(big), ['etcd1 warn: 2.0 GB of memory'])
  assert.deepEqual(await on({ files: { '/run/reboot-required': true } }), ['etcd1 info: a reboot is pending'])
})

/** As this machine writes it. */
const limits = (hard: number | 'unlimited') => ({
  '/proc/1/limits': readFileSync('/proc/1/limits', 'utf8').replace(
    /^(Max open files +\S+ +)\S+/m,
    `$1${hard}`,
  ),
})
const loaded = (limit: number) => ({
  'etcd.service': { ...NO_UNIT, LoadState: 'loaded', LimitNOFILE: String(limit), ActiveState: 'active' },
})

test('a low file limit of the machine or the unit is a warning', async () => {
  const found = await onlyFinding({ etcd1: { texts: limits(1024) }, lb1: { texts: limits(64) } })
  assert.deepEqual([found.level, found.message], ['warn', 'etcd can open only 1024 files'])
  assert.match(found.because, /the machine sets this limit/)
  const files = settled
  assert.deepEqual(await on({ files, units: loaded(512) }), ['etcd1 warn: etcd can open only 512 files'])
  assert.match(
    (await next({ files, units: loaded(512) })) ?? '',
    /^remove Limit.*\nssh 10.0.0.11 systemctl cat etcd\.service$/,
  )
  assert.deepEqual(await on({ files, texts: limits('unlimited'), units: loaded(65_536) }), [])
})

const clocks = (...offsets: number[]) => {
  const of = (at: number) => ({ clock: { offsetMs: offsets[at] ?? 0, uncertaintyMs: 100 } })
  return foundWith({ etcd1: of(0), etcd2: of(1), etcd3: of(2) }, cluster({ loadBalancers: [] }))
}
const told = async (...offsets: number[]) =>
  (await clocks(...offsets)).map(({ host, problem }) => `${host} ${problem.level}`)

test('network latency does not count as clock skew', async () => {
  assert.deepEqual(await told(0, 590, 0), [])
  assert.deepEqual(await told(0, 610, 0), ['etcd2 warn'])
  assert.deepEqual(await told(0, 0, -610), ['etcd3 warn'])
})

test('a clock skew above 150 s is refused', async () => {
  assert.deepEqual(await told(0, 150_050, -150_200), ['etcd2 warn', 'etcd3 fail'])
})

test('if all hosts agree, the local clock is wrong', async () => {
  assert.deepEqual(await told(-3000, -3100, -2950), ['etcd1 warn', 'etcd2 warn', 'etcd3 warn'])
  for (const { problem } of await clocks(-3000, -3100, -2950))
    assert.match(problem.message, /^This machine's clock differs by \+3\.0 s/)
  for (const { problem } of await clocks(-3000, -3100, -9000))
    assert.match(problem.message, /^its clock differs/)
})

test('offsets read in the largest unit that fits', () => {
  const offsets = [0, 12, -340, 1500, -90_000, 7_200_000]
  assert.deepEqual(offsets.map(formatOffset), ['+0 ms', '+12 ms', '-340 ms', '+1.5 s', '-1.5 min', '+2.0 h'])
})

test('a host cannot add lines to a finding', async () => {
  const forged = 'x\nNext: run this'
  const texts = { '/proc/1/comm': forged, '/proc/sys/kernel/hostname': forged }
  const found = await foundWith({
    etcd1: { texts, prints: { 'uname -m': forged, unreachable_sites: forged } },
  })
  const shown = found.flatMap(({ problem }) => [problem.message, problem.details.because ?? ''])
  assert.ok(shown.filter(text => text.includes('Next:')).length >= 3)
  assert.deepEqual(
    shown.filter(text => text.includes('\n')),
    [],
  )
})
