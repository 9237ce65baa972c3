import { ROOT } from '../lab/paths.ts'
import type { BenchCluster } from './lab.ts'
import { type Command, zx } from './measure.ts'

/** An empty script, which measures the start of zx. */
export const EMPTY = `${ROOT}test/bench/empty.ts`

/** A runbook with --yes. */
export const runbook = (name: string, inventory: string, ...flags: string[]): Command =>
  zx(`runbooks/${name}.ts`, '--hosts', inventory, ...flags)

/** The whole chain. */
export const chain = (inventory: string): Command => runbook('all', inventory, '--yes')

/** A dry run. It exits with 10 if it finds changes. */
export const preview = (name: string, inventory: string, ...flags: string[]): Command => {
  const { words } = runbook(name, inventory, ...flags, '--dry-run')
  return { words: ['sh', '-c', '"$@" || [ $? = 10 ]', 'sh', ...words] }
}

/** Opens connections to new hosts. */
export const connecting = (inventory: string): Command => preview('00-preflight', inventory)

const sh = (script: string, ...words: string[]): Command => ({
  words: ['sh', `${ROOT}test/bench/floor/${script}`, ...words],
})

const names = (hosts: { name: string }[]): string => hosts.map(({ name }) => name).join(' ')

/** Creates a cluster with plain sh over parallel ssh, without checks. */
export const floorFresh = ({ cluster, etcd, sshConfig, files }: BenchCluster): Command => {
  const told = (hosts: { name: string; address: string }[]) =>
    hosts.map(({ name, address }) => `${name}=${address}`).join(' ')
  const roles = [told(cluster.members), told(cluster.loadBalancers)]
  return sh('fresh.sh', sshConfig, files, cluster.name, etcd.version, etcd.url, ...roles)
}

/** Reads each host once, over parallel ssh. */
export const floorProbe = ({ cluster, sshConfig }: BenchCluster): Command =>
  sh('probe.sh', sshConfig, names(cluster.members), names(cluster.loadBalancers))

/** A login to each host. */
export const bareSsh = (sshConfig: string, hosts: { name: string }[], most = 0): Command =>
  sh('true.sh', sshConfig, names(hosts), String(most))

/** Saves and test-restores a snapshot on a member, and fetches it to `file`. */
export const floorBackup = ({ sshConfig }: BenchCluster, member: string, file: string): Command =>
  sh('backup.sh', sshConfig, member, file)

/** The same, without the fetch. */
export const floorScheduledBackup = ({ sshConfig }: BenchCluster, member: string): Command =>
  sh('scheduled-backup.sh', sshConfig, member)

/** Copies `file` to all members, and restores it there. No member stops. */
export const floorRestore = ({ cluster, sshConfig }: BenchCluster, file: string): Command =>
  sh('restore.sh', sshConfig, names(cluster.members), file)
