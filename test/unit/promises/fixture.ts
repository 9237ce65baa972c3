import { join } from 'node:path'
import type { TestContext } from 'node:test'
import all from '../../../runbooks/all.ts'
import { listManifests, type Manifest } from '../../../runbooks/etcd/backup/manifest.ts'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import status from '../../../runbooks/status.ts'
import { manifestAt, withChecksum } from '../../simulation/backups.ts'
import { loaded, withLines } from '../../simulation/inventory.ts'
import { type Answers, simulateServices } from '../../simulation/load-balancers.ts'
import { type More, simulate } from '../../simulation/simulation.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import type { restorable } from '../runbooks/09-restore/restorable.ts'
import { answerer, demo as healthy, type Overrides } from '../runbooks/etcd/health/status/fixture.ts'

/** Three empty machines on which all.ts runs with all its parts. `lines` are settings of the cluster. */
export const emptyHosts = (lines: string[] = [], more: More = {}) => {
  const folder = temporaryFolder()
  const demo = loaded(withLines('hostsFile: false', ...lines))[0]!
  demo.pki.directory = join(folder, 'pki', 'demo')
  demo.backup.fetchTo = join(folder, 'backups', 'demo')
  demo.inventory = { ...demo.inventory, directory: folder }
  const answers: Answers = {}
  const backups: Manifest[] = []
  const w = simulateServices(demo, answers, {
    ...more,
    functions: {
      'systemctl start etcd-backup.service': () => void backups.push(manifestAt(`06:${10 + backups.length}`)),
      ...more.functions,
    },
    output: (machine, script, host) => {
      if (script === listManifests(demo)) return backups.map(one => JSON.stringify(one)).join('\n')
      if (/^cat \S+\.db$/.test(script)) return withChecksum('keys').toString('latin1')
      return more.output?.(machine, script, host)
    },
  })
  const on = (name: string) => w.machines.get(demo.members.find(member => member.name === name)!.machine)!
  return { ...w, demo, answers, on }
}

/** The same machines after all.ts. The log is empty. */
export const secured = async (...setup: Parameters<typeof emptyHosts>) => {
  const w = emptyHosts(...setup)
  await w.run(all)
  w.log.length = 0
  return w
}
export type Secured = ReturnType<typeof emptyHosts>

/** Runs status on a cluster in which only etcd2 differs from a healthy member. Another run may hold the lock. */
export const statusOf = async (etcd2: Overrides, lockHolder?: string) => {
  const w = simulate(healthy, {
    query: (host, query) => {
      const answer = answerer(host, host.name === 'etcd2' ? etcd2 : {})
      return answer instanceof Function ? answer(query) : undefined
    },
  })
  if (lockHolder) w.lockedBy.set('etcd1', lockHolder)
  const exit = await w.run(status).then(
    () => 0,
    ({ exit }) => exit,
  )
  const { findings } = w.events.findLast(event => event.event === 'status')!
  return { exit, findings: findings.flatMap(({ kind, host }) => (host ? `${kind} ${host}` : [])) }
}

/** The inventory with other values under `etcd`. */
export const withEtcd = (spec: ClusterSpec, etcd: Partial<ClusterSpec['etcd']>): ClusterSpec => ({
  ...spec,
  etcd: { ...spec.etcd, ...etcd },
  ...(etcd.version && { hasDefaultVersion: false }),
})

/** The inventory with a setting that restarts every member. */
export const edited = (spec: ClusterSpec) => withEtcd(spec, { config: { 'snapshot-count': 5000 } })

/** The members that have restarted, in order. */
export const restarted = ({ log }: { log: string[] }) =>
  log.flatMap(line => /^(\w+): systemctl restart etcd/.exec(line)?.[1] ?? [])

/** Makes each wait time out at its first failed check. */
export const skipWaits = (t: TestContext) => {
  let now = Date.now()
  t.mock.method(Date, 'now', () => (now += 60_000))
}

export type Restorable = ReturnType<typeof restorable>

/** Replaces the machines of these members with empty, prepared machines. */
export const lose = (w: Restorable, ...names: string[]) => {
  for (const host of w.cluster.members.filter(({ name }) => names.includes(name))) {
    w.wipe(host.name)
    w.furnish(host, false)
  }
}

export const stopAll = ({ machines }: Pick<Restorable, 'machines'>) => {
  for (const machine of machines.values()) machine.runs = false
}

/** The inventory without its last member. */
export const smaller = ({ cluster }: Restorable) => ({ ...cluster, members: cluster.members.slice(0, -1) })
