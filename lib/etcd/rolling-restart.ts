import {
  type Action,
  allAtOnce,
  type Command,
  command,
  type Gate,
  isUnproven,
  type Rule,
} from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import { clientCaFile, pair, peerCaFile, revokedFile, rolledFiles, UNIT } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { readableIn } from '../pki/certificate.ts'
import { isIntact } from '../pki/installed.ts'
import { isCutOff } from '../pki/trusted-cas.ts'
import { faultsOf } from '../pki/validity.ts'
import { type Problem, refused } from '../show/problem.ts'
import { mustBeReplaced } from './lost-log.ts'
import {
  entryOf,
  etcdctl,
  isDialledAt,
  isInstalled,
  isUp,
  listed,
  peerPlace,
  quorum,
  serving,
  status,
} from './member.ts'
import { optionsOf, phaseFound } from './member-files.ts'
import { corruptAlarm, isStalled } from './writes.ts'

/** Followers first, the leader last after handing over, each proven before the next, and nobody the others can't spare. */
export const memberGate = (cluster: LiveCluster, { allowDowntime = false } = {}): Gate => ({
  verb: 'Restart',
  unit: UNIT,
  files: [...rolledFiles],
  isRunning: isUp,
  order: inOrder,
  question: hosts => `Restart ${names(hosts)}, one at a time?`,
  blocked: host =>
    neededByOthers(host, allowDowntime) ?? unsafeToStop(host) ?? cantComeBack(host) ?? mustBeReplaced(host),
  drain: handOver,
  restart: [command('restart_unit', UNIT)],
  ready: isBack,
  unavailable: cluster.members.length > 1 ? notLinked : undefined,
})

/**
 * Members that know only a CA which has ended: one that restarts alone can't join the others, so a majority restarts at
 * once, then the rest.
 */
export const restartCutOff = (members: Host[]): Action[] => {
  const due = inOrder(members.filter(isCutOff))
  const majority = quorum(members.length)
  const now = due.length > members.length - majority ? due.slice(0, majority) : due
  return allAtOnce(
    `Restart ${names(now)} at the same time, since none could join alone`,
    now,
    () => [command('restart_unit', UNIT), command('wait_ready', UNIT)],
    {
      timeout: 120,
      question: `Restart ${names(now)} at the same time? The cluster is down for some seconds.`,
    },
  )
}

/** Who does not serve first, the leader last. */
export const inOrder = (hosts: Host[]): Host[] => {
  const rank = (host: Host) => (!status(host) ? 0 : status(host)?.isLeader ? 2 : 1)
  return hosts.toSorted((a, b) => rank(a) - rank(b))
}

/** The others dial it at another address than it has by now. */
export const isMoved = (host: Host): boolean => {
  const entry = entryOf(host)
  return entry !== undefined && !isDialledAt(peerPlace(host), entry)
}

/** Tells the others where to dial it from now on, by http or https as its settings say by then. */
export const announce = (host: Host): Command =>
  command('announce_peer', entryOf(host)?.id ?? '', peerPlace(host), ...etcdctl(host))

/**
 * Succeed once systemd has heard that it joined with quorum, and it has answered a read through quorum by its own port. One
 * that has moved tells the others where it is: it dials them itself, so it has joined before.
 */
export const isBack = (host: Host): Command[] => {
  // Health is also bad for an alarm, which a changed quota may be the way out of.
  const isEnough = supports(host.cluster.etcd.version, 'linearizableMemberList')
  const read = isEnough ? ['member', 'list'] : ['endpoint', 'health']
  return [
    command('wait_ready', UNIT),
    ...(isMoved(host) ? [announce(host)] : []),
    command('until_ok', `${host.name} is healthy`, ...etcdctl(host, ...read)),
  ]
}

/** One that does not serve may always be taken away; a serving one only if the healthy rest still has quorum. */
export const neededByOthers = (
  host: Host,
  allowDowntime = false,
  doing = `Not restarting ${host.name}`,
): ReturnType<Rule> => {
  const { cluster } = host
  const up = serving(cluster)
  if (!up.includes(host)) return
  // As the cluster itself counts them: a member that nobody here knows is one more that may be down.
  const votes = listed(cluster)[0]?.members.filter(({ isLearner }) => !isLearner).length
  const size = votes ?? cluster.members.length
  const needed = quorum(size)
  const stalled = up.filter(isStalled).filter(member => member !== host)
  const left = up.length - 1 - stalled.length
  if (left >= needed || (size <= 2 && allowDowntime)) return
  const down = cluster.members.filter(member => !up.includes(member))
  const why =
    (down[0] ? `${names(down)} ${down.length > 1 ? 'are' : 'is'} down, and ` : '') +
    (stalled[0] ? `${names(stalled)} cannot commit writes, and ` : '')
  return refused(
    `${doing}: ${why}without ${host.name} only ${left} of ${size} members would be left (${needed} needed).`,
    {
      state: 'nothing was changed on it',
      next: down[0]
        ? `bring ${down[0].name} back first: zx runbooks/status.ts shows why it is down`
        : stalled[0]
          ? 'zx runbooks/status.ts'
          : 'accept the interruption: --allow-downtime',
    },
  )
}

/** Why a serving member may not start again once it has stopped. */
const unsafeToStop: Rule = host => {
  if (!status(host)) return
  const doing = `Not restarting ${host.name}`
  // An unverified change may be the cause, and its rollback needs a restart.
  if (isStalled(host) && !isUnproven(host, UNIT))
    return refused(`${doing}: ${host.name} cannot commit writes.`, {
      because: 'its disk may hang, and then etcd cannot start again',
      state: 'nothing was changed on it',
      next: 'zx runbooks/status.ts',
    })
  return corruptAlarm(host.cluster, doing)
}

/** A member that restarts needs its program and, with TLS, certificates of the authorities it has, whole and in time. */
const cantComeBack: Rule = host => {
  const { etcd, install } = host.cluster
  // A package comes with the change itself.
  if (install.from !== 'package' && !isInstalled(host))
    return refused(`Not restarting ${host.name}: etcd ${etcd.version} is not installed on it.`, {
      host: `${host.name} (${host.address})`,
      state: 'nothing was changed on it',
      next: 'zx runbooks/01-install.ts',
    })
  if ((phaseFound(host) ?? 'plain') === 'plain') return
  if (optionsOf(host)?.['client-crl-file'] && !host.file(revokedFile))
    return refused(`Not restarting ${host.name}: its list of revoked certificates is missing.`, {
      host: `${host.name} (${host.address})`,
      because: 'without it etcd lets nobody in',
      next: 'zx runbooks/13-client-access.ts puts it back',
    })
  return unfit(host, new Date())
}

/** Why it could not come back with its certificates. */
export const unfit = (host: Host, now: Date): Problem | undefined => {
  // All of it is asked for before any of it is judged.
  const pairs = (['server', 'peer'] as const).map(name => ({
    name,
    pem: host.text(pair(name).certificate),
    authorities: readableIn(host.text(name === 'server' ? clientCaFile : peerCaFile) ?? ''),
    isWhole: isIntact(host, pair(name).directory),
  }))
  for (const { name, pem, authorities, isWhole } of pairs) {
    if (pem === undefined) continue
    const [fault] = faultsOf(readableIn(pem), { authorities, purposes: [], now })
    if (!fault && isWhole) continue
    const what = fault?.what ?? 'and its key are not as they were installed'
    return refused(`Not restarting ${host.name}: its ${name} certificate ${what}.`, {
      host: `${host.name} (${host.address})`,
      because: fault?.because ?? 'two halves of different pairs would keep it from starting',
      state: 'nothing was changed on it',
      next: 'zx runbooks/05-pki.ts checks and renews what is installed; if that is what you ran, take the CA that is new out of the inventory until it has',
    })
  }
}

const handOver = (host: Host) => {
  // Who lacks least can lead soonest.
  const [heir] = serving(host.cluster)
    .filter(other => other !== host && !isStalled(other))
    .toSorted((a, b) => status(b)!.applied - status(a)!.applied)
  return heir && status(host)?.isLeader
    ? [
        command(
          'hand_over',
          `move leadership from ${host.name} to ${heir.name}`,
          ...etcdctl(host, 'move-leader', status(heir)!.id),
        ),
      ]
    : []
}

/** A member may answer clients while its peers can't reach it yet; the next restart would then cost the quorum. */
const notLinked: Rule = host => {
  const own = status(host)
  if (!own) return refused(`${host.name} has no leader yet`)
  const hears = ({ links }: typeof own, { id }: typeof own) => links.includes(id)
  const deaf = serving(host.cluster).find(other => {
    const its = status(other)!
    return other !== host && !(hears(its, own) && hears(own, its))
  })
  return deaf && refused(`${host.name} and ${deaf.name} don't hear each other`)
}
