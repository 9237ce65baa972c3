import { basename, dirname } from 'node:path'
import { file, isManaged, sha256, UNITS } from '../../../lib/resources/files.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { noCopyService } from '../../etcd/backup/restic/service.ts'
import { noMetrics } from '../../etcd/backup/service.ts'
import { template } from '../../etcd/config/template.ts'
import { BINARIES } from '../../etcd/install/manifest.ts'
import * as paths from '../../etcd/inventory/paths.ts'
import { noHostsEntries } from '../../etcd/network/hostnames.ts'
import { noSystemTrust } from '../../etcd/pki/trusted-cas.ts'
import { readDiscoveryTls } from '../../etcd/service/discovery.ts'

// The files of docs/hosts.md. Each machine is searched for all of them, because the inventory may have changed.

const { balancerSsl, sslDirectory } = paths
const PAIRS = [
  ...(['server', 'peer', 'client'] as const).map(name => paths.pair(name).directory),
  balancerSsl.pairDirectory,
]
/** systemd records here when the timer last ran. */
const TIMER_STAMP = `/var/lib/systemd/timers/stamp-${paths.backupTimer}`

/** The names in a directory that match a shell pattern, as paths. */
export const pathsIn = async (host: Host, directory: string, pattern: string): Promise<string[]> =>
  linesOf(await host.output(sh`ignore_missing find -H ${directory} -mindepth 1 -maxdepth 1 -name ${pattern}`))
    .filter(path => isPath(path) && dirname(path) === directory)
    .sort()

/** Removes a managed file or link, and restores the file that it replaced. Anything else at that path stays. */
const asBefore =
  (path: string, isOwn = isManaged): Resource =>
  async host => {
    const copy = `${path}.before`
    const [found, isOwnFile, before, isOwnCopy] = await Promise.all([
      host.file(path),
      isOwn(host, path),
      host.file(copy),
      isOwn(host, copy),
    ])
    if (found && !isOwnFile) return
    const change = { resource: `file ${path}`, daemonReload: path.startsWith(UNITS) }
    if (before && !isOwnCopy)
      return { ...change, how: 'restore from .before', script: sh`restore_before ${path}` }
    return found && { ...change, how: 'remove', script: sh`remove_file ${path}` }
  }

const linkAsBefore = (link: string, isOwnTarget: (target: string) => boolean | Promise<boolean>) =>
  asBefore(link, async (host, path) => isOwnTarget((await host.file(path))?.target ?? ''))

/** For paths that only these runbooks use. */
const deleted =
  (path: string, script = sh`rm -rf ${path}`): Resource =>
  async host => {
    const found = await host.file(path)
    return found && { resource: `${found.type} ${path}`, how: 'remove', script }
  }

/** Deletes `path` if `isOwn` proves that these runbooks made it. */
const deletedIf =
  (path: string, isOwn: (host: Host) => Promise<unknown>, script = sh`remove_file ${path}`): Resource =>
  async host =>
    (await isOwn(host)) ? deleted(path, script)(host) : undefined

/** The versions of a key pair. Each has the checksums that `put_pair` writes. */
const versionsOf = async (host: Host, link: string) => {
  const found = await pathsIn(host, dirname(link), `.${basename(link)}-????????`)
  const sums = await Promise.all(found.map(path => host.file(`${path}/.sums`)))
  return found.filter((_, at) => sums[at])
}

/** These files have no header. They count as managed if they equal the files of the inventory. */
const discoveryFiles = ({ cluster }: Host): Resource[] =>
  (attempt(() => readDiscoveryTls(cluster)) ?? []).map(({ path, text }) =>
    deletedIf(path, async host => (await host.file(path))?.sha256 === sha256(text)),
  )

/** CA files have no header. They count as managed next to a managed key pair, so the pairs are removed last. */
const certificates = async (host: Host): Promise<Resource[]> => {
  const pairs = await Promise.all(PAIRS.map(link => versionsOf(host, link)))
  const caFiles = [paths.clientCaFile, paths.peerCaFile, paths.revokedFile, balancerSsl.ca].filter(path =>
    pairs.flat().some(pair => dirname(pair) === dirname(path)),
  )
  return [
    ...caFiles.map(path => deleted(path, sh`remove_file ${path}`)),
    ...discoveryFiles(host),
    ...PAIRS.map(link => linkAsBefore(link, target => target.startsWith(`.${basename(link)}-`))),
    ...pairs.flat().map(pair => deleted(pair)),
  ]
}

const binaries = async (host: Host): Promise<Resource[]> => {
  const { directory, bin } = host.cluster.install
  const hasManifest = (release: string) => host.file(`${release}/.manifest`)
  const link = (name: (typeof BINARIES)[number]) =>
    linkAsBefore(`${bin}/${name}`, async to => {
      if (to === paths.program(name)) return Boolean(await host.file(paths.manifestFile(host.cluster)))
      if (!isPath(to) || !to.startsWith(`${directory}/3.`)) return false
      return Boolean(await hasManifest(dirname(to))) || !(await host.file(dirname(to)))
    })
  const release = (path: string) => deletedIf(path, () => hasManifest(path), sh`remove_release ${path}`)
  return [
    ...BINARIES.map(link),
    ...(await pathsIn(host, directory, '3.*')).map(release),
    ...(await pathsIn(host, directory, '.3.*.new')).map(download => deleted(download)),
  ]
}

/** Without the managed unit, an adopted unit or a package's unit could start an empty etcd for the old clients. */
const blockedOldUnit: Resource = async host => {
  const oldUnits = [`${paths.unitFile}.before`, `/lib/systemd/system/${paths.UNIT}`]
  const isReplaced =
    (await isManaged(host, paths.unitFile)) || (await isManaged(host, paths.packagedUnitDropIn))
  if (!isReplaced || !(await Promise.all(oldUnits.map(host.file))).some(Boolean)) return
  const values = { cluster: host.cluster.name, dataDirectory: paths.dataDirectory(host.cluster, host) }
  return file(paths.removedClusterDropIn, template('etcd.service.d/removed-cluster.conf', values))(host)
}

/** A machine without managed files, except those of the firewall. The services must be stopped first. */
export const noManagedFiles = async (host: Host): Promise<Resource[]> => {
  const { cluster } = host
  const withHeader = [
    paths.unitFile,
    paths.packagedUnitDropIn,
    paths.tmpfilesOverride,
    UNITS + paths.backupTimer,
    UNITS + paths.backupService,
    paths.haproxyDropIn,
    paths.keepalivedDropIn,
    paths.configFile,
    paths.environmentFile,
    paths.profileFile,
    ...Object.values(paths.certificateRecord),
    paths.wrapperFile(cluster),
    paths.backupScript(cluster),
    paths.metricsScript(cluster),
    paths.haproxyConfig,
    paths.keepalivedConfig,
    paths.keepalivedCheckScript,
    ...['etcd', 'haproxy', 'keepalived'].map(paths.needrestartFile),
  ]
  return [
    noCopyService,
    blockedOldUnit,
    deletedIf(TIMER_STAMP, () => isManaged(host, UNITS + paths.backupTimer)),
    ...withHeader.map(path => asBefore(path)),
    noMetrics('etcd.prom'),
    ...(await certificates(host)),
    ...(await binaries(host)),
    deleted(paths.bootstrapMarker(cluster, host)),
    deleted(paths.restoredMarker(cluster, host)),
    deleted(paths.scratchDirectory(cluster, host)),
    deleted(paths.rebootMarker),
    deleted(paths.moveMarker),
    deleted(paths.leftMarker),
    deleted(paths.restoredAccessMarker),
    deleted(paths.nodeRecord),
    noSystemTrust,
    noHostsEntries,
  ]
}

/** The directories to remove if they are empty, the inner ones first. A directory such as /usr/local/bin is left out. */
export const ownDirectories = (host: Host): string[] => {
  const { cluster } = host
  const { bin, directory } = cluster.install
  return [
    ...[bin, dirname(paths.backupScript(cluster)), directory].filter(path => path.includes('etcd')),
    ...[
      paths.packagedUnitDropIn,
      paths.haproxyDropIn,
      paths.keepalivedDropIn,
      paths.keepalivedCheckScript,
    ].map(dirname),
    paths.discoverySsl,
    sslDirectory,
    paths.etcdDirectory,
    paths.firewallDirectory,
    balancerSsl.directory,
    dirname(balancerSsl.directory),
  ]
}
