import type { Advice, Problem } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, reachable } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { changeCredentials } from '../../etcd/clients/credentials.ts'
import { askPrograms, PROGRAMS } from '../../etcd/clients/programs/index.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { confirmSetAside } from '../../etcd/service/set-aside.ts'
import { bringsBackAccess } from './access.ts'
import { mayBeDrill } from './drill.ts'
import type { RestoreRun } from './options.ts'

// What a restore asks the programs of the clients. Patroni, for example, must start with its last primary.

const RESTORES = PROGRAMS.flatMap(({ restore }) => restore ?? [])

export const clientsNotReady = (run: RestoreRun) => askPrograms(({ restore }) => restore?.refusal(run))

/** Asks for the cluster's name before a restore. */
export async function confirmRestore(run: RestoreRun, question: string, snapshot?: Snapshot) {
  const { cluster, report, checkRealRun } = run
  const [refusal] = await clientsNotReady(run)
  await checkRealRun('Check that the clients are ready', refusal ?? false)
  const isDrill = Boolean(snapshot && (await mayBeDrill(run, snapshot)))
  const effects = await Promise.all(RESTORES.map(({ announce }) => announce(run, isDrill)))
  // --confirm-cluster and --dry-run do not show the question.
  await report(
    !isDrill && bringsBackAccess(cluster),
    effects.map(({ remarks }) => remarks),
  )

  const empty = reachable((await inspect(cluster)).members).filter(member => !member.hasData)
  const lines = [
    question,
    ...effects.flatMap(({ lines }) => lines),
    empty.length > 0 &&
      `If this replaces lost machines of ${names(empty)}, those must stay off. Otherwise two clusters can run.`,
  ]
  await confirmSetAside(run, cluster.members, {
    question: lines.filter(Boolean).join('\n'),
    kept: 'the snapshot',
  })
}

/** Reads the clients while the old cluster still runs. Returns their steps. */
export async function readClients(run: RestoreRun) {
  const all = await Promise.all(RESTORES.map(({ begin }) => begin(run)))
  return {
    beforeStop: async () => {
      for (const { beforeStop } of all) await beforeStop()
    },
    /** Returns what is left to do. */
    restart: async (mayBeDrill = false) => {
      const problems: Problem[] = []
      for (const { restart } of all)
        problems.push(...(await restart(mayBeDrill, folders => changeCredentials(run, { folders }))))
      return problems
    },
    byHand: async (member: Host): Promise<{ warnings: Problem[]; steps: Advice }> => {
      const found = await Promise.all(all.map(({ byHand }) => byHand(member)))
      return {
        warnings: found.flatMap(({ warning }) => warning ?? []),
        steps: found.map(({ steps }) => steps),
      }
    },
  }
}
export type Clients = Awaited<ReturnType<typeof readClients>>

export async function afterGiveUp(cluster: Cluster) {
  for (const restore of RESTORES) await restore.afterGiveUp(cluster)
}
