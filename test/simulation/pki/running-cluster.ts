import { join } from 'node:path'
import { settingsFiles } from '../../../runbooks/04-cluster.ts'
import pki from '../../../runbooks/05-pki.ts'
import { inspectMember } from '../../../runbooks/etcd/cluster/state.ts'
import type { TlsPhase } from '../../../runbooks/etcd/config/etcd-yaml.ts'
import type { EtcdStyle } from '../../../runbooks/etcd/inventory/cluster.ts'
import { runningEtcd } from '../etcd.ts'
import { loaded } from '../inventory.ts'
import { type More, simulate } from '../simulation.ts'
import { temporaryFolder } from '../temporary-folder.ts'

type Setup = More & { phase?: TlsPhase; style?: EtcdStyle; loadBalancer?: boolean; isSingle?: boolean }

/** One or three empty simulated members, with a temporary PKI directory. */
export const emptyCluster = ({ style = 'file', loadBalancer, isSingle, ...more }: Setup = {}) => {
  const folder = temporaryFolder()
  const demo = loaded(`clusters:
  demo:
    members: { etcd1: 10.0.0.11${isSingle ? '' : ', etcd2: 10.0.0.12, etcd3: 10.0.0.13'} }
    ${loadBalancer ? 'loadBalancers: { lb1: 10.0.0.21 }' : ''}
    etcd: { style: ${style} }`)[0]!
  demo.pki.directory = join(folder, 'pki', 'demo')
  demo.inventory = { ...demo.inventory, directory: folder }
  return { w: simulate(demo, more), demo, folder }
}

/** The same members with certificates, serving in this phase. */
export const runningCluster = async ({ phase = 'tls', ...setup }: Setup = {}) => {
  const site = emptyCluster(setup)
  // With packages, a restart does not need installed binaries.
  site.demo.install.from = 'package'
  await site.w.run(async ({ include, ensure, members }) => {
    await include(pki)
    await ensure('Start', members, async host => [
      ...settingsFiles(await inspectMember(host), phase),
      runningEtcd,
    ])
  })
  site.w.log.length = 0
  return site
}

/** The writes and restarts in a log: `etcd1 put_pair server`. */
export const changesIn = (log: string[]): string[] =>
  log.flatMap(
    line =>
      /^(\w+): (?:systemctl )?(put_pair|put_file|restart) (?:--\S+ )?(?:\S*\/)?(\S+)/
        .exec(line)
        ?.slice(1)
        .join(' ') ?? [],
  )
