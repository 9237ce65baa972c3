import { selectClusters } from '../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import type { TestLab } from '../../reliability/lab.ts'
import { chain, preview, runbook } from '../commands.ts'
import { benchLab, inventoryWith, withCluster } from '../lab.ts'
import { type Command, timed } from '../measure.ts'
import { type Run, runOf } from '../results.ts'
import type { Bench, Part } from '../rounds.ts'
import { addBackups, addCertificates, clients, otherClusters, range } from '../size/inputs.ts'

const USUAL = { clients: 50, certificates: 100, backups: 31, clusters: 200 }

/** These have nothing to change. */
const IDLE = `00-preflight 01-install 02-unit 03-datadir 04-cluster 05-pki 06-tls 07-haproxy 08-backup
  10-upgrade 11-members 13-client-access 17-adopt all status`.split(/\s+/)

/** These would change something. 16-move is missing, because it needs a cluster that another tool runs. */
const PREVIEWS = [
  '09-restore --snapshot latest',
  '12-rotate-certificates',
  '14-maintenance',
  '15-monitoring',
  '18-reboot',
  '19-remove',
]

const NEW_CLIENTS = '13-client-access, new clients'

/** The ratios compare these with a cluster without clients. So they are measured several times. */
const COMPARED = ['all', 'status']
const ROUNDS = 7

/** Each runbook on one cluster, at the usual size and at ten times that size. */
export const size: Part = bench =>
  withCluster(async lab => {
    const empty: Run[] = []
    for (const name of COMPARED) empty.push(await measured(bench, 0, name, runbook(name, lab.inventory)))
    const usual = await grow(bench, lab, 0, 1)
    const tenfold = await grow(bench, lab, 1, 10)
    const worst = (value: (run: Run) => number) =>
      Math.max(...usual.map((run, at) => value(tenfold[at]!) / value(run)))
    const time = (runs: Run[], name: string) => runs.find(run => run.name === name)!.median
    const slowdown = (runs: Run[]) => Math.max(...COMPARED.map(name => time(runs, name) / time(empty, name)))
    return {
      runs: usual.flatMap((run, at) => [run, tenfold[at]!]),
      ratios: {
        size_time: worst(run => run.median),
        size_memory: worst(run => run.peakMb!),
        clients_50: slowdown(usual),
        clients_500: slowdown(tenfold),
        clients_new: time(usual, NEW_CLIENTS) / time(empty, 'all'),
      },
    }
  })

/** `size` is the multiple of the usual size. */
const measured = async (bench: Bench, size: number, name: string, command: Command): Promise<Run> => {
  const samples = []
  for (const _ of range(0, COMPARED.includes(name) ? ROUNDS : 1)) {
    const sample = await timed(command)
    bench.tell(`${name} × ${size}`, sample.ms, `CPU ${sample.cpuMs} ms, ${sample.peakMb} MB`)
    samples.push(sample)
  }
  return runOf('size', name, samples, size)
}

/** Takes the cluster from one multiple of the usual size to another, and measures each runbook. */
const grow = async (bench: Bench, lab: TestLab, from: number, to: number): Promise<Run[]> => {
  const { scratch } = await benchLab(lab)
  const inventoryOf = (others = {}) =>
    inventoryWith(lab, scratch, (cluster, clusters) => {
      cluster.access = clients(to * USUAL.clients)
      cluster.backup = { ...cluster.backup, keepHourly: 1000 }
      Object.assign(clusters, others)
    })
  const [inventory, fleet] = [await inventoryOf(), await inventoryOf(otherClusters(to * USUAL.clusters))]
  const cluster = selectClusters(load(inventory), undefined)[0]!
  const added = (usual: number) => range(from * usual, to * usual)
  const runs: Run[] = []
  const measure = async (name: string, command: Command) =>
    runs.push(await measured(bench, to, name, command))

  await measure(NEW_CLIENTS, runbook('13-client-access', inventory, '--yes'))
  await addCertificates(cluster, added(USUAL.certificates))
  await addBackups(lab, cluster, added(USUAL.backups))
  await measure('all, new revocations', chain(inventory))
  for (const name of IDLE) await measure(name, runbook(name, inventory))
  for (const line of PREVIEWS) {
    const [name = '', ...flags] = line.split(' ')
    await measure(`${line} --dry-run`, preview(name, inventory, ...flags))
  }
  await measure('01-install, many clusters', runbook('01-install', fleet, '--cluster', cluster.name))
  return runs
}
