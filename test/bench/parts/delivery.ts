import { readFile, writeFile } from 'node:fs/promises'
import { selectClusters } from '../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import { caPaths } from '../../../runbooks/etcd/pki/ca.ts'
import { program } from '../../reliability/lab.ts'
import { runbook } from '../commands.ts'
import { benchLab, inventoryWith, withCluster } from '../lab.ts'
import { type Timed, timed } from '../measure.ts'
import { medianOf, runOf } from '../results.ts'
import { type Contestant, interleaved, type Part } from '../rounds.ts'
import { range } from '../size/inputs.ts'

const CLIENTS = 30
const ROUNDS = { quick: 1, full: 3 }
/** Seconds until a certificate expires that is due for renewal. */
const DUE = 1_800_000

const namesOf = (count: number) => range(0, count).map(n => `app${n}`)

const INSTALL = `for name; do
  printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/$name.service
done
systemctl daemon-reload
systemctl start "$@"`

/** A renewal for one client and for 30, and `status` with and without their checks. All clients share one machine. */
export const delivery: Part = bench =>
  withCluster(async lab => {
    const { scratch } = await benchLab(lab)
    const cluster = selectClusters(load(lab.inventory), undefined)[0]!
    const node = cluster.loadBalancers[0]!
    await lab.on(node.name, ['sh', '-ec', INSTALL, 'sh', ...namesOf(CLIENTS)])
    const entryOf = (name: string, hasCheck: boolean) => ({
      write: [`/${name}/`],
      nodes: [node.address],
      directory: `/etc/${name}`,
      unit: name,
      // It waits as a request does.
      ...(hasCheck && { check: `sleep 0.3 && test -s /etc/${name}/${name}.key` }),
    })
    const inventoryOf = (count: number, hasChecks = true) =>
      inventoryWith(lab, scratch, text => {
        text.access = Object.fromEntries(namesOf(count).map(name => [name, entryOf(name, hasChecks)]))
      })

    const makeDue = async (name: string) => {
      const file = `${cluster.pki.directory}/access/${name}/${name}.crt`
      const words = ['test/e2e/pki/shorten.ts', caPaths(cluster, 'client').key, String(DUE)]
      await writeFile(file, await program(process.execPath, words, { input: await readFile(file, 'utf8') }))
    }
    const processes = async (count: number) =>
      (await lab.on(node.name, ['systemctl', 'show', '-p', 'MainPID', ...namesOf(count)])).match(/\d+/g)!
    const renew = async (inventory: string, count: number) => {
      for (const name of namesOf(count)) await makeDue(name)
      const before = await processes(count)
      const sample = await timed(runbook('05-pki', inventory))
      if ((await processes(count)).some(pid => before.includes(pid)))
        throw new Error(`A client was not restarted:\n${sample.said}`)
      return sample
    }

    const rounds = bench.quick ? ROUNDS.quick : ROUNDS.full
    const measure = async (times: number, ...all: Contestant<Timed>[]) => {
      const samples = await interleaved(all, times, (name, { ms }) => bench.tell(name, ms))
      return [...samples].map(([name, own]) => runOf('delivery', name, own))
    }
    const runs = []
    for (const count of [1, CLIENTS]) {
      const inventory = await inventoryOf(count)
      await timed(runbook('13-client-access', inventory, '--yes'))
      runs.push(
        ...(await measure(rounds, { name: `renewal for ${count}`, measure: () => renew(inventory, count) })),
      )
    }
    const [checked, unchecked] = [await inventoryOf(CLIENTS), await inventoryOf(CLIENTS, false)]
    runs.push(
      ...(await measure(
        3 * rounds,
        { name: 'status with checks', measure: () => timed(runbook('status', checked)) },
        { name: 'status without checks', measure: () => timed(runbook('status', unchecked)) },
      )),
    )
    return {
      runs,
      ratios: {
        deliver_30: medianOf(runs, `renewal for ${CLIENTS}`) / medianOf(runs, 'renewal for 1'),
        status_checks: medianOf(runs, 'status with checks') / medianOf(runs, 'status without checks'),
      },
    }
  }, 'bench-nodes')
