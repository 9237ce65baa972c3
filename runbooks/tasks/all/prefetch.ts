import { dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { osPackage } from '../../../lib/resources/packages.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { hasUnverifiedChange } from '../../../lib/steps/rolling-restart.ts'
import { etcdUser } from '../../02-unit.ts'
import { missingCopyProgram } from '../../etcd/backup/copy.ts'
import { backupsOn } from '../../etcd/backup/manifest.ts'
import { copyServiceResources, lastCopyOf, noCopyService } from '../../etcd/backup/restic/service.ts'
import { removalOfOldMetrics } from '../../etcd/backup/service.ts'
import { otherDirectories } from '../../etcd/backup/unlisted.ts'
import { conflictingSettings } from '../../etcd/cluster/conflicting-settings.ts'
import { backupsHang } from '../../etcd/cluster/disk-space.ts'
import { hasBackupDirectory } from '../../etcd/cluster/mounts.ts'
import { differenceFromFiles, readProcess } from '../../etcd/cluster/process.ts'
import { inventoryQuota } from '../../etcd/cluster/quota.ts'
import { inspect, leader } from '../../etcd/cluster/state.ts'
import { refusesWrites } from '../../etcd/cluster/writes.ts'
import { needrestartOverride } from '../../etcd/config/needrestart.ts'
import { findingsOn } from '../../etcd/health/preflight/findings.ts'
import { unownedCredentials } from '../../etcd/health/unowned-credentials.ts'
import { harmlessDebianPackage } from '../../etcd/install/debian-package.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'
import * as paths from '../../etcd/inventory/paths.ts'
import { readDrains } from '../../etcd/network/drain.ts'
import { oldWorkers, unloadedFiles } from '../../etcd/network/haproxy.ts'
import { dropInValues } from '../../etcd/network/haproxy-config.ts'
import { revokeSerials } from '../../etcd/pki/revocation.ts'
import { serialsOf } from '../../etcd/pki/serial-record.ts'
import { optionalSystemTrust } from '../../etcd/pki/trusted-cas.ts'
import { testOnLoadBalancer, testOnMember } from '../../etcd/service/certificate-test.ts'

/**
 * Reads what runbooks 00 to 08 compare, in two round trips instead of twelve.
 * It only fills the cache. A step reads a fact that is missing here, and reports its own errors.
 */
export const prefetch = async (cluster: Cluster): Promise<void> => {
  const { members, loadBalancers } = cluster
  await Promise.allSettled([
    ...hostsOf(cluster).flatMap(host => [readFiles(host), optionalSystemTrust(host), serialsOf(host)]),
    ...members.flatMap(host => [
      etcdUser(host),
      readProcess(host),
      backupsHang(host),
      compare(host, revokeSerials([])),
    ]),
    ...loadBalancers.flatMap(host => [osPackage('haproxy')(host), readDrains(host), dropInValues(host)]),
    ...loadBalancers.flatMap(host => [oldWorkers(host), unloadedFiles(host)]),
    ...hostsOf(cluster).map(host => needrestartOverride(host.role === 'member' ? 'etcd' : 'haproxy')(host)),
    ...members.map(host => compare(host, harmlessDebianPackage())),
    ...members.map(readCopyService),
    ...members.map(removalOfOldMetrics),
    otherDirectories(cluster),
    missingCopyProgram(members),
    unownedCredentials(cluster),
    inspect(cluster).then(state =>
      Promise.all([
        // These wait for `backupsHang`. Outside this list, they would cost a fast host its own round trip.
        ...members.flatMap(host => [backupsOn(host), hasBackupDirectory(host)]),
        findingsOn([...state.members, ...loadBalancers], { dryRun: true }),
        conflictingSettings(state.members),
        ...state.members.map(differenceFromFiles),
        leader(state) && refusesWrites(state),
        loadTemplates(cluster),
      ]),
    ),
  ])
}

/** The first use of a template takes 50 ms. After two turns of the event loop the reads are sent, and the run only waits. */
const loadTemplates = async (cluster: Cluster) => {
  await setImmediate()
  await setImmediate()
  inventoryQuota(cluster)
}

const readCopyService = async (host: Host) => {
  const { elsewhere } = host.cluster.backup
  if (!elsewhere) return noCopyService(host)
  return Promise.all([compare(host, copyServiceResources(host, elsewhere)), lastCopyOf(host)])
}

const readFiles = (host: Host) => {
  const { texts, files, units } = host.role === 'member' ? onMember(host.cluster) : ON_LOAD_BALANCER
  const firewall = [
    ...Object.values(paths.firewallRules),
    paths.firewallUnitFile,
    paths.firewallProgram(host.cluster),
  ]
  const test = host.role === 'member' ? testOnMember : testOnLoadBalancer
  const all = ['/etc/hosts', ...texts, ...files]
  return Promise.all([
    ...['/etc/hosts', paths.moveMarker, ...firewall, ...texts].map(host.text),
    ...[...all, ...all.map(dirname)].map(host.file),
    ...units.map(host.unit),
    ...[paths.firewallUnit, test.unit, ...units].map(unit => hasUnverifiedChange(host, unit)),
  ])
}

const onMember = (cluster: Cluster) => {
  const pairs = (['server', 'peer', 'client'] as const).map(paths.pair)
  const binaries = ['etcd', 'etcdctl', 'etcdutl'] as const
  return {
    texts: [
      ...paths.startupFiles,
      paths.certificateRecord.member,
      paths.removedClusterDropIn,
      paths.profileFile,
      `${paths.releaseDirectory(cluster)}/.manifest`,
      ...pairs.flatMap(({ certificate, directory }) => [certificate, `${directory}/.sums`]),
    ],
    files: [
      ...[cluster.install.directory, paths.wrapperFile(cluster)],
      ...binaries.flatMap(name => [paths.binary(cluster, name), `${cluster.install.bin}/${name}`]),
      ...[paths.tmpfilesOverride, paths.startedLink, paths.revokedFile, ...pairs.map(({ key }) => key)],
      paths.backupScript(cluster),
      paths.metricsScript(cluster),
      ...[paths.backupService, paths.backupTimer].map(unit => `/etc/systemd/system/${unit}`),
    ],
    units: [paths.backupTimer, paths.backupService],
  }
}

const ON_LOAD_BALANCER = {
  texts: [
    paths.balancerSsl.ca,
    paths.certificateRecord.loadBalancer,
    paths.haproxyConfig,
    paths.keepalivedConfig,
    ...['tls.crt', '.sums'].map(name => `${paths.balancerSsl.pairDirectory}/${name}`),
  ],
  files: [paths.haproxyDropIn, paths.balancerSsl.check],
  units: [paths.haproxyUnit],
}
