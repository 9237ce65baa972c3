import { dirname } from 'node:path'
import { type Cluster, type Host, onAll } from '../core/host.ts'
import { hasUnverifiedChange } from '../core/rolling-restart.ts'
import { hostsOf } from '../inventory/cluster.ts'
import * as paths from '../inventory/paths.ts'
import { inspect } from './state.ts'

/**
 * Reads the files that runbooks 00 to 08 compare, in one round trip. That halves the round trips of a run with nothing to do.
 * It only fills the cache: a path that is missing here is read when a step needs it.
 */
export const prefetch = (cluster: Cluster) =>
  Promise.all([inspect(cluster), onAll(hostsOf(cluster), readFiles)])

const readFiles = (host: Host) => {
  const { texts, files, units } = host.role === 'member' ? onMember(host.cluster) : ON_LOAD_BALANCER
  const firewall = [
    ...Object.values(paths.firewallRules),
    paths.firewallUnitFile,
    paths.firewallProgram(host.cluster),
  ]
  const all = ['/etc/hosts', ...texts, ...files]
  return Promise.all([
    ...['/etc/hosts', ...firewall, ...texts].map(host.text),
    ...[...all, ...all.map(dirname)].map(host.file),
    ...units.map(host.unit),
    ...[paths.firewallUnit, ...units].map(unit => hasUnverifiedChange(host, unit)),
  ])
}

const onMember = (cluster: Cluster) => {
  const pairs = (['server', 'peer', 'client'] as const).map(paths.pair)
  const binaries = ['etcd', 'etcdctl', 'etcdutl'] as const
  return {
    texts: [
      ...paths.startupFiles,
      paths.certificateRecord,
      `${paths.releaseDirectory(cluster)}/.manifest`,
      ...pairs.flatMap(({ certificate, directory }) => [certificate, `${directory}/.sums`]),
    ],
    files: [
      ...[cluster.install.directory, paths.profileFile, paths.wrapperFile(cluster)],
      ...binaries.flatMap(name => [paths.binary(cluster, name), `${cluster.install.bin}/${name}`]),
      ...[paths.startedLink, paths.revokedFile, ...pairs.map(({ key }) => key)],
      ...[paths.backupDirectory(cluster), paths.backupScript(cluster)],
      ...[paths.backupService, paths.backupTimer].map(unit => `/etc/systemd/system/${unit}`),
    ],
    units: [paths.backupTimer],
  }
}

const ON_LOAD_BALANCER = {
  texts: [paths.balancerSsl.ca, paths.haproxyConfig, paths.keepalivedConfig],
  files: [paths.haproxyDropIn],
  units: [paths.haproxyUnit],
}
