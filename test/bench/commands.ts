import { ROOT } from '../lab/paths.ts'
import type { BenchCluster } from './lab.ts'
import { type Command, zx } from './measure.ts'

/** A script without a word in it: what starting zx costs. */
export const EMPTY = `${ROOT}test/bench/empty.ts`

/** A runbook on an inventory, agreed to. */
export const runbook = (name: string, inventory: string, ...flags: string[]): Command =>
  zx(`runbooks/${name}.ts`, '--hosts', inventory, ...flags)

/** The whole chain. */
export const chain = (inventory: string): Command => runbook('all', inventory, '--yes')

/** Logs in to new hosts, as the chain would, and leaves them as they are; a dry run says by 10 that there is something to do. */
export const connecting = (inventory: string): Command => {
  const { words } = runbook('00-preflight', inventory, '--dry-run')
  return { words: ['sh', '-c', '"$@"; [ $? = 10 ]', 'sh', ...words] }
}

const sh = (script: string, ...words: string[]): Command => ({
  words: ['sh', `${ROOT}test/bench/floor/${script}`, ...words],
})

const names = (hosts: { name: string }[]): string => hosts.map(({ name }) => name).join(' ')

/** A cluster from nothing by plain sh over parallel ssh, without a look or a check. */
export const floorFresh = ({ cluster, etcd, sshConfig, files }: BenchCluster): Command => {
  const told = (hosts: { name: string; address: string }[]) =>
    hosts.map(({ name, address }) => `${name}=${address}`).join(' ')
  const roles = [told(cluster.members), told(cluster.loadBalancers)]
  return sh('fresh.sh', sshConfig, files, cluster.name, etcd.version, etcd.url, ...roles)
}

/** One look at each host for everything, by parallel ssh. */
export const floorProbe = ({ cluster, sshConfig }: BenchCluster): Command =>
  sh('probe.sh', sshConfig, names(cluster.members), names(cluster.loadBalancers))

/** A login to each host. */
export const bareSsh = (sshConfig: string, hosts: { name: string }[], most = 0): Command =>
  sh('true.sh', sshConfig, names(hosts), String(most))
