import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { refused, usage } from '../../../lib/errors/problem.ts'
import { asName, hasForm, isPath, VERSION } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { inspectMember } from '../cluster/state.ts'
import { commandOf } from '../config/formats.ts'
import { type Architecture, archiveName, expectedSha256 } from '../inventory/checksums.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { binary, unitFile } from '../inventory/paths.ts'
import { compareVersions, minor, supports } from '../inventory/releases.ts'
import { BINARIES } from './manifest.ts'

/** The architectures of etcd's releases, by the output of `uname -m`. */
export const ARCHITECTURES = new Map<string, Architecture>([
  ['x86_64', 'amd64'],
  ['aarch64', 'arm64'],
  ['ppc64le', 'ppc64le'],
  ['s390x', 's390x'],
])

/** The binaries of an etcd version. etcdutl came with 3.5. */
export const binariesOf = (version: string) =>
  BINARIES.filter(name => name !== 'etcdutl' || supports(version, 'etcdutl'))

/** The path of the binary that reads and restores snapshots. */
export const snapshotTool = (cluster: ClusterSpec): string =>
  binary(cluster, supports(cluster.etcd.version, 'etcdutl') ? 'etcdutl' : 'etcdctl')

/** `machine` is the output of `uname -m`. */
export const notReleasedFor = (machine: string, where = '') =>
  refused(`etcd is not released for ${asName(machine)}${where}`, {
    because: `its archives are for ${[...ARCHITECTURES.values()].join(', ')}`,
    next: 'use another machine',
  })

/** @throws Problem exit 5 if etcd has no archive for the host */
export const architectureOf = async (host: Host): Promise<Architecture> => {
  const machine = await host.output('uname -m')
  const architecture = ARCHITECTURES.get(machine)
  if (!architecture) throw notReleasedFor(machine, `, which ${host.name} has`)
  return architecture
}

/** Where a host gets the archive of `etcd.version`: from one of `urls`, or as an upload. @throws Problem exit 2 */
export const archiveFor = async (host: Host) => {
  const { etcd, install } = host.cluster
  const architecture = await architectureOf(host)
  const sites = install.from === 'push' ? [] : [install.url, install.fallbackUrl]
  const sha256 = expectedSha256(host.cluster, architecture)
  const local = install.from === 'push' ? localArchive(host.cluster, architecture) : ''
  return {
    name: archiveName(etcd.version, architecture),
    sha256,
    urls: sites.flatMap(site => (site ? archiveUrl(site, etcd.version, architecture) : [])),
    local: upload(() => readFileSync(local)),
    folder: `etcd-v${etcd.version}-linux-${architecture}`,
  }
}

export const archiveUrl = (site: string, version: string, architecture: Architecture): string =>
  `${site}/v${version}/${archiveName(version, architecture)}`

const localArchive = ({ etcd, install }: ClusterSpec, architecture: Architecture): string => {
  const path = join(install.archives, archiveName(etcd.version, architecture))
  if (existsSync(path)) return path
  throw usage(`${path} is missing`, {
    because: 'with install.from: push, this machine uploads the archive to the hosts',
    next: [
      'download it, or set install.archives to its directory:',
      command`curl -fL --create-dirs -o ${path} ${archiveUrl(install.url, etcd.version, architecture)}`,
    ],
  })
}

/** The members may still have an earlier patch release. Most runs then need no other archive. */
const hasEarlierArchive = ({ etcd, install }: ClusterSpec): boolean =>
  (attempt(() => readdirSync(install.archives)) ?? []).some(name => {
    const version = /^etcd-v([\d.]+)-linux-/.exec(name)?.[1]
    return version && minor(version) === minor(etcd.version) && compareVersions(version, etcd.version) < 0
  })

/** @throws Problem exit 2 unless some architecture has a known SHA-256 and, for `install.from: push`, a local archive */
export const requireArchive = (cluster: ClusterSpec): void => {
  const { from } = cluster.install
  if (from === 'package') return
  const requireFor = (architecture: Architecture) => {
    const sha256 = expectedSha256(cluster, architecture)
    return from === 'push' && !hasEarlierArchive(cluster) ? localArchive(cluster, architecture) : sha256
  }
  if (![...ARCHITECTURES.values()].some(one => attempt(() => requireFor(one)))) requireFor('amd64')
}

/**
 * The etcd that the member's unit starts. In 3.4, `etcdutl` is the path of etcdctl.
 * `isAssumed`: the host shows no version, so this is the inventory's.
 */
export const installedEtcd = async (host: Host) => {
  const { cluster, settingsTexts } = await inspectMember(host)
  const [inUnit] = commandOf(settingsTexts[unitFile] ?? '')
    .slice(0, 1)
    .filter(isPath)
  const path = inUnit ?? binary(cluster, 'etcd')
  const inPath = /\/(\d+\.\d+\.\d+)\/etcd$/.exec(path)?.[1]
  const found = inPath
    ? inUnit && inPath
    : /^etcd Version: (\S+)/m.exec(await host.output(sh`${path} --version 2>/dev/null || :`))?.[1]
  const isAssumed = !hasForm(found, VERSION)
  const version = isAssumed ? cluster.etcd.version : found!
  return { path, version, isAssumed, etcdutl: `${posix.dirname(path)}/${binariesOf(version).at(-1)}` }
}
