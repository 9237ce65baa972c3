import { type Problem, paste, refused, warning } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { listedFew } from '../../../../../lib/util/text.ts'
import { inspect } from '../../../cluster/state.ts'
import { hasNodes } from '../../access.ts'
import { listedNamespaces } from '../../search.ts'
import { isAuthEnabled } from '../../users.ts'
import { clientAt, lockedOutWithoutFolder } from '../namespace.ts'
import type { Found } from '../program.ts'
import { OTHER_UNIT, patronictl, pauseAdvice, RESTART_VIP_MANAGER, systemctl } from './commands.ts'
import { canDemote, findPatroni, NAMESPACE, type Patroni } from './search.ts'
import { outdatedPatroni } from './stop.ts'

// Patroni uses etcd's HTTP gateway, where only a password can log in. It may not start with a password while authentication
// is off (Patroni #3525). So without nodes, it gets its folder after the switch, and vip-manager before it.

type Client = ReturnType<typeof clientAt> & { patroni: Patroni }

const findClients = async (member: Host) => {
  const { clusters, unread } = await findPatroni(member)
  const clients = clusters.map(patroni => ({
    ...clientAt(member.cluster, NAMESPACE, patroni.prefix),
    patroni,
  }))
  return { clients, unread }
}

const LEAVE_OFF = 'Or set authentication: false now. This runbook never switches authentication off again.'

const describe = (clients: Client[]) => listedFew(clients.map(({ name }) => name))

export async function findForAuth(member: Host): Promise<Found> {
  const { clients, unread } = await findClients(member)
  const byHand = clients.filter(({ folders }) => !folders.length || !folders.every(hasNodes))
  const paths = listedFew([...new Set(byHand.map(({ paths }) => paths))])
  const outdated = outdatedPatroni(
    await inspect(member.cluster),
    clients.map(({ patroni }) => patroni),
  )
  return {
    clients,
    unread,
    unprepared: byHand[0] && {
      need: `vip-manager and confd need the password in ${paths}`,
      because:
        'etcd does not show whether they watch the keys of Patroni. A locked-out vip-manager misses each switchover',
      next: `If you use vip-manager or confd, follow their part of the README.md in ${paths} on each node. Do not give Patroni its password yet.`,
    },
    notReady: only =>
      notPaused(
        byHand.filter(
          ({ folders }) => !only || folders.some(one => only.some(({ user }) => user === one.user)),
        ),
      ),
    warnings: [
      outdated && warning(outdated.message, { next: [outdated.details.next, LEAVE_OFF] }),
      byHand.length > 0 &&
        warning('After the switch, Patroni can answer /primary with 503 until it has its password', {
          because: 'a proxy that checks /primary then sends no application to PostgreSQL',
          next: 'to avoid that, first see “Keep /primary answering” in docs/patroni.md',
        }),
    ],
    remainingSteps: () => [outdated, byHand.map(remainingSteps)],
  }
}

const notPaused = (clients: Client[]) => {
  const active = clients.filter(({ patroni }) => canDemote(patroni))
  if (!active.length) return
  return refused(`${describe(active)} must be paused on every node before it loses its access to etcd`, {
    because:
      'Patroni cannot reach etcd until it restarts with its password. Without a pause, it makes PostgreSQL read-only',
    next: [
      'pause Patroni, then run the same command again. Do not give Patroni its password yet.',
      pauseAdvice(active.map(({ patroni }) => patroni.prefix)),
      "If Patroni already has its password, patronictl can hang. Then pass -c with a copy of Patroni's settings, without etcd's username and password.",
    ],
  })
}

/** Without authentication, nothing keeps Patroni out of the wrong namespace in a folder's patroni.yml. */
export async function inOtherNamespace(member: Host): Promise<Problem | undefined> {
  if (!listedNamespaces(member.cluster).length || (await isAuthEnabled(member))) return
  const { clients, unread } = await findClients(member)
  const missing = clients.filter(({ folders }) => !folders.length)
  if (!missing.length) return unread
  return warning(`No folder has the namespace of ${describe(missing)}`, {
    because:
      'a node that restarts with another namespace can become a second primary, and PostgreSQL loses rows',
    next: [
      'before you give this Patroni a folder, use its namespace under access, and run this again:',
      [...new Set(missing.map(({ accessLine }) => accessLine))].map(paste),
    ],
  })
}

function remainingSteps(client: Client): Problem | undefined {
  const { name, paths, patroni } = client
  const prefixes = [patroni.prefix]
  const configure = paths
    ? `follow the README.md in ${paths}`
    : 'set a password and a certificate without a common name'
  if (patroni.isPaused)
    return warning(
      `${name} is paused${patroni.hasLeader ? '' : ' and has no leader'}, so PostgreSQL has no automatic failover`,
      {
        next: [
          OTHER_UNIT,
          `On each node that lacks the current password, replicas first: ${configure}. Then restart only Patroni, so that PostgreSQL keeps running:`,
          systemctl('restart', prefixes),
          'If vip-manager or confd also gets its password now, restart it:',
          RESTART_VIP_MANAGER,
          'Wait until this shows every node and a leader. An earlier resume can promote a second primary:',
          patronictl('list', prefixes),
          'Then end the pause:',
          patronictl('resume --wait', prefixes),
        ],
      },
    )
  if (patroni.nodes.length) return
  return (
    lockedOutWithoutFolder(client) ??
    warning(`${name} is stopped or locked out`, {
      next: [
        'After a restore, keep the order of “Restore under Patroni” in docs/patroni.md.',
        OTHER_UNIT,
        `On each node, ${configure}. Then restart Patroni there:`,
        systemctl('restart', prefixes),
        RESTART_VIP_MANAGER,
      ],
    })
  )
}
