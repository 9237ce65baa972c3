import {
  failed,
  notice,
  type Problems,
  refused,
  runbookCommand,
  stopIf,
  unlessInterrupted,
} from '../../../lib/errors/problem.ts'
import { ifUnread } from '../../../lib/ssh/read-error.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  clientFolders,
  clientNames,
  hasNodes,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { changeCredentials } from '../../etcd/clients/credentials.ts'
import { connectedClients } from '../../etcd/clients/endpoints.ts'
import { installedAdminWithoutName } from '../../etcd/clients/host-users.ts'
import type { Found } from '../../etcd/clients/programs/program.ts'
import {
  certificatesWithoutUser,
  clusterHasAuth,
  isAuthEnabled,
  MOST_USERS,
} from '../../etcd/clients/users.ts'
import { endWatches, markOpenWatches } from '../../etcd/service/revoke.ts'
import { wouldGiveHostAUser } from './host-users.ts'
import { describeClients, detectClients, STILL_OFF, wouldBeLockedOut } from './lockout.ts'
import { allUsers, recreateUsers, usersWithoutOwner } from './user-resources.ts'

/** The nodes get their passwords first. If the switch fails, they lose them again: an old client may not start with one. */
export async function askAndSwitchOn(run: Run<'clients-updated' | 'revoke-unlisted'>, member: Host) {
  const { cluster, options, report } = run
  const isUpdated = options.own.has('clients-updated')
  const { found, unread } = await detectClients(member)
  await report(
    isUpdated && unread,
    found.map(({ warnings }) => warnings),
  )
  await run.checkRealRun(
    'Check that clients are ready for authentication',
    wouldBeLockedOut(member, isUpdated),
  )

  const notReady = async () => [
    (await certificatesWithoutUser(member)).length > 0 && usersAreMissing(),
    wouldGiveHostAUser(run, member),
    wouldBeLockedOut(member, isUpdated),
  ]
  cluster.runState.isAuthPlanned = true
  try {
    await changeCredentials(run, {
      issue: () => ask(run, member, found),
      end: { waitsFor: 'all', state: STILL_OFF, work: () => switchOn(run, member, notReady) },
    })
  } catch (error) {
    cluster.runState.isAuthPlanned = false
    unlessInterrupted(error)
    if (!options.dryRun && (await clusterHasAuth(cluster)) === false)
      await changeCredentials(run, { issue: async () => {} })
    throw error
  }
}

async function ask({ cluster, agree, report }: Run, member: Host, found: Found[]) {
  const connected = await connectedClients(cluster)
  const later = found
    .flatMap(({ clients }) => clients)
    .filter(({ folders }) => folders.some(one => usesGateway(one.access) && !hasNodes(one)))
  await report(
    connected.length > 0 && notice(`Connected now: clients on ${listed(connected)}`),
    later.length > 0 && notice(`After the switch, restart ${describeClients(later)} with a password`),
  )
  const all = clientNames(cluster)
  const owners = all.length > MOST_USERS ? [`the ${all.length} clients of the inventory`] : all
  const unmanaged = [...cluster.unmanagedUsers, ...(await usersWithoutOwner(member))]
  const keeping = [...owners, 'the admin', ...unmanaged.map(name => `the unmanaged user ${asWord(name)}`)]
  await agree(
    `Only ${listedFew(keeping, owners.length + MOST_USERS)} ${keeping[1] ? 'keep' : 'keeps'} access. ` +
      'Certificates that were issued elsewhere under other names stop working, and so do passwords of managed users that were set by hand. ' +
      'Clients of the HTTP gateway, such as curl, need httpGateway: true and a password. All clients reconnect once. Switch authentication on?',
  )
}

/** Switches a cluster that serves clients, and ends the watches from before. `notReady` has the caller's checks, which run again. */
export async function switchOn(run: Run, member: Host, notReady: () => Problems) {
  await markOpenWatches(run, member)
  await enableAuth(run, member, clientFolders(run.cluster), () => [missingUsers(member), notReady()])
  await endWatches(run)
}

/** Afterwards, the admin and the clients of `folders` have access. The users of these clients must exist. */
export async function enableAuth(
  { cluster, change }: Run,
  member: Host,
  folders: ClientFolder[],
  notReady: () => Problems = () => false,
) {
  const enable = async () => {
    await stopIf(installedAdminWithoutName(member))
    // A question may have been open for hours.
    await recheck(cluster, notReady)
    const commands = [...(await recreateUsers(member, folders)), sh`etcdctl auth enable`]
    await inParts(cluster, ['made', 'changes'], commands, async part => member.change`${part}`)
    await recheck(
      cluster,
      async () => !(await isAuthEnabled(member).catch(ifUnread(false))) && notConfirmed(member),
    )
  }
  await change('Switch authentication on', [member], enable, {
    notes: [{ host: member.name, what: 'authentication', how: 'switch on' }],
  })
}

function notConfirmed({ name }: Host) {
  return failed(`${name} does not confirm that authentication is on`, {
    state: 'the users exist, but every certificate may still have full access',
    next: ['find the cause, then run the same command again:', runbookCommand('status')],
  })
}

const usersAreMissing = () =>
  refused('Authentication stays off: it would lock out clients that have no user yet', {
    next: 'run the same command again',
  })

async function missingUsers(member: Host) {
  return (await compare(member, await allUsers(member))).length > 0 && usersAreMissing()
}
