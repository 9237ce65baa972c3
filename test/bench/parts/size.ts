import { selectClusters } from '../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import type { TestLab } from '../../reliability/lab.ts'
import { chain, preview, runbook } from '../commands.ts'
import { benchLab, inventoryWith, withCluster } from '../lab.ts'
import { type Command, timed } from '../measure.ts'
import { type Run, runOf } from '../results.ts'
import { type Bench, interleaved, type Part } from '../rounds.ts'
import { addBackups, addCertificates, clients, otherClusters, range } from '../size/inputs.ts'

const USUAL = { clients: 50, certificates: 100, backups: 31, clusters: 200 }

/** These have nothing to change. */
const IDLE = `00-preflight 01-install 02-unit 03-datadir 04-cluster 05-pki 06-tls 07-haproxy 08-backup
  10-upgrade 11-members 13-client-access 17-adopt`.split(/\s+/)

/** These would change something. 16-move is missing, because it needs a cluster that another tool runs. */
const PREVIEWS = [
  '09-restore --snapshot latest',
  '12-rotate-certificates',
  '14-maintenance',
  '15-monitoring',
  '18-reboot',
  '19-remove',
]

/** These take turns with the same runbook on a cluster without clients. */
const COMPARED = ['all', 'status']
const ROUNDS = 7

/** Each runbook on one cluster, at the usual size and at ten times that size. */
export const size: Part = bench =>
  withCluster(
    empty =>
      withCluster(async lab => {
        const usual = await grow(bench, { lab, empty }, 0, 1)
        const tenfold = await grow(bench, { lab, empty }, 1, 10)
        const worst = (value: (run: Run) => number) =>
          Math.max(...usual.runs.map((run, at) => value(tenfold.runs[at]!) / value(run)))
        return {
          runs: usual.runs.flatMap((run, at) => [run, tenfold.runs[at]!]),
          ratios: {
            size_time: worst(run => run.median),
            size_memory: worst(run => run.peakMb!),
            clients_50: usual.slowdown,
            clients_500: tenfold.slowdown,
            clients_new: usual.newClients,
          },
        }
      }),
    'bench-empty',
  )

/** Takes the cluster from one multiple of the usual size to another, and measures each runbook. */
const grow = async (
  bench: Bench,
  { lab, empty }: Record<'lab' | 'empty', TestLab>,
  from: number,
  to: number,
): Promise<{ runs: Run[]; newClients: number; slowdown: number }> => {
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
  const sample = async (name: string, command: Command) => {
    const result = await timed(command)
    bench.tell(name, result.ms, `CPU ${result.cpuMs} ms, ${result.peakMb} MB`)
    return result
  }
  const withoutClients = (name: string) => sample(`${name}, no clients`, runbook(name, empty.inventory))
  const runs: Run[] = []
  const measure = async (name: string, command: Command) =>
    runs.push(runOf('size', name, [await sample(`${name} × ${to}`, command)], to))
  const slowdownOf = async (name: string) => {
    const contestants = [
      { name: 'empty', measure: () => withoutClients(name) },
      { name: 'grown', measure: () => sample(`${name} × ${to}`, runbook(name, inventory)) },
    ]
    const samples = await interleaved(contestants, ROUNDS, () => {})
    const grown = runOf('size', name, samples.get('grown')!, to)
    runs.push(grown)
    return grown.median / runOf('size', name, samples.get('empty')!).median
  }

  const before = await withoutClients('all')
  await measure('13-client-access, new clients', runbook('13-client-access', inventory, '--yes'))
  const newClients = runs[0]!.median / runOf('size', 'all', [before, await withoutClients('all')]).median
  await addCertificates(cluster, added(USUAL.certificates))
  await addBackups(lab, cluster, added(USUAL.backups))
  await measure('all, new revocations', chain(inventory))
  for (const name of IDLE) await measure(name, runbook(name, inventory))
  const slowdowns = []
  for (const name of COMPARED) slowdowns.push(await slowdownOf(name))
  for (const line of PREVIEWS) {
    const [name = '', ...flags] = line.split(' ')
    await measure(`${line} --dry-run`, preview(name, inventory, ...flags))
  }
  await measure('01-install, many clusters', runbook('01-install', fleet, '--cluster', cluster.name))
  return { runs, newClients, slowdown: Math.max(...slowdowns) }
}
