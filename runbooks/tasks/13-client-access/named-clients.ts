import { join } from 'node:path'
import type { Options } from '../../../lib/cli/options.ts'
import { didYouMean } from '../../../lib/errors/did-you-mean.ts'
import { listOption, refused, runbookCommand, usage, warning } from '../../../lib/errors/problem.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew, names } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  certificatesOf,
  clientFolders,
  clientNames,
  folderNames,
  hasNodes,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { describeNodes, readRecord, recordNodes } from '../../etcd/clients/nodes/record.ts'
import { wishesOf } from '../../etcd/clients/plan/wishes.ts'
import { allNodes, type ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { HANDED_OUT } from '../../etcd/pki/local-record.ts'

// The options that name clients or nodes.

export const NAMING_OPTIONS = ['revoke', 'new-password', 'handed-out'] as const
export type Naming = (typeof NAMING_OPTIONS)[number]

/** The folders that this option names. @throws Problem exit 2 if the option does not apply to one of them */
export function namedFolders(cluster: ClusterSpec, { own }: Options<Naming>, option: Naming): ClientFolder[] {
  const folders = clientFolders(cluster)
  if (option === 'new-password' && own.get(option) === 'all')
    return folders.filter(({ access }) => usesGateway(access))
  return [...new Set(own.list(option))].map(name => {
    const folder = folders.find(({ user }) => user === name)
    if (!folder) throw unknownClient(cluster, option, name)
    if (option === 'new-password' && !usesGateway(folder.access))
      throw usage(`${name} has no password: it logs in with its certificate`, {
        next: [
          'to replace that certificate, and end the old one:',
          runbookCommand(RUNBOOK, '--revoke', name),
        ],
      })
    if (option === 'handed-out' && hasNodes(folder))
      throw usage(`${name} has nodes, so the runs deliver its folder`, { next: 'leave out that name' })
    return folder
  })
}

const RUNBOOK = '13-client-access'

function unknownClient(cluster: ClusterSpec, option: Naming, name: string) {
  const known = clientNames(cluster)
  const hint = known.length ? didYouMean(name, known, 'it has') : '; it has none'
  return usage(`--${option} \`${name}\` is not a client of cluster ${cluster.name}${hint}`, {
    next: certificatesOf(cluster, [name]).some(({ isRetired }) => !isRetired)
      ? ['a client that has left the inventory needs no option:', runbookCommand(RUNBOOK)]
      : 'use a name under access in the inventory',
  })
}

const KEPT_FLAGS = ['now', 'clients-updated', 'revoke-unlisted'] as const
/** A run with all options of 13-client-access. */
export type NamingRun = Run<Naming | 'forget-node' | (typeof KEPT_FLAGS)[number]>

declare module '../../etcd/inventory/run-state.ts' {
  interface RunState {
    /** The clients whose change this run has recorded or resumed. */
    recordedChanges?: string[]
  }
}

/** Call this once the PKI directory has the change of these clients. The same command could replace their credentials again. */
export function resumeWithoutNames(run: NamingRun, folders: ClientFolder[]) {
  const { cluster, options } = run
  const recorded = [...(cluster.runState.recordedChanges ?? []), ...folders.map(({ user }) => user)]
  cluster.runState.recordedChanges = recorded
  const { revoke, newPassword } = wishesOf(run)
  const left = (names: string[]) => names.filter(name => !recorded.includes(name))
  const named = [...revoke, ...newPassword]
  if (options.dryRun || left(named).length === named.length) return
  run.resumeWith([
    'Resume with this command, which does not replace the new credentials again:',
    runbookCommand(
      RUNBOOK,
      listOption('--revoke', left(revoke)),
      listOption('--new-password', left(newPassword)),
      KEPT_FLAGS.filter(options.own.has).map(one => `--${one}`),
      options.allowDowntime && '--allow-downtime',
      listOption('--limit', options.limit),
    ),
  ])
}

/** --forget-node: a mistyped address has never had credentials, so none must end. */
export async function forgetNodes(run: Run<'forget-node'>) {
  const { cluster, options, check, report } = run
  const addresses = options.own.list('forget-node')
  if (!addresses.length) return
  const nodes = (await readRecord(cluster)).filter(({ address }) => addresses.includes(address))
  const listed = allNodes(cluster).filter(({ address }) => addresses.includes(address))
  const reached = nodes.filter(({ isUnreached }) => !isUnreached)
  await check(
    'Check that these nodes have had no credentials',
    listed.length > 0 &&
      refused(`The inventory still lists ${names(listed)}`, {
        next: 'correct the address under nodes, then run the same command again',
      }),
    reached.length > 0 &&
      refused(`A run has logged in to ${describeNodes(reached)}, so it may have the credentials`, {
        next: [
          "if it still has access, end that. Run this and type the cluster's name:",
          runbookCommand(RUNBOOK),
        ],
      }),
  )
  const unknown = addresses.filter(address => !nodes.some(node => node.address === address))
  await report(
    unknown.length > 0 && warning(`The record of nodes does not have ${listedFew(unknown.map(asWord))}`),
  )
  await recordNodes(run, [], nodes)
}

/** --handed-out: the replaced certificates of these clients no longer count as in use. */
export async function recordHandOuts({ cluster, options, changeStore }: Run<Naming>) {
  const markerOf = ({ path }: ClientFolder) => join(path, HANDED_OUT)
  const folders = namedFolders(cluster, options, 'handed-out').filter(
    one => cluster.store.exists(one.path) && !cluster.store.exists(markerOf(one)),
  )
  if (folders.length)
    await changeStore(`Record the hand-out of ${folderNames(cluster, folders)}`, () => {
      for (const folder of folders) cluster.store.write(markerOf(folder), '')
    })
}
