import { allAtOnce, command, type Gate, type Resource, type Rule, type Told } from '../hosts/actions.ts'
import { file } from '../hosts/files.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import type { EtcdStyle } from '../inventory/cluster.ts'
import { dataDirectory, revokedFile, startedLink } from '../inventory/paths.ts'
import { compareVersions, minor, newestOf } from '../inventory/releases.ts'
import { commandLine, quote } from '../show/commands.ts'
import { notice, type Problem, refused, warning } from '../show/problem.ts'
import { raisedAlarms, takesPart } from './maintenance.ts'
import { etcdctl, serving, status } from './member.ts'
import { optionsOf, SOURCES, styleFound, textsOn } from './member-files.ts'
import { isBack, memberGate } from './rolling-restart.ts'
import { isMixed, runningVersions, twoWays } from './versions.ts'

/** What a cluster must run at least before the next minor version can read its data (etcd docs, "Upgrade"). */
const FLOORS: Record<string, string> = { '3.6': '3.5.26', '3.7': '3.6.11' }

const rank = (version: string): number => Number(minor(version).split('.')[1])

/** Members that run another minor version than the inventory has. */
const due = (cluster: LiveCluster): Host[] =>
  serving(cluster).filter(host => minor(status(host)!.version) !== minor(cluster.etcd.version))

const refuse = (message: string, because: string, next: string) => refused(message, { because, next })

/** Whether the members can go from what they run to what the inventory has: one minor version up, or one down. */
export const isNextDoor =
  (goesBack: boolean): Rule<LiveCluster> =>
  cluster => {
    const wanted = cluster.etcd.version
    const running = runningVersions(cluster)
    const [oldest, newest = oldest] = running
    const [lowest = ''] = serving(cluster)
      .map(host => status(host)!.version)
      .sort(compareVersions)
    if (!oldest || !newest)
      return refuse('No member serves', 'an upgrade needs all of them', 'zx runbooks/status.ts')
    const isDown = rank(wanted) < rank(newest)
    if (goesBack && !isDown && rank(wanted) !== rank(oldest))
      return refuse(
        `The members run etcd ${running.join(' and ')}; etcd.version is ${wanted}, which is not back`,
        'the inventory says where to',
        `set etcd.version to ${isMixed(cluster) ? oldest : `a release of the minor version before ${minor(oldest)}`}, then run this again`,
      )
    if (isDown && !goesBack)
      return refuse(
        `The members run etcd ${newest}; etcd.version is ${wanted}, which is older`,
        'to go back must be meant',
        `zx runbooks/10-upgrade.ts --back; or set etcd.version to ${newest}`,
      )
    return isDown ? cantGoDown(cluster) : cantGoUp(wanted, lowest)
  }

const cantGoUp = (wanted: string, oldest: string): Problem | undefined => {
  const from = rank(oldest)
  const stops = Array.from({ length: Math.max(0, rank(wanted) - from - 1) }, (_, at) =>
    newestOf(`3.${from + at + 1}`),
  )
  if (stops.length)
    return refuse(
      `From etcd ${oldest} to ${wanted} the way leads over ${stops.join(' and ')}`,
      'members of one cluster may be one minor version apart, no more',
      `set etcd.version to ${stops[0]} and run this; then ${[...stops.slice(1), wanted].join(', then ')}`,
    )
  const floor = FLOORS[minor(wanted)]
  if (rank(wanted) === from || !floor || compareVersions(oldest, floor) >= 0) return
  return refuse(
    `etcd ${minor(wanted)} can't be sure to read what ${oldest} has written`,
    `only ${floor} and later leave it as ${minor(wanted)} needs it`,
    `set etcd.version to ${newestOf(minor(oldest))}, then zx runbooks/all.ts; then come back to ${wanted}`,
  )
}

const cantGoDown = (cluster: LiveCluster): Problem | undefined => {
  const wanted = cluster.etcd.version
  const [oldest = ''] = runningVersions(cluster)
  // As long as one member runs the older one, the cluster has written nothing that it can't read.
  if (isMixed(cluster))
    return minor(oldest) === minor(wanted)
      ? undefined
      : refuse(
          `Some members still run etcd ${oldest}, and ${wanted} is older than that`,
          'a half-done upgrade goes back to where it began',
          `set etcd.version to ${oldest}`,
        )
  if (rank(oldest) >= 6 && rank(wanted) === rank(oldest) - 1) return
  return refuse(
    `There is no way from etcd ${oldest} back to ${wanted}`,
    rank(oldest) < 6
      ? `${minor(oldest)} writes what an older one can't read, and can't take that back`
      : 'etcd goes back one minor version at a time',
    rank(oldest) < 6
      ? `set etcd.version to ${oldest}; what an older one could start from is a snapshot of before the upgrade (docs/restore.md)`
      : `set etcd.version to ${newestOf(`3.${rank(oldest) - 1}`)} first`,
  )
}

/** Everybody is needed to begin; half-way, a member that is down may be why somebody wants to go back. */
export const isNeeded: Rule = host =>
  isMixed(host.cluster) || !due(host.cluster).length ? undefined : takesPart(host)

/** What the newer version would stumble over on a member. */
export const isReadable: Rule = host => {
  const { cluster, name } = host
  const version = status(host)?.version
  if (!version || rank(version) !== 5 || rank(cluster.etcd.version) !== 6) return
  const options = optionsOf(host) ?? {}
  if (options['enable-v2'] === 'true')
    return refused(`${name} serves the old v2 keys, which etcd 3.6 no longer has`, {
      because: 'what they leave in its log would keep 3.6 from starting',
      next: `set etcd.version to ${version}, take enable-v2 out of etcd.config, zx runbooks/all.ts; then come back`,
    })
  const list = options['peer-crl-file']
  return !list || list === revokedFile || !host.text(list)?.startsWith('-----BEGIN')
    ? undefined
    : refused(`etcd 3.6 can't read the revocation list ${list} on ${name}, and would let no member in`, {
        because: 'it takes DER alone, and this is PEM; 3.5 takes both',
        next: `openssl crl -in ${list} -outform DER -out ${list}.der && mv ${list}.der ${list}   # on ${name}`,
      })
}

/**
 * 3.5 hands on a password in a form that 3.4 takes for none, and nobody makes up for it later (etcd docs, "Upgrade etcd from
 * 3.4 to 3.5").
 */
export const keepsPasswords: Rule<LiveCluster> = cluster => {
  const versions = [...runningVersions(cluster), cluster.etcd.version].map(minor)
  const hasUsers = serving(cluster).some(host => status(host)!.authRevision > 1)
  if (!hasUsers || !versions.includes('3.4') || !versions.includes('3.5')) return
  return warning(
    'Until all members run the same version, add no etcd user with a password, and change none',
    {
      because: 'some members would refuse it for good',
    },
  )
}

/** An alarm stays through an upgrade, and the first write that proves it would fail. */
export const hasNoAlarm: Rule<LiveCluster> = cluster => {
  const [alarm] = raisedAlarms(cluster)
  if (!alarm) return
  return refused(`The cluster has raised an alarm: ${alarm}`, {
    next: 'zx runbooks/14-maintenance.ts where it is NOSPACE; zx runbooks/status.ts tells more',
  })
}

const snapshots = (host: Host): string =>
  `find ${quote(`${dataDirectory(host.cluster, host)}/member/snap`)} -name '*.snap' -newer ${quote(startedLink)} | head -n 1`

/** A member of the older version that has written no raft snapshot since it was started. */
const lacksSnapshot = (host: Host): boolean =>
  rank(host.cluster.etcd.version) >= 6 &&
  due(host.cluster).includes(host) &&
  host.output(snapshots(host)) === ''

/** Settings that have etcd write one at each change, in each style. */
const OFTEN: Record<EtcdStyle, (text: string) => string> = {
  file: text => `${text.replace(/^snapshot-count:.*\n/m, '')}snapshot-count: 1\n`,
  env: text => `${text.replace(/^ETCD_SNAPSHOT_COUNT=.*\n/m, '')}ETCD_SNAPSHOT_COUNT="1"\n`,
  flags: text =>
    text.replace(/ --snapshot-count=\S+/, '').replace(/^(ExecStart=\S+)/m, '$1 --snapshot-count=1'),
}

const inForce = (host: Host) => {
  const texts = textsOn(host)
  const style = styleFound(texts)
  return { style: style ?? 'file', text: style && texts[SOURCES[style].path] }
}

/**
 * The newer version reads who is a member, and with what rights, from places that an older patch may not have kept up; a
 * snapshot of the raft log brings them up to date (etcd #19557, #20967). Quiet clusters have gone without for years.
 */
export const writesSnapshot = (host: Host): Resource[] => {
  const { style, text } = inForce(host)
  if (text === undefined || isMixed(host.cluster) || !lacksSnapshot(host)) return []
  const { path, effective } = SOURCES[style]
  return [
    file(path, OFTEN[style](text), { effective, ...(style !== 'flags' && { group: 'etcd', mode: '0640' }) }),
  ]
}

/** The same gate as ever; a member that restarts for it is back once it has written one. */
export const snapshotGate = (gate: Gate): Gate => ({
  ...gate,
  verb: 'Restart',
  question: hosts => `Restart ${names(hosts)} on the version they run, one at a time?`,
  ready: host => {
    const { style, text = '' } = inForce(host)
    // A run that was cut off may have left the change to the new version here.
    const isOften = writesSnapshot(host).length > 0 || text === OFTEN[style](text)
    return [
      ...isBack(host),
      ...(isOften
        ? [
            // Deletes nothing, but goes through the log.
            command('must_print', '0', ...etcdctl(host, 'del', '/etcd-runbooks/none')),
            command(
              'until_ok',
              `${host.name} has written a raft snapshot`,
              'sh',
              '-c',
              `[ -n "$(${snapshots(host)})" ]`,
            ),
          ]
        : []),
    ]
  },
})

/** Whose turn it is: followers one after the other, the last member by itself. With `alone`, one member in all. */
export const turns = (cluster: LiveCluster, alone: boolean): { followers: Host[]; last: Host[] } => {
  const order = memberGate(cluster).order(due(cluster))
  if (alone) return { followers: isMixed(cluster) ? [] : order.slice(0, 1), last: [] }
  return { followers: order.slice(0, -1), last: order.slice(-1) }
}

export const lastQuestion = (hosts: Host[]): string => {
  const { version } = hosts[0]!.cluster.etcd
  const rollback =
    rank(version) < 6
      ? 'you can only go back by restoring a snapshot, which loses all later writes'
      : 'going back needs a downgrade of the whole cluster, with every member healthy'
  return `Simple rollback ends with this last member. Afterwards ${rollback}. Upgrade ${names(hosts)} to etcd ${version} now?`
}

/** How it goes on while minor versions are mixed, and with members that are down, which nobody could upgrade. */
export const goingOn = (cluster: LiveCluster): Told[] => {
  const said = twoWays(cluster)
  const down = cluster.members.filter(host => !status(host))
  return [
    said
      ? [notice(`${said.what}. That may stay so for days. ${said.next}`), keepsPasswords(cluster) ?? []]
      : [],
    down.length
      ? warning(`${names(down)} did not take part, being down`, {
          next: `zx runbooks/all.ts starts what it can, with etcd ${cluster.etcd.version}`,
        })
      : [],
  ].flat(2)
}

/** Each member's answer to `endpoint status`; since 3.6 it tells the version of what it writes. */
const said = (host: Host): string =>
  host.output(commandLine(etcdctl(host, 'endpoint', 'status', '-w', 'json'))) ?? ''

/**
 * From 3.6 on etcd can write what the version before it reads. It says that it will at once, and does so only when every
 * member is up: so nobody restarts before each of them tells it.
 */
export const allowOlder = (cluster: LiveCluster) => {
  const wanted = minor(cluster.etcd.version)
  const [running = ''] = runningVersions(cluster)
  if (isMixed(cluster) || !(rank(wanted) < rank(running))) return []
  const writesOlder: Rule = host =>
    said(host).includes(`"storageVersion":"${wanted}.0"`)
      ? undefined
      : refused(`${host.name} does not write what etcd ${wanted} reads yet`)
  const title = `Have the cluster write what etcd ${wanted} reads`
  const [first] = cluster.members
  const isTold = cluster.members.some(host => said(host).includes('"enabled":true'))
  const tell = (host: Host) =>
    ['validate', 'enable'].map(what => command('must', title, ...etcdctl(host, 'downgrade', what, wanted)))
  const due = cluster.members.filter(host => writesOlder(host))
  return allAtOnce(title, due, host => (host === first && !isTold ? tell(host) : []), { until: writesOlder })
}
