import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { peerUrl } from '../etcd/config.ts'
import { answerFrom, status } from '../etcd/member.ts'
import { phaseFor } from '../etcd/member-files.ts'
import { type Question, type Told, table } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { supports } from '../inventory/releases.ts'
import { quote } from '../show/commands.ts'
import { failed, notice, type Problem, refused, usage, warning } from '../show/problem.ts'
import { type Into, type Mark, staging, stampOf, stateOf } from './restore-progress.ts'
import { backupLook, checkFits, goodBackups, type Manifest, type Snapshot, snapshotAt } from './snapshot.ts'

/** A runbook's own options, with their values. */
type Options = { own: Map<string, string> }

/** What the operator asked for, and what this run has done that no host tells. */
export const wishOf = ({ own }: Options) => {
  const given = own.get('snapshot')
  const latest = given === 'latest'
  const without = (own.get('without') ?? '').split(',').flatMap(name => name.trim() || [])
  return {
    /** A file on this machine. */
    file: latest ? undefined : given,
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
  const { file, latest, without, survivor } = wishOf(options)
  if (survivor && (latest || file !== undefined))
    throw usage('--snapshot and --from-survivor are different things to do', {
      next: 'one at a time; --help',
    })
  const known = cluster.members.map(({ name }) => name)
  const strange = without.find(name => !known.includes(name))
  if (strange !== undefined)
    throw usage(`--without ${strange}: there is no such member`, { next: `one of ${known.join(', ')}` })
  if (!survivor && 2 * without.length >= known.length)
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
 * What `latest` means: what was chosen already, or the newest. After a restore that is what was restored, or a backup made
 * since: one that was finished meanwhile holds what the restore has taken back. Members are asked once, so that it stays
 * the one that was agreed to.
 */
export const latestBackup = (cluster: LiveCluster): { host: Host; manifest: Manifest } | undefined => {
  const last = lastLatest(cluster)
  const newest = (script: (host: Host) => string) =>
    cluster.members
      .flatMap(host => goodBackups(host.once(script(host)) ?? '').map(manifest => ({ host, manifest })))
      .filter(
        ({ manifest: { clusterId, sha256 } }) => clusterId !== last?.latestOf || sha256 === last.into?.sha256,
      )
      .toSorted((a, b) => Date.parse(b.manifest.at) - Date.parse(a.manifest.at))[0]
  return newest(host => chosenLook(quote(staging(host)))) ?? newest(() => backupLook(cluster))
}

/** The snapshot to restore, as far as it is known; the latest backup is yet to be fetched to its path. */
export const sourceOf = (cluster: LiveCluster, wish: Wish): Snapshot | undefined => {
  if (wish.fetched) return wish.fetched
  if (wish.file !== undefined) return snapshotAt(wish.file)
  const manifest = wish.latest ? latestBackup(cluster)?.manifest : undefined
  if (!manifest) return undefined
  const { file, size, sha256, at } = manifest
  return { path: join(cluster.backup.fetchTo, file), size, sha256, modified: new Date(at), manifest }
}

/** What a run works towards; of a restore that is under way, what its marks say. */
export type Aim = Pick<Mark, 'aside' | 'again' | 'latestOf'> & {
  into: Into
  underWay: boolean
  /** The members of the restored cluster that this run handles. */
  members: Host[]
}

type Marked = { member: Host; mark: Mark & { into: Into } }

const goOn = (cluster: LiveCluster, wish: Wish, [first, ...others]: Marked[]): Aim => {
  const { into, aside, again, latestOf } = first!.mark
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
          : `zx runbooks/${again} finishes it; after that, restore this one`,
      },
    )
  const all = into.initialCluster.split(',').map(entry => entry.split('=')[0]!)
  const members = present(cluster, wish).filter(({ name }) => all.includes(name))
  if (2 * members.length <= all.length)
    throw refused(`${members.length} of the ${all.length} members being restored are no majority`, {
      next: `bring back ${wish.without.join(', ')}, then: zx runbooks/${again}`,
    })
  return { into, aside, again, latestOf, underWay: true, members }
}

/** It is the last that was restored here, and its restore has come to its end everywhere. */
const isRestored = (cluster: LiveCluster, wish: Wish, sha256: string | undefined): boolean =>
  sha256 !== undefined &&
  !wish.onceMore &&
  present(cluster, wish).every(member => stateOf(member)?.last?.into?.sha256 === sha256)

/** What is added to the revision at least, so that no client has ever seen a higher one (etcd docs, "Disaster recovery"). */
const BUMP = 1_000_000_000

/** Also of one without a leader. */
const revisionOf = (host: Host): number =>
  status(host)?.revision ?? Number(answerFrom(host).status?.revision ?? 0)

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
  return {
    into: prepared ?? { sha256, token: `${cluster.etcd.token}-${aside}`, initialCluster, bump },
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

/** Why there is nothing to restore, if so: nobody has said what, or it is there already. */
export const nothingToDo = (cluster: LiveCluster, wish: Wish): Problem | undefined => {
  if (wish.finished || wish.survivor || aimOf(cluster, wish)) return undefined
  const source = sourceOf(cluster, wish)
  if (source || (wish.latest && isRestored(cluster, wish, lastLatest(cluster)?.into?.sha256))) {
    const name = wish.latest ? (source?.manifest?.file ?? 'the latest') : source!.path
    return notice(`${name} is already what was restored here last; --again restores it once more`)
  }
  if (wish.latest)
    return failed('No member within reach has a good backup', {
      state: 'nothing was changed',
      next: 'look where backup.copy puts them, then: --snapshot FILE',
    })
  return usage('Nothing says what to restore, and no restore is under way', {
    state: 'nothing was changed',
    next: '--snapshot FILE, --snapshot latest or --from-survivor; --help tells them apart',
  })
}

/** The snapshot, so that nobody takes another one for it, with the revisions that it has and that the members have. */
const compared = (cluster: LiveCluster, wish: Wish, { members }: Aim) => {
  const { path, modified, sha256, manifest } = sourceOf(cluster, wish)!
  const old = members.map(member => stateOf(member)?.revision).find(Boolean) ?? manifest?.revision
  const now = Math.max(...cluster.members.map(revisionOf)) || undefined
  const time = (manifest ? new Date(manifest.at) : modified).toISOString()
  const saved = `${time.slice(0, 16).replace('T', ' ')} UTC`
  const named = manifest
    ? `${manifest.file}, saved ${saved}, revision ${manifest.revision}, hash ${manifest.hash}`
    : `${path}, written ${saved}, revision ${old ?? 'unknown'}, sha256 ${sha256}`
  return { old, now, named, saved: manifest ? saved : `${saved}, the file's time`, manifest }
}

/** What the cluster has, what the snapshot has, and what it will be. */
export const loss = (cluster: LiveCluster, wish: Wish): Told[] => {
  const aim = aimOf(cluster, wish)
  if (!aim || aim.underWay) return []
  const { old, now, named, saved, manifest } = compared(cluster, wish, aim)
  const { version } = cluster.etcd
  const raises = supports(version, 'bumpRevision')
  const after = old === undefined ? 'unknown' : String(raises ? old + aim.into.bump : old)
  return [
    notice(`the snapshot is ${named}`),
    table(
      ['', 'REVISION', 'AS OF', 'CLUSTER'],
      [
        ['now', String(now ?? 'no member answers'), 'now', cluster.name],
        ['snapshot', String(old ?? 'unknown'), saved, manifest?.cluster ?? 'unknown: no manifest'],
        ['afterwards', after, saved, cluster.name],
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
    `${names(aim.members)} will be stopped, and come back with the keys of revision ${old ?? 'unknown'}${now === undefined ? '' : `; they are at ${now} now`}.`,
    'All that was written since then is gone from the cluster; it stays in the old data, which is kept beside the new.',
    left &&
      `${left} must not come back with old data while nobody looks: switch off for good what still runs.`,
  ]
  return { typed: lines.filter(Boolean).join('\n') }
}
