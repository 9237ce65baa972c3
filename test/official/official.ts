import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { $ } from 'zx'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { usage } from '../../lib/errors/problem.ts'
import { attempt } from '../../lib/util/functions.ts'
import { archiveUrl } from '../../runbooks/etcd/install/release.ts'
import { type Architecture, expectedSha256 } from '../../runbooks/etcd/inventory/checksums.ts'
import { DEFAULT_VERSION, RELEASES_URL } from '../../runbooks/etcd/inventory/releases.ts'
import { OFFICIAL, ROOT } from '../lab/paths.ts'
import { architecture } from '../lab/releases.ts'
import { complain, doing } from '../lab/tell.ts'
import { runBats } from '../runner/bats.ts'
import { asked, parseOptions, VALUE } from '../runner/command-line.ts'
import { useCleanEnvironment } from '../runner/environment.ts'
import { skipLines } from '../runner/failures.ts'
import { download } from './download.ts'

const HELP = `Downloads the official archive of etcd ${DEFAULT_VERSION} into test/lab/mirror, and checks it against the built-in checksum.
Then runs all.ts, a backup, a restore, the test of a client's prefix and the life cycle test on labs. Fails without a network.

  npm run test:official                     download from ${RELEASES_URL}
  npm run test:official -- --url URL        download from a mirror with the same paths
  npm run test:official -- --url URL --etcd VERSION --sha256 SUM
                                            test this command with a stand-in archive, which is not kept
  KEEP_LAB=1 npm run test:official          keep the lab for debugging`

useCleanEnvironment()
const options = asked(HELP, () => {
  const given = parseOptions('test:official', wordsAfter(import.meta.url), {
    url: VALUE,
    etcd: VALUE,
    sha256: VALUE,
  })
  if (given !== 'help' && (given.etcd || given.sha256) && !(given.url && given.etcd && given.sha256))
    throw usage('A stand-in archive needs --url, --etcd and --sha256.', {
      next: 'npm run test:official -- --help',
    })
  return given
})

$.cwd = ROOT

/** The life cycle starts with this release, where its checksum is built in. */
const UPGRADED = '3.6.18'
const isStandIn = Boolean(options.sha256)
const version = options.etcd || DEFAULT_VERSION
const arch = (await architecture()) as Architecture
const url = archiveUrl(options.url || RELEASES_URL, version, arch)
// Other suites would take a stand-in in test/lab/mirror for an official archive.
const directory = isStandIn ? mkdtempSync(`${tmpdir()}/etcd-stand-in-`) : OFFICIAL

try {
  const sha256 = options.sha256 || expectedSha256({ etcd: { version, sha256: {} } }, arch)
  await doing(`Download etcd ${version}, and check its sha256`, arch, () => download(url, sha256, directory))
  const earlier =
    !isStandIn && attempt(() => expectedSha256({ etcd: { version: UPGRADED, sha256: {} } }, arch))
  if (earlier)
    await doing(`Download etcd ${UPGRADED}, for the upgrade`, arch, () =>
      download(archiveUrl(options.url || RELEASES_URL, UPGRADED, arch), earlier, directory),
    )
  console.log(
    'Running all.ts, a backup, a restore, the test of a prefix and the life cycle test. This takes a few minutes.',
  )
  let passed = 0
  let failed = 0
  for (const [name, file] of [
    ['official', 'test/official/official.bats'],
    ['official-private-prefix', 'test/e2e/private-prefix.bats'],
    ['official-life-cycle', 'test/e2e/life-cycle.bats'],
  ] as const) {
    const result = await runBats(file, `${ROOT}test/results/${name}.xml`, {
      ETCD_RUNBOOKS_ARCHIVES: directory,
      ETCD_RUNBOOKS_ETCD: version,
      STAND_IN: isStandIn ? '1' : '',
    })
    if (result.failed) console.log(`${result.output}\nThe whole output is in test/results/${name}.log`)
    for (const line of skipLines(result.skipped)) console.log(line)
    passed += result.passed
    failed += result.failed
  }
  console.log(`The archive came from ${url}`)
  const subject = isStandIn
    ? `a stand-in for etcd ${version}. This run did NOT test an official archive`
    : `the official archive of etcd ${version} for ${arch}`
  console.log(`${passed} passed, ${failed} failed with ${subject}`)
  process.exitCode = failed ? 1 : 0
} catch (error) {
  process.exitCode = complain(error)
} finally {
  if (isStandIn) rmSync(directory, { recursive: true })
}
