import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { peerUrl } from '../etcd/config.ts'
import { isFull } from '../etcd/maintenance.ts'
import { hasData, status } from '../etcd/member.ts'
import { phaseFor } from '../etcd/member-files.ts'
import { type Question, type Told, table } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { supports } from '../inventory/releases.ts'
import { commandLine, quote } from '../show/commands.ts'
import { failed, notice, type Problem, refused, usage, warning } from '../show/problem.ts'
import {
  type Backup,
  currentContent,
  describeContent,
  difference,
  doubtAboutLatest,
  localBackups,
  memberBackups,
  pickLatest,
  RESTORE,
  revisionOf,
  utcMinute,
} from './catalog.ts'
import { type Into, type Mark, staging, stampOf, stateOf } from './restore-progress.ts'
import { oldestVersionOn } from './restore-version.ts'
import { checkFits, goodBackups, isBackupName, type Snapshot, snapshotAt } from './snapshot.ts'

/** A runbook's own options, with their values. */
type Options = { own: Map<string, string> }

/** What the operator asked for, and what this run has done that no host tells. */
export const wishOf = ({ own }: Options) => {
  const given = own.get('snapshot')
  const latest = given === 'latest'
  const list = given === 'list'
  const name = given && isBackupName(given) && !existsSync(given) ? given : undefined
  const without = (own.get('without') ?? '').split(',').flatMap(name => name.trim() || [])
  return {
    /** A file on this machine. */
    file: latest || list || name ? undefined : given,
    /** A backup by its name in the list, on a member or in backup.fetchTo. */
    name,
    /** Only list the backups. */
    list,
    /** Instead of it: the newest good backup that the members have, or the data of the member that has most. */
    latest,
    survivor: own.has('from-survivor'),
    /** Names of members to go on without. */
    without,
    /** Even what was restored here last. */
    onceMore: own.has('again'),
    /** When this run began: it makes the new token and the names of old data its own. */
    stamp: stampOf(new Date()),
    /** What to type to go on, after `zx runbooks/`; the snapshot lies on the hosts by then. */
    again: ['09-restore.ts', ...(without.length ? ['--without', without.join()] : [])].join(' '),
    /** What `latest`, or the survivor, came to, on this machine. */
    fetched: undefined as Snapshot | undefined,
    /** The restore has come to its end. */
    finished: false,
  }
}
export type Wish = ReturnType<typeof wishOf>

/** Those that are not to be gone on without. */
export const present = ({ members }: LiveCluster, { without }: Pick<Wish, 'without'>): Host[] =>
  members.filter(({ name }) => !without.includes(name))

/** What can be told to be wrong before any host is contacted. @throws Problem exit 2 */
export const checkRequest = (cluster: Cluster, options: Options): void => {
  const { file, without, survivor } = wishOf(options)
  if (survivor && options.own.has('snapshot'))
    throw usage('--snapshot and --from-survivor are different things to do', {
      next: 'one at a time; --help',
    })
  const hasSnapshot = options.own.has('snapshot')
  if (options.own.has('give-up') && (survivor || hasSnapshot))
    throw usage('--give-up cannot be combined with --snapshot or --from-survivor', {
      next: 'zx runbooks/09-restore.ts --give-up',
    })
  const known = cluster.members.map(({ name }) => name)
  const strange = without.find(name => !known.includes(name))
  if (strange !== undefined)
    throw usage(`--without ${strange}: there is no such member`, { next: `one of ${known.join(', ')}` })
  if (hasSnapshot && 2 * without.length >= known.length)
    throw usage(`Without ${without.join(', ')} there would be no majority`, {
      because:
        'together those members could still be serving clients, while a restored cluster served others',
      next: 'if they are gone for good: --from-survivor, or bring new machines up under their names first',
    })
  if (file !== undefined) checkFits(snapshotAt(file), cluster, options.own.has('foreign'))
}

/** What an interrupted run has chosen; forgotten when nobody went on for an hour. */
const chosenLook = (staging: string): string =>
  `[ ! "$(find ${staging} -mmin -60 2>/dev/null)" ] || cat ${staging}/chosen 2>/dev/null || :`

/** The last restore, if it was one of the latest backup. */
const lastLatest = ({ members }: LiveCluster): Mark | undefined =>
  members.map(member => stateOf(member)?.last).find(last => last?.latestOf)

/**
 * What `latest` means: what was chosen already, or the highest revision. After a restore that is what was restored, or a backup made
 * since: one that was finished meanwhile holds what the restore has taken back. Members are asked once, so that it stays
 * the one that was agreed to.
 */
export const latestBackup = (cluster: LiveCluster): Backup | undefined => {
  const last = lastLatest(cluster)
  const isCandidate = ({ manifest: { clusterId, sha256 } }: Backup) =>
    clusterId !== last?.latestOf || sha256 === last.into?.sha256
  const chosen = cluster.members.flatMap(host =>
    goodBackups(host.once(chosenLook(quote(staging(host)))) ?? '').map(manifest => ({ host, manifest })),
  )
  const pick = (backups: Backup[]) => pickLatest(cluster, backups.filter(isCandidate))
  return pick(chosen) ?? pick(memberBackups(cluster))
}

/** The backup to fetch from a member, if the operator asked for one. */
export const requestedBackup = (cluster: LiveCluster, { latest, name }: Wish): Backup | undefined => {
  if (latest) return latestBackup(cluster)
  return name ? memberBackups(cluster).find(({ manifest }) => manifest.file === name) : undefined
}

const localSnapshot = (cluster: LiveCluster, name: string): Snapshot => {
  const { fetchTo } = cluster.backup
  if (localBackups(cluster).some(({ file }) => file === name)) return snapshotAt(join(fetchTo, name))
  throw failed(`There is no backup ${name} on a reachable member or in ${fetchTo}`, {
    state: 'nothing was changed',
    next: `${RESTORE} list`,
  })
}

/** The snapshot to restore, as far as it is known; the latest backup is yet to be fetched to its path. */
export const sourceOf = (cluster: LiveCluster, wish: Wish): Snapshot | undefined => {
  if (wish.fetched) return wish.fetched
  if (wish.file !== undefined) return snapshotAt(wish.file)
  const manifest = requestedBackup(cluster, wish)?.manifest
  if (!manifest) return wish.name ? localSnapshot(cluster, wish.name) : undefined
  const { file, size, sha256, at } = manifest
  return { path: join(cluster.backup.fetchTo, file), size, sha256, modified: new Date(at), manifest }
}

/** What a run works towards; of a restore that is under way, what its marks say. */
export type Aim = Pick<Mark, 'aside' | 'again' | 'latestOf' | 'revision'> & {
  into: Into
  underWay: boolean
  /** The members of the restored cluster that this run handles. */
  members: Host[]
}

type Marked = { member: Host; mark: Mark & { into: Into } }

const goOn = (cluster: LiveCluster, wish: Wish, [first, ...others]: Marked[]): Aim => {
  const { into, aside, again, latestOf, revision } = first!.mark
  const stranger = others.find(({ mark }) => !isDeepStrictEqual(mark.into, into))
  const source = wish.latest && !wish.fetched ? undefined : sourceOf(cluster, wish)
  if (stranger || (source && source.sha256 !== into.sha256))
    throw refused(
      stranger
        ? `${first!.member.name} and ${stranger.member.name} are in the middle of different restores`
        : 'Another snapshot is being restored, and that has not come to its end',
      {
        next: stranger
          ? 'put the old data of one of them back by hand: docs/restore.md, “By hand”'
          : `finish that restore first:\n  zx runbooks/${again}\nor give it up:\n  zx runbooks/${again} --give-up`,
      },
    )
  const all = into.initialCluster.split(',').map(entry => entry.split('=')[0]!)
  const members = present(cluster, wish).filter(({ name }) => all.includes(name))
  if (2 * members.length <= all.length)
    throw refused(`${members.length} of the ${all.length} members being restored are no majority`, {
      next: `bring back ${wish.without.join(', ')}, then: zx runbooks/${again}`,
    })
  return { into, aside, again, latestOf, revision, underWay: true, members }
}

/** It is the last that was restored here, and its restore has come to its end everywhere. */
const isRestored = (cluster: LiveCluster, wish: Wish, sha256: string | undefined): boolean =>
  sha256 !== undefined &&
  !wish.onceMore &&
  present(cluster, wish).every(member => stateOf(member)?.last?.into?.sha256 === sha256)

/** What is added to the revision at least, so that no client has ever seen a higher one (etcd docs, "Disaster recovery"). */
const BUMP = 1_000_000_000

const snapshotRevision = (members: Host[], { sha256, manifest }: Snapshot): number | undefined =>
  manifest?.revision ?? members.map(stateOf).find(state => state?.prepared?.sha256 === sha256)?.revision

/** Enough to get beyond what any member has now, also after restores before this one. */
const bumpFor = ({ members }: LiveCluster): number => {
  const seen = members.flatMap(member => [revisionOf(member), stateOf(member)?.last?.into?.bump ?? 0])
  return BUMP * (Math.floor(Math.max(...seen) / BUMP) + 1)
}

/** What to restore as what; undefined while that is not known, or once it is done. @throws Problem exit 5 */
export const aimOf = (cluster: LiveCluster, wish: Wish): Aim | undefined => {
  if (wish.finished) return undefined
  const marked = cluster.members.flatMap((member): Marked[] => {
    const mark = stateOf(member)?.mark
    return mark?.into ? [{ member, mark: { ...mark, into: mark.into } }] : []
  })
  const givenUp = marked.find(({ mark }) => mark.stage === 'giving-up')
  if (givenUp)
    throw refused('A restore was given up, and its rollback is not finished', {
      next: `zx runbooks/${givenUp.mark.again}`,
    })
  if (marked.length) return goOn(cluster, wish, marked)
  const source = sourceOf(cluster, wish)
  if (!source || isRestored(cluster, wish, source.sha256)) return undefined
  const { sha256, manifest } = source
  const members = present(cluster, wish)
  const initialCluster = members
    .map(member => `${member.name}=${peerUrl(cluster, member, phaseFor(member))}`)
    .join()
  // What an earlier run prepared is good for this one, too.
  const bump = bumpFor(cluster)
  const prepared = members
    .map(member => stateOf(member)?.prepared)
    .find(found => found?.sha256 === sha256 && found.initialCluster === initialCluster && found.bump >= bump)
  const { stamp: aside, again } = wish
  const into = prepared ?? { sha256, token: `${cluster.etcd.token}-${aside}`, initialCluster, bump }
  const saved = snapshotRevision(members, source)
  return {
    into,
    revision:
      saved !== undefined && supports(oldestVersionOn(members), 'bumpRevision') ? saved + into.bump : saved,
    aside,
    again,
    latestOf: wish.latest ? manifest?.clusterId : undefined,
    underWay: false,
    members,
  }
}

/** This restore has come to its end on the member. */
export const isDone = (host: Host, { into, underWay }: Aim): boolean =>
  underWay && !stateOf(host)?.mark && isDeepStrictEqual(stateOf(host)?.last?.into, into)

/** The restored data lies ready for the member, or is in its place already. */
export const isReady = (host: Host, aim: Aim): boolean => {
  const { mark, staged, prepared } = stateOf(host) ?? {}
  return mark !== undefined || isDone(host, aim) || (staged === true && isDeepStrictEqual(prepared, aim.into))
}

/** The restored data is in its place. */
export const isExchanged = (host: Host, aim: Aim): boolean =>
  isDone(host, aim) || stateOf(host)?.mark?.stage === 'exchanged'

/** The last step of a restore writes one key and deletes it. */
const SMOKE_TEST_WRITES = 2

/** The member serves, and no client has written since the last restore. */
const isUntouched = (host: Host): boolean => {
  const start = stateOf(host)?.last?.revision
  const writes = isFull(host.cluster) ? 0 : SMOKE_TEST_WRITES
  return hasData(host) && start !== undefined && status(host)?.revision === start + writes
}

/** A second accident looks like a rerun of a finished restore. A rerun must not discard writes, so the operator decides. */
const changedSinceRestore = (cluster: LiveCluster, wish: Wish, source?: Snapshot): Problem => {
  const now = currentContent(cluster)
  const words = [
    wish.file ?? source?.manifest?.file ?? '',
    ...(source?.manifest?.cluster === cluster.name ? [] : ['--foreign']),
    ...(wish.without.length ? ['--without', wish.without.join()] : []),
  ]
  return refused('This snapshot was restored before, but the cluster has changed since', {
    because: now.revision ? `the cluster now has ${describeContent(now)}` : 'no member answers',
    state: 'nothing was restored',
    next: source
      ? `To discard all later writes and restore the snapshot again:\n${RESTORE} ${commandLine(words)} --again`
      : `${RESTORE} list`,
  })
}

/** Checked only until the backup is fetched. By then the operator has confirmed it. */
export const doubtfulLatest = (cluster: LiveCluster, wish: Wish): Problem | undefined =>
  wish.latest && !wish.fetched && aimOf(cluster, wish)?.underWay === false
    ? doubtAboutLatest(cluster, latestBackup(cluster)!.manifest)
    : undefined

/** Why there is nothing to restore, if so: nobody has said what, or it is there already. */
export const nothingToDo = (cluster: LiveCluster, wish: Wish): Problem | undefined => {
  if (wish.finished || wish.survivor || aimOf(cluster, wish)) return undefined
  const source = sourceOf(cluster, wish)
  if (source || (wish.latest && isRestored(cluster, wish, lastLatest(cluster)?.into?.sha256))) {
    if (!present(cluster, wish).every(isUntouched)) return changedSinceRestore(cluster, wish, source)
    const name = wish.latest ? (source?.manifest?.file ?? 'the latest') : source!.path
    return notice(`${name} is already what was restored here last; --again restores it once more`)
  }
  if (wish.latest)
    return failed('No member within reach has a good backup', {
      state: 'nothing was changed',
      next: `Look where backup.copy puts them, or list the backups on this machine:\n${RESTORE} list`,
    })
  return usage('Nothing says what to restore, and no restore is under way', {
    state: 'nothing was changed',
    next: '--snapshot FILE, --snapshot latest or --from-survivor; --help tells them apart',
  })
}

/** The snapshot, so that nobody takes another one for it, with the revisions that it has and that the members have. */
const compared = (cluster: LiveCluster, wish: Wish, { members }: Aim) => {
  const source = sourceOf(cluster, wish)!
  const { path, modified, sha256, manifest } = source
  const old = { revision: snapshotRevision(members, source), keys: manifest?.keys }
  const now = currentContent(cluster)
  const saved = utcMinute(manifest ? new Date(manifest.at) : modified)
  const named = manifest
    ? `${manifest.file}, saved ${saved}, ${describeContent(old)}, hash ${manifest.hash}`
    : `${path}, written ${saved}, ${describeContent(old)}, sha256 ${sha256}`
  return { old, now, named, saved: manifest ? saved : `${saved}, the file's time`, manifest }
}

/** What the cluster has, what the snapshot has, and what it will be. */
export const loss = (cluster: LiveCluster, wish: Wish): Told[] => {
  const aim = aimOf(cluster, wish)
  if (!aim || aim.underWay) return []
  const { old, now, named, saved, manifest } = compared(cluster, wish, aim)
  const version = oldestVersionOn(aim.members)
  const raises = supports(version, 'bumpRevision')
  const cells = (...numbers: (number | undefined)[]) => numbers.map(number => String(number ?? 'unknown'))
  return [
    notice(`the snapshot is ${named}`),
    table(
      ['', 'REVISION', 'KEYS', 'AS OF', 'CLUSTER'],
      [
        ['now', String(now.revision ?? 'no member answers'), ...cells(now.keys), 'now', cluster.name],
        ['snapshot', ...cells(old.revision, old.keys), saved, manifest?.cluster ?? 'unknown: no manifest'],
        ['afterwards', ...cells(aim.revision, old.keys), saved, cluster.name],
      ],
    ),
    ...(raises
      ? []
      : [
          warning(
            `etcd ${version} cannot bump the revision. After the restore, restart every client that uses watches`,
          ),
        ]),
  ]
}

/** What typing the name agrees to. */
export const question = (cluster: LiveCluster, wish: Wish, aim: Aim): Question => {
  const { old, now, named } = compared(cluster, wish, aim)
  const left = wish.without.join(', ')
  const lines = [
    `The snapshot is ${named}.`,
    now.revision
      ? `The cluster now has ${describeContent(now)}. Change after the restore: ${difference(old, now)}.`
      : 'No member answers, so the snapshot cannot be compared with the cluster.',
    now.revision &&
      now.revision === old.revision &&
      'The revisions are equal. To undo a change, choose an older backup from --snapshot list.',
    `${names(aim.members)} will be stopped, and come back with the keys of the snapshot.`,
    'All that was written since then is gone from the cluster; it stays in the old data, which is kept beside the new.',
    left &&
      `${left} must not come back with old data while nobody looks: switch off for good what still runs.`,
  ]
  return { typed: lines.filter(Boolean).join('\n') }
}
