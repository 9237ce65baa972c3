import { closeSync, openSync, readSync } from 'node:fs'
import { answerFrom, hasData, hasLog, status } from '../etcd/member.ts'
import { cantSpeak } from '../etcd/member-files.ts'
import { isWholeBut, noOther } from '../etcd/ownership.ts'
import { lackOn } from '../etcd/start.ts'
import {
  type Action,
  allAtOnce,
  type Command,
  command,
  locally,
  type Question,
  type Reach,
  type Rule,
} from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import { backupDirectory, dataDirectory, UNIT } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'
import { failed, type Problem, refused } from '../show/problem.ts'
import { placesOf, putText, staging, stateOf } from './restore-progress.ts'
import { oldestVersionOn, programOn, versionMismatch } from './restore-version.ts'
import { CHUNK_TIMEOUT, fetchBackup } from './save.ts'
import { CHUNK, type Manifest, type Snapshot, snapshotAt } from './snapshot.ts'
import {
  type Aim,
  aimOf,
  isReady,
  present,
  question,
  requestedBackup,
  sourceOf,
  type Wish,
} from './what-to-restore.ts'

/** Seconds for hashing, restoring or copying the 8 GiB that etcd advises at most. */
const TIMEOUT = 1800

/** Why the members can't be restored. */
export const obstacles = (cluster: LiveCluster, wish: Wish): ReturnType<Rule> => {
  const members = present(cluster, wish)
  const returning = isWholeBut('09-restore')(cluster)
  if (returning) return returning
  const there = cluster.members.find(member => !members.includes(member) && !member.lost)
  if (there)
    return refused(`${there.name} is within reach, so it must be restored, too`, {
      because: 'its old data would start beside the restored cluster',
      next: `leave out --without ${there.name}; or, if the machine is broken, switch it off`,
    })
  return (
    noOther(members.filter(host => !stateOf(host)?.mark)) ??
    members.flatMap(host => unready(host) ?? [])[0] ??
    cantSpeak(members)
  )
}

/** Why the members cannot start the snapshot. */
export const wrongVersion = (cluster: LiveCluster, wish: Wish): Problem | undefined => {
  const aim = aimOf(cluster, wish)
  return aim && !aim.underWay ? versionMismatch(sourceOf(cluster, wish)!, aim.members) : undefined
}

/** A restore needs what a start does, and data that can be renamed. */
const unready = (host: Host): Problem | undefined => {
  const lack = lackOn(host)
  const { path } = programOn(host)
  const hasProgram = host.file(path) !== undefined
  // The inventory's version need not be installed: the restore uses the program in the unit.
  if (lack && !(hasProgram && lack.runbook === '01-install'))
    return refused(`${host.name} is not ready for a restore`, {
      because: lack.what,
      next: `zx runbooks/${lack.runbook}.ts first; on a new machine 01, 02, 03 and 05, in this order`,
    })
  if (!hasProgram)
    return refused(`The unit on ${host.name} starts ${path}, which does not exist`, {
      next: 'zx runbooks/02-unit.ts',
    })
  if (stateOf(host)?.mounted)
    return refused(`The data directory of ${host.name} is a mount point, which can't be renamed`, {
      next: 'mount the disk one directory higher (etcd.dataBase in the inventory)',
    })
}

/** Lets the operator agree to a backup on a member, keeps it from being removed, and fetches it. */
export const fetchRequested = (cluster: LiveCluster, wish: Wish): Action[] => {
  const aim = aimOf(cluster, wish)
  const backup = requestedBackup(cluster, wish)
  if (!aim || aim.underWay || !backup || wish.fetched) return []
  const { host, manifest } = backup
  const { file, sha256 } = manifest
  return [
    locally(
      `Fetch ${file} from ${host.name} to ${cluster.backup.fetchTo}`,
      async reach => {
        const keep = [
          command('keep_backup', `${backupDirectory(cluster)}/${file}`, staging(host), sha256),
          ...(wish.latest ? [putText(`${staging(host)}/chosen`, `${JSON.stringify(manifest)}\n`)] : []),
        ]
        await reach.apply(host, keep, TIMEOUT)
        const copy = `${staging(host)}/${sha256}.db`
        wish.fetched = snapshotAt(await fetchBackup(host, manifest, reach, copy))
      },
      { question: question(cluster, wish, aim) },
    ),
  ]
}

/** Quorum is lost for good only if nobody sees a leader, and those who still have data are no majority. */
const notLost = ({ members }: LiveCluster, survivors: Host[]): Problem | undefined => {
  const led = members.filter(host => status(host))
  if (led.length)
    return refused(`${names(led)} ${led.length > 1 ? 'see' : 'sees'} a leader: the cluster has its quorum`, {
      next: 'zx runbooks/status.ts shows what is wrong; zx runbooks/11-members.ts lets a member join again that was left out',
    })
  const intact = survivors.filter(hasLog)
  if (2 * intact.length > members.length)
    return refused(`${names(intact)} still have their data, and together they are a majority`, {
      because: 'started, they have all that was ever acknowledged; one of them alone may not',
      next: 'zx runbooks/04-cluster.ts starts them; if etcd can’t start on that data, rename it by hand first',
    })
  if (survivors.length) return undefined
  return failed('No member within reach has any data', {
    state: 'nothing was changed',
    next: 'restore a backup: --snapshot FILE',
  })
}

const questionAbout = (survivors: Host[], { without }: Wish): Question => {
  const lines = [
    `All that is left with data: ${names(survivors)}. What others had acknowledged and none of these ever heard of is lost.`,
    without.length > 0 &&
      `${without.join(', ')} must be off for good: if they still run somewhere, they serve the old cluster beside the new.`,
    ...survivors.flatMap(host => {
      const { revision, raftAppliedIndex } = answerFrom(host).status ?? {}
      return revision ? `${host.name} is at revision ${revision}, raft index ${raftAppliedIndex}.` : []
    }),
  ]
  return { typed: lines.filter(Boolean).join('\n') }
}

/**
 * Copies the database of every survivor and fetches the one that has most: of two that were in one cluster, the one with
 * the higher revision has all that the other has. It becomes an ordinary snapshot, with its checksum at its end.
 */
export const fetchSurvivor = (cluster: LiveCluster, wish: Wish): Action[] => {
  if (wish.finished || aimOf(cluster, wish)) return []
  const survivors = cluster.members.filter(hasData)
  const problem = notLost(cluster, survivors)
  if (problem) throw problem
  const due = survivors.filter(host => !stateOf(host)?.saved)
  const { metricsPort } = cluster.etcd
  if (due.length)
    return allAtOnce(
      `Let ${names(due)} apply what is in its log, stop it, and copy its database`,
      due,
      host => {
        const data = dataDirectory(cluster, host)
        return [
          command('save_survivor', UNIT, data, staging(host), programOn(host).restorer, String(metricsPort)),
        ]
      },
      {
        timeout: TIMEOUT,
        question: questionAbout(survivors, wish),
        onFailure: { state: 'its data is as it was', next: 'run the same command again' },
      },
    )
  const [best] = survivors
    .map(host => ({ host, saved: stateOf(host)!.saved! }))
    .toSorted((a, b) => b.saved.revision - a.saved.revision)
  const { host, saved } = best!
  const { stamp } = wish
  const manifest: Manifest = {
    format: 1,
    file: `${cluster.name}-${host.name}-${stamp}.db`,
    at: stamp.replace(/^(....)(..)(..T..)(..)(..Z)$/, '$1-$2-$3:$4:$5'),
    cluster: cluster.name,
    clusterId: '0',
    member: host.name,
    version: oldestVersionOn(survivors),
    ...saved,
    restored: false,
  }
  return [
    locally(
      `Fetch the data of ${host.name}, revision ${saved.revision}, to ${cluster.backup.fetchTo}`,
      async reach => {
        wish.fetched = snapshotAt(await fetchBackup(host, manifest, reach, `${staging(host)}/survivor.db`))
      },
    ),
  ]
}

/** What a restore needs beside the old data: the copy, what is made of it, and a first log of 64 MiB. */
const noRoom = ({ size }: Snapshot, hosts: Host[]): Problem | undefined => {
  const needed = 2 * size + 128 * 2 ** 20
  const freeOn = (host: Host) => stateOf(host)?.free ?? 0
  const host = hosts.find(each => freeOn(each) < needed)
  if (!host) return
  const [free, least] = [Math.floor(freeOn(host) / 2 ** 20), Math.ceil(needed / 2 ** 20)]
  return failed(
    `${host.cluster.etcd.dataBase} on ${host.name} has ${free} MiB free, and ${least} MiB are needed`,
    {
      because: 'the old data stays beside the restored',
      state: 'nothing was changed',
      next: 'make room there, then run this again',
    },
  )
}

const send = async (
  { path, size, sha256 }: Snapshot,
  hosts: Host[],
  { apply, say }: Reach,
): Promise<void> => {
  const handle = openSync(path, 'r')
  const each = (commandFor: (host: Host) => Command, timeout: number) =>
    Promise.all(hosts.map(host => apply(host, [commandFor(host)], timeout)))
  try {
    for (let at = 0; at < size; at += CHUNK) {
      const chunk = Buffer.alloc(Math.min(CHUNK, size - at))
      if (readSync(handle, chunk, 0, chunk.length, at) !== chunk.length)
        throw failed(`${path} became shorter while it was sent`, { state: 'nothing was stopped' })
      await each(
        host => ({
          call: ['receive_chunk', staging(host), sha256, String(at)],
          inputs: [async () => chunk],
        }),
        CHUNK_TIMEOUT,
      )
      if (at > 0) for (const host of hosts) say(host, `${Math.floor((100 * at) / size)} % of ${size} bytes`)
    }
    await each(host => command('complete_copy', staging(host), sha256), TIMEOUT)
  } finally {
    closeSync(handle)
  }
}

/** Brings the same file to every member that does not have it yet. */
export const copySnapshot = (cluster: LiveCluster, wish: Wish): Action[] => {
  const aim = aimOf(cluster, wish)
  const due = (aim?.members ?? []).filter(
    host => !isReady(host, aim!) && !stateOf(host)?.copies.includes(aim!.into.sha256),
  )
  if (!aim || !due.length) return []
  const source = sourceOf(cluster, wish)
  if (source?.sha256 !== aim.into.sha256)
    throw failed(`${names(due)} does not have the snapshot yet`, {
      state: 'nothing was changed by this run',
      next: `zx runbooks/${aim.again}, with --snapshot FILE: the one with sha256 ${aim.into.sha256}`,
    })
  const problem = noRoom(source, due)
  if (problem) throw problem
  return allAtOnce(
    `Copy the snapshot, ${source.size} bytes, beside the data of ${names(due)}`,
    due,
    () => [],
    { local: reach => send(source, due, reach), timeout: TIMEOUT },
  )
}

/** The restore of one member (etcd docs, "Disaster recovery", "Restoring a cluster"). */
const restoreBeside = (host: Host, { into, members }: Aim): Command[] => {
  // All members must raise the revision, or none.
  const version = oldestVersionOn(members)
  const tool = programOn(host).restorer
  const [data, wal] = placesOf(host).toReversed()
  const own = into.initialCluster.split(',').find(entry => entry.startsWith(`${host.name}=`))
  const options = {
    name: host.name,
    'initial-cluster': into.initialCluster,
    'initial-cluster-token': into.token,
    'initial-advertise-peer-urls': own?.slice(host.name.length + 1) ?? '',
    'data-dir': data!.staged,
    ...(wal && { 'wal-dir': wal.staged }),
    ...(supports(version, 'bumpRevision') && { 'bump-revision': into.bump, 'mark-compacted': true }),
  }
  const words = Object.entries(options).map(([name, value]) => `--${name}=${value}`)
  const copy = `${staging(host)}/${into.sha256}.db`
  return [
    command(
      'restore_beside',
      staging(host),
      wal?.staged ?? '',
      into.sha256,
      tool,
      ...['env', '-u', 'ETCDCTL_API', tool, 'snapshot', 'restore', copy, ...words],
    ),
    putText(`${staging(host)}/prepared`, `${JSON.stringify(into)}\n`),
  ]
}

/** Restores the file beside the data of every member: if any can't, nothing has been stopped yet. */
export const prepareData = (cluster: LiveCluster, wish: Wish): Action[] => {
  const aim = aimOf(cluster, wish)
  const due = (aim?.members ?? []).filter(host => !isReady(host, aim!))
  return allAtOnce(`Restore it beside the data of ${names(due)}`, due, host => restoreBeside(host, aim!), {
    timeout: TIMEOUT,
    onFailure: {
      state: 'nothing was stopped; the members serve as before',
      next: 'choose another backup: zx runbooks/09-restore.ts --snapshot list',
    },
  })
}
