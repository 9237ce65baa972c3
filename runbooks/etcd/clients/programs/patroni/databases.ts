import { failed, firstFailure, type Problem } from '../../../../../lib/errors/problem.ts'
import { onHost } from '../../../../../lib/ssh/arguments.ts'
import { asName } from '../../../../../lib/steps/answers.ts'
import { type Cluster, type Host, hostsWhere } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { attempt } from '../../../../../lib/util/functions.ts'
import { linesOf } from '../../../../../lib/util/text.ts'
import { writeJson } from '../../../cluster/marker.ts'
import { stateDirectory } from '../../../inventory/paths.ts'
import { machinesOf } from '../../local-clients.ts'
import { patronictl } from './commands.ts'
import { type Patroni, searchCluster } from './search.ts'

// PostgreSQL that ran on a machine must lead or stream again after its reboot. A marker file has its scope until it does.

const MARKER = `${stateDirectory}/databases`
const MAX_DATABASES = 100
/** Seconds. A former primary may first have to replay and rewind its WAL. */
const START_TIMEOUT = 180

export type Database = { scope: string; leads: boolean; streams: boolean }

const validScopes = (scopes: unknown) =>
  [...new Set([scopes ?? []].flat().map(asName))].slice(0, MAX_DATABASES)

/** The PostgreSQL instances that run on a machine with Patroni. */
export async function databasesOn(machine: Host): Promise<Database[]> {
  const lines = linesOf(await machine.output('patroni_databases')).map(line => line.split(' '))
  const shows = (scope: string, state: string) =>
    lines.some(([name, shown]) => asName(name) === scope && shown === state)
  return validScopes(lines.map(([name]) => name)).map(scope => ({
    scope,
    leads: shows(scope, 'leads'),
    streams: shows(scope, 'streams'),
  }))
}

/** Citus adds a group to the scope. */
export const hasScope = ({ prefix }: Patroni, scope: string): boolean =>
  [prefix, prefix.replace(/\/\d{1,9}\/$/, '/')].some(one => one.split('/').map(asName).at(-2) === scope)

const recorded = async (machine: Host) => {
  const text = await machine.text(MARKER)
  return validScopes(attempt(() => JSON.parse(text ?? '').scopes))
}

/** Call it inside a step, before the machine goes down. */
export async function recordDatabases(machine: Host): Promise<void> {
  const [earlier, running] = await Promise.all([recorded(machine), databasesOn(machine)])
  const scopes = validScopes([...earlier, ...running.map(({ scope }) => scope)])
  if (scopes.length) await machine.change`${writeJson(MARKER, { scopes })}`
}

/** A recorded PostgreSQL that neither leads nor streams. A paused Patroni does not start it, so that is not a fault. */
async function brokenDatabase(machine: Host): Promise<Problem | undefined> {
  const scopes = await recorded(machine)
  if (!scopes.length) return
  const running = await databasesOn(machine)
  for (const scope of scopes) {
    const database = running.find(one => one.scope === scope)
    if (database?.leads || database?.streams) continue
    const clusters = (await searchCluster(machine.cluster)).clusters.filter(one => hasScope(one, scope))
    if (clusters.length && clusters.every(({ isPaused }) => isPaused)) continue
    const fault = database ? 'neither leads nor streams' : 'does not run'
    return failed(`PostgreSQL (${scope}) on ${machine.name} ${fault}`, {
      kind: 'local-client',
      because: `it ran before the last reboot of ${machine.name}`,
      state: '18-reboot reboots no machine until it leads or streams',
      next: [
        `repair PostgreSQL on ${machine.name}. Its log has the cause. To see its state, run there:`,
        patronictl(
          'list',
          clusters.map(({ prefix }) => prefix),
        ),
        'If it is no longer needed there, or is not meant to stream:',
        onHost(machine, `rm ${MARKER}`),
      ],
    })
  }
}

/** For status. */
export const brokenDatabases = (cluster: Cluster): Promise<Problem | undefined>[] =>
  machinesOf(cluster).map(brokenDatabase)

/** Call it after the pause of the run has ended. It also covers the machines of an earlier run. */
export async function awaitDatabases({ cluster, change }: Run): Promise<void> {
  const machines = await hostsWhere(machinesOf(cluster), async machine => (await recorded(machine)).length)
  const work = async (machine: Host) => {
    const problem = await firstFailure(waitFor(cluster, () => brokenDatabase(machine), START_TIMEOUT))
    if (problem) {
      const next = [problem.details.next, 'Then run the same command again.']
      throw failed(problem.message, { ...problem.details, next })
    }
    await machine.change`remove_file ${MARKER}`
  }
  await change('Check PostgreSQL after the reboot', machines, work, { notes: [] })
}
