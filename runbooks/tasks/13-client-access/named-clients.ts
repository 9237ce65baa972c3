import { join } from 'node:path'
import type { Options } from '../../../lib/cli/options.ts'
import { didYouMean } from '../../../lib/errors/did-you-mean.ts'
import { listOption, refused, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import {
  type ClientFolder,
  certificatesOf,
  clientFolders,
  clientNames,
  describeFolders,
  folderNames,
  hasNodes,
  usesGateway,
} from '../../etcd/clients/access.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { HANDED_OUT } from '../../etcd/pki/local-record.ts'

// The options that name clients.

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
/** A run with the options that `resumeWithoutNames` reads. */
export type NamingRun = Run<Naming | (typeof KEPT_FLAGS)[number]>

/** The folders of --new-password. --revoke already gives its clients a new password. */
export const withNewPassword = ({ cluster, options }: NamingRun): ClientFolder[] =>
  namedFolders(cluster, options, 'new-password').filter(
    ({ user }) => !options.own.list('revoke').includes(user),
  )

/** Call this once the PKI directory has a change that the options ask for. `written`: the clients of --new-password that have theirs. */
export function resumeWithoutNames(run: NamingRun, written: string[] = []) {
  const { options } = run
  const named = withNewPassword(run)
  const left = named.flatMap(({ user }) => (written.includes(user) ? [] : user))
  const isAgreed = named.some(one => written.includes(one.user) && !hasNodes(one))
  const flags = KEPT_FLAGS.filter(one => options.own.has(one) || (one === 'clients-updated' && isAgreed))
  run.resumeWith([
    'The same command could replace the new credentials again. So resume with this one:',
    runbookCommand(
      RUNBOOK,
      listOption('--new-password', left),
      flags.map(one => `--${one}`),
      options.allowDowntime && '--allow-downtime',
      listOption('--limit', options.limit),
    ),
  ])
}

/** These clients get no newer credentials than those of an unfinished run, which may be the ones that have leaked. */
export function failAfterEarlierChange(run: NamingRun, option: Naming, folders: ClientFolder[]) {
  const { options, resumeWith } = run
  if (!folders.length) return
  const problem = refused(
    `An earlier change of ${describeFolders(folders)} was not finished, so this run only finishes it`,
    {
      state: options.dryRun
        ? undefined
        : 'the credentials from before that change have ended. Those that it has issued are valid',
      next: [
        'if you only meant to resume, you are done. To end these credentials too:',
        runbookCommand(RUNBOOK, `--${option}`, folders.map(({ user }) => user).join()),
      ],
    },
  )
  const fail = () => {
    resumeWith([])
    throw problem
  }
  atVeryEnd(run, fail)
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
