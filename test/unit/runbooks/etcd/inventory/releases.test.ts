import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import {
  expectedSha256,
  SHA256SUMS,
  whereToGetChecksum,
} from '../../../../../runbooks/etcd/inventory/checksums.ts'
import { keysOf } from '../../../../../runbooks/etcd/inventory/etcd-keys.ts'
import { releaseWithoutLeak } from '../../../../../runbooks/etcd/inventory/prefix-leak.ts'
import {
  checkVersion,
  compareVersions,
  MINOR_VERSIONS,
  minor,
  minorVersionOf,
  supports,
} from '../../../../../runbooks/etcd/inventory/releases.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { loaded, withLines } from '../../../../simulation/inventory.ts'

test('each release that advice can name has no warning, keeps clients in their prefixes, and has checksums', () => {
  const advised = Object.values(MINOR_VERSIONS).flatMap(({ newest, neverFixed }) =>
    neverFixed ? [] : newest,
  )
  assert.deepEqual(advised, ['3.5.37', '3.6.18', '3.7.5'])
  for (const version of advised) {
    assert.deepEqual(checkVersion(version), {})
    assert.ok(supports(version, 'privatePrefixes'), version)
    assert.deepEqual(whereToGetChecksum(version), [])
  }
})

test('versions that are too old, too new, corrupting or no version are refused with a version to use', () => {
  assert.match(checkVersion('3.3.27').refuse ?? '', /too old.*3\.4 to 3\.7.*use 3\.7\.5/)
  assert.match(checkVersion('2.3.8').refuse ?? '', /too old/)
  assert.match(checkVersion('3.8.0').refuse ?? '', /newer than these runbooks.*use 3\.7\.5/)
  assert.match(checkVersion('4.0.0').refuse ?? '', /newer/)
  for (const version of ['3.5.0', '3.5.1', '3.5.2'])
    assert.match(checkVersion(version).refuse ?? '', /corrupt data.*fixed in 3\.5\.3.*use 3\.5\.37/)
  assert.equal(checkVersion('3.5.3').refuse, undefined)
  assert.match(checkVersion('3.5').refuse ?? '', /all three numbers, such as 3\.5\.37/)
  for (const version of [
    '',
    'latest',
    '3.6.0-rc.3',
    '3.5.16 ',
    '3.05.1',
    '../3.5.16',
    '3.5.16.1',
    'constructor',
  ])
    assert.ok(checkVersion(version).refuse, version)
})

test('old patch releases get a warning that names their bugs', () => {
  assert.match(
    checkVersion('3.5.30').warn ?? '',
    /use 3\.5\.37\. Before 3\.5\.33, watches can skip.*GHSA-xg4h-6gfc-h4m8/,
  )
  assert.match(checkVersion('3.5.16').warn ?? '', /defrag while a member catches up.*CVE-2026-33413/)
  assert.match(checkVersion('3.6.4').warn ?? '', /Before 3\.6\.5/)
  assert.match(checkVersion('3.7.1').warn ?? '', /Before 3\.7\.2.*snapshot.*Before 3\.7\.4, it can panic/)
  assert.equal(
    checkVersion('3.7.4').warn,
    'etcd 3.7.4 has 1 serious bug: use 3.7.5. Before 3.7.5, a power cut after a defrag can lose writes on that member',
  )
  assert.match(checkVersion('3.4.45').warn ?? '', /3\.4 gets no more fixes/)
  assert.doesNotMatch(checkVersion('3.4.45').warn ?? '', /Before/)
  assert.match(checkVersion('3.4.23').warn ?? '', /no more fixes.*Before 3\.4\.42/)
})

test('a recommended release has a built-in checksum, or the text says where to get one', () => {
  assert.match(
    whereToGetChecksum('3.5.36').join(),
    /^3\.5\.36 has no built-in checksum: take etcd\.sha256 from \S+v3\.5\.36\/SHA256SUMS$/,
  )
  assert.doesNotMatch(checkVersion('3.6.4').warn!, /checksum/)
})

test('each release in which a client can make itself root has a warning', () => {
  for (const version of ['3.4.45', '3.5.33', '3.5.35'])
    assert.match(checkVersion(version).warn!, /itself root/)
})

test('faults are listed until the release that fixed them', () => {
  const faults = (version: string) => checkVersion(version).warn?.match(/Before /g)?.length ?? 0
  assert.equal(faults('3.5.3'), 15)
  assert.equal(faults('3.5.28'), 6)
  assert.equal(faults('3.6.14'), 2)
  assert.equal(faults('3.6.15'), 1)
})

test('the features of each release match the release notes', () => {
  const of = (what: Parameters<typeof supports>[1], ...versions: string[]) =>
    versions.filter(version => supports(version, what))
  assert.deepEqual(of('etcdutl', '3.4.45', '3.5.3', '3.6.0'), ['3.5.3', '3.6.0'])
  assert.deepEqual(of('nonLearnerReadyz', '3.4.45', '3.5.18', '3.5.19', '3.6.0'), ['3.5.19', '3.6.0'])
  assert.deepEqual(of('allowedCnList', '3.4.45', '3.5.14', '3.5.15', '3.6.0'), ['3.5.15', '3.6.0'])
  assert.deepEqual(of('bumpRevision', '3.4.26', '3.4.27', '3.5.9', '3.5.10'), ['3.4.27', '3.5.10'])
  const around = ['3.4.45', '3.5.36', '3.5.37', '3.6.17', '3.6.18', '3.7.0']
  assert.deepEqual(of('privatePrefixes', ...around), ['3.5.37', '3.6.18', '3.7.0'])
  assert.deepEqual(around.slice(0, 4).map(releaseWithoutLeak), ['3.5.37', '3.5.37', '3.6.18', '3.6.18'])
  assert.deepEqual(of('featureGates', '3.4.23', '3.5.33', '3.6.0', '3.7.0'), ['3.6.0', '3.7.0'])
  assert.deepEqual(of('onlyV3Discovery', '3.5.33', '3.6.17', '3.7.0'), ['3.7.0'])
})

test('versions are compared as numbers, not as text', async () => {
  assert.ok(compareVersions('3.5.9', '3.5.10') < 0)
  assert.ok(compareVersions('3.10.0', '3.9.9') > 0)
  assert.equal(minor('3.10.2'), '3.10')
  await fc.assert(
    fc.property(fc.nat(999), fc.nat(999), fc.nat(999), (a, b, c) => {
      assert.equal(compareVersions(`${a}.${b}.${c}`, `${a}.${b}.${c}`), 0)
      assert.ok(compareVersions(`${a}.${b}.${c}`, `${a}.${b}.${c + 1}`) < 0)
    }),
  )
})

test('random text is refused as a version', async () => {
  await fc.assert(
    fc.property(fc.string(), text => {
      assert.ok(checkVersion(text).refuse || /^3\.[4567]\.\d+$/.test(text))
    }),
  )
})

const etcd = (keys: string) => loaded(withLines(`etcd: { ${keys} }`))[0]!

test('the default version keeps clients in their prefixes, and has built-in checksums', () => {
  const [cluster] = loaded(withLines('access: { billing: /billing/ }'))
  assert.ok(supports(cluster!.etcd.version, 'privatePrefixes'))
  assert.deepEqual(cluster!.warnings, [])
  for (const architecture of ['amd64', 'arm64'] as const) assert.ok(expectedSha256(cluster!, architecture))
})

test('a client with a prefix gets a warning if the version leaks', () => {
  const warnings = (...lines: string[]) =>
    loaded(withLines('etcd: { version: 3.6.17 }', ...lines))[0]!
      .warnings.map(({ message }) => message)
      .filter(message => !message.includes('etcd.version: '))
  assert.match(warnings('access: { billing: /billing/ }').join(), /keys after its own prefix.*Upgrade to/)
  assert.deepEqual(warnings('access: { k8s: { kubernetes: true } }'), [])
  assert.deepEqual(warnings('access: { billing: /billing/ }', 'authentication: false'), [])
})

test('the inventory’s checksum overrides the built-in checksum', () => {
  const pinned = 'b414b27a5ad05f7cb01395c447c85d3227e3fb1c176e51757a283b817f645ccc'
  assert.equal(expectedSha256(etcd('version: 3.5.16'), 'amd64'), pinned)
  const own = 'AB'.repeat(32)
  assert.equal(expectedSha256(etcd(`version: 3.5.16, sha256: ${own}`), 'amd64'), own.toLowerCase())
})

test('an unknown sum is a usage error that shows how to look it up and where to write it', () =>
  assert.throws(
    () => expectedSha256(etcd('version: 3.5.30'), 's390x'),
    ({ exit, message, details }: Problem) => {
      assert.equal(exit, 2)
      assert.equal(message, 'no sha256 is known for etcd 3.5.30 on s390x')
      assert.match(
        adviceText(details.next),
        /^curl -fsSL https:\/\/github\.com\/etcd-io\/etcd\/releases\/download\/v3\.5\.30\/SHA256SUMS \| grep etcd-v3\.5\.30-linux-s390x\.tar\.gz\n.*sha256: \{ s390x/,
      )
      return true
    },
  ))

test('every pinned sum is a distinct sha256 of a version that may be installed', () => {
  const lines = SHA256SUMS.trim().split('\n')
  const sums = lines.map(line => {
    const [, sum, version] =
      /^([0-9a-f]{64}) {2}etcd-v(\S+)-linux-(amd64|arm64|ppc64le)\.tar\.gz$/.exec(line) ?? []
    assert.equal(checkVersion(version ?? '').refuse, undefined, line)
    return sum
  })
  assert.equal(new Set(sums).size, lines.length)
})

test('each minor version has an upgrade from its predecessor, settings, and a checksum unless it is retired', () => {
  for (const [name, { newest, oldest, upgradeFrom, neverFixed }] of Object.entries(MINOR_VERSIONS)) {
    const previous = `3.${Number(name.slice(2)) - 1}`
    assert.deepEqual([newest, oldest, upgradeFrom].map(minor), [name, name, previous])
    assert.ok(keysOf(newest).includes('data-dir'), `etcd-keys.ts lacks ${name}`)
    assert.ok(neverFixed || SHA256SUMS.includes(`etcd-v${name}.`), `checksums.ts lacks ${name}`)
  }
})

test('a minor version without a row is an error', () => {
  assert.throws(() => minorVersionOf('3.99.0'), { exit: 5, message: /etcd 3\.99 is needed/ })
})
