import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { usage } from '../../../lib/errors/problem.ts'
import { directory } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { inspectMember } from '../cluster/state.ts'
import { commandOf } from '../config/formats.ts'
import type { Architecture, ClusterSpec } from '../inventory/cluster.ts'
import { binary, releaseDirectory, unitFile } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { archiveName, expectedSha256 } from './checksums.ts'
import { BINARIES, matchesManifest } from './manifest.ts'
import { blockedPackageUnit, etcdPackages } from './packages.ts'

/** The architectures of etcd's releases, by the output of `uname -m`. */
export const ARCHITECTURES: Record<string, Architecture> = {
  x86_64: 'amd64',
  aarch64: 'arm64',
  ppc64le: 'ppc64le',
  s390x: 's390x',
}

/** The binaries of an etcd version. etcdutl came with 3.5. */
export const binariesOf = (version: string) =>
  BINARIES.filter(name => name !== 'etcdutl' || supports(version, 'etcdutl'))

/** The path of the binary that reads and restores snapshots. */
export const snapshotTool = (cluster: ClusterSpec): string =>
  binary(cluster, supports(cluster.etcd.version, 'etcdutl') ? 'etcdutl' : 'etcdctl')

/** The binaries of `etcd.version`, from the source that `install.from` names. */
export const etcdBinaries = ({ cluster }: Host): Resource[] => [
  directory(cluster.install.directory),
  ...(cluster.install.from === 'package' ? [...blockedPackageUnit(), etcdPackages] : [release]),
]

/** A release in its own directory, from an archive with a known SHA-256. */
const release: Resource = async host => {
  const { cluster } = host
  const { etcd, install } = cluster
  const target = releaseDirectory(cluster)
  if (await matchesManifest(host, target, `${target}/.manifest`)) return

  const machine = (await host.output('uname -m || read_failed uname')) ?? 'x86_64'
  const architecture = ARCHITECTURES[machine] ?? (machine as Architecture)
  const sha256 = expectedSha256(cluster, architecture)
  const urls = [install.url, install.fallbackUrl].flatMap(site =>
    site ? archiveUrl(site, etcd.version, architecture) : [],
  )
  const sources =
    install.from === 'push' ? upload(() => readFileSync(localArchive(cluster, architecture))) : urls
  return {
    resource: `release ${target}`,
    how: `install ${etcd.version}`,
    script: sh`install_release ${target} ${etcd.version} ${architecture} ${sha256} ${sources}`,
    timeout: 600,
  }
}

const archiveUrl = (site: string, version: string, architecture: Architecture): string =>
  `${site}/v${version}/${archiveName(version, architecture)}`

const localArchive = ({ etcd, install }: ClusterSpec, architecture: Architecture): string => {
  const path = join(install.archives, archiveName(etcd.version, architecture))
  if (existsSync(path)) return path
  throw usage(`${path} is missing`, {
    because: 'with install.from: push, this machine uploads the archive to the hosts',
    next: `download it, or set install.archives to its directory:\n${commandLine(['curl', '-fL', '--create-dirs', '-o', path, archiveUrl(install.url, etcd.version, architecture)])}`,
  })
}

/** @throws Problem exit 2 unless some architecture has a known SHA-256 and, for `install.from: push`, a local archive */
export const requireArchive = (cluster: ClusterSpec): void => {
  const { from } = cluster.install
  if (from === 'package') return
  const requireFor = (architecture: Architecture) => {
    const sha256 = expectedSha256(cluster, architecture)
    return from === 'push' ? localArchive(cluster, architecture) : sha256
  }
  if (!Object.values(ARCHITECTURES).some(one => attempt(() => requireFor(one)))) requireFor('amd64')
}

/** The etcd that the member's unit starts, or else the inventory's. In 3.4, `etcdutl` is the path of etcdctl. */
export const installedEtcd = async (host: Host) => {
  const { settingsTexts } = await inspectMember(host)
  const [path = binary(host.cluster, 'etcd')] = commandOf(settingsTexts[unitFile] ?? '')
  const version =
    /\/(\d+\.\d+\.\d+)\/etcd$/.exec(path)?.[1] ??
    /^etcd Version: (\S+)/m.exec((await host.output(sh`${path} --version`)) ?? '')?.[1] ??
    host.cluster.etcd.version
  return { path, version, etcdutl: `${posix.dirname(path)}/${binariesOf(version).at(-1)}` }
}
