import { unlessInterrupted, warning } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { inspect, serving } from '../../../cluster/state.ts'
import { nodeSpecs } from '../../../inventory/cluster.ts'
import { type ClientFolder, clientFolders } from '../../access.ts'
import { usesOtherEtcd } from '../../nodes/endpoints.ts'
import { isEnabled, unitCondition } from '../../nodes/health.ts'
import type { Process } from '../../nodes/layout.ts'
import { findPrograms, type RunningProgram, unitProcess } from '../../nodes/processes.ts'
import { RESTART_VIP_MANAGER } from './commands.ts'
import { findPatroniOn } from './find.ts'

// vip-manager and confd can lose their watch when etcd is down, or has an earlier revision (vip-manager #394, #431).

/** A confd that does not run has no record. Autobase gives its unit this name. */
export const confdUnits = (running: RunningProgram[]): string[] =>
  running.length ? running.flatMap(({ unit }) => unit ?? []) : ['confd.service']

/** New files can be the cure for an enabled vip-manager that has failed. Another cause must not stop the delivery. */
export const startingIfFailed = async (node: Host, process?: Process): Promise<Process | undefined> =>
  process?.hasFailed &&
  isEnabled(await node.unit(process.name)) &&
  (await unitCondition(node, process.name)) === 'broken'
    ? {
        ...process,
        isCrashing: true,
        restart: sh`
          systemctl reset-failed ${process.name}
          systemctl restart ${process.name} --no-block
          wait_settled ${process.name}`,
      }
    : process

/** `alsoFailed`: it also starts a failed unit that is not enabled. */
export async function restartWatchers({ change }: Run, node: Host, folder: ClientFolder, alsoFailed = false) {
  const [found, confd] = await Promise.all([findPatroniOn(node, folder), findPrograms(node, 'confd')])
  // In a drill, the node belongs to production.
  if (!found || (await usesOtherEtcd(node, folder, found.endpoints))) return
  const all = await Promise.all([
    ...found.vipManagers.map(async ({ unit }) => startingIfFailed(node, await unitProcess(node, unit, []))),
    ...confdUnits(confd).map(unit => unitProcess(node, unit, [])),
  ])
  const watchers = all.flatMap(one =>
    one && (one.pid || one.isCrashing || (alsoFailed && one.hasFailed)) ? one : [],
  )
  await change(
    `Restart the programs that watch Patroni on ${node.name}`,
    watchers.length ? [node] : [],
    () => node.change`${watchers.map(({ restart }) => restart)}`,
  )
}

/** For the end of a run. A node cannot fail that run, whose work on etcd is done. */
export async function restartAfterOutage(run: Run): Promise<void> {
  const { cluster, report } = run
  if (!cluster.runState.hadOutage) return
  cluster.runState.hadOutage = false
  const notRestarted = (where: string, because: string) =>
    report(
      warning(`vip-manager was not restarted ${where} after the outage, so it can miss a switchover`, {
        because,
        next: ['if you use it there, restart it when etcd serves:', RESTART_VIP_MANAGER],
      }),
    )
  // A restart would remove the virtual IP until etcd is back.
  if (!serving(await inspect(cluster)).length) return notRestarted("on Patroni's nodes", 'no member serves')
  for (const folder of clientFolders(cluster).filter(({ program }) => program === 'patroni'))
    for (const spec of nodeSpecs(cluster, folder.access))
      try {
        await restartWatchers(run, await cluster.visit(spec), folder)
      } catch (error) {
        const { message, details } = unlessInterrupted(error)
        await notRestarted(`on ${spec.name}`, details.because ?? message)
      }
}
