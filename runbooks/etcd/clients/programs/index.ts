import { allProblems, type Problem, type Problems } from '../../../../lib/errors/problem.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import type { ClientFolder } from '../access.ts'
import { apisix } from './apisix/index.ts'
import { kubernetes } from './kubernetes/index.ts'
import { patroni } from './patroni/index.ts'
import type { Program } from './program.ts'
import { service } from './service/index.ts'

/** By their keys under `access`. A client without such a key is a service. */
const BY_NAME: Record<NonNullable<ClientFolder['program']> | 'service', Program> = {
  patroni,
  apisix,
  kubernetes,
  service,
}

export const PROGRAMS = Object.values(BY_NAME)

export const programOf = ({ program }: ClientFolder): Program => BY_NAME[program ?? 'service']

/** The answers of all programs. A program can use the cluster although the inventory does not list it. */
export const askPrograms = (ask: (program: Program) => Problems): Promise<Problem[]> =>
  allProblems(PROGRAMS.map(ask))

/** Call it inside a step, before these members stop. Returns whether it has waited. */
export async function protectClients(run: Run, hosts?: Host[]): Promise<boolean> {
  let hasWaited = false
  for (const { beforeStop } of PROGRAMS) if (await beforeStop?.(run, hosts)) hasWaited = true
  return hasWaited
}

/** Ends the protections of this run, and those of a killed run. */
export async function endProtections(run: Run): Promise<void> {
  for (const { finish } of PROGRAMS) await finish?.(run)
}

/** The sentences for the clients that a restart on their nodes stops. */
export const restartOutages = (folders: ClientFolder[]): string[] =>
  folders.flatMap(folder => programOf(folder).restartOutage?.(folder) ?? [])

/** The sentences for the programs of these folders that a plain restart would harm. */
export const howToRestart = (folders: ClientFolder[]): string[] => [
  ...new Set(folders.flatMap(folder => programOf(folder).howToRestart ?? [])),
]
