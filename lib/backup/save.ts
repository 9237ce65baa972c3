import { createHash } from 'node:crypto'
import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync, statfsSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { isInstalled, status } from '../etcd/member.ts'
import { type Action, command, type Reach, type Rule, type Step } from '../hosts/actions.ts'
import type { Host } from '../hosts/host.ts'
import { backupDirectory, backupService } from '../inventory/paths.ts'
import { compareVersions, minor } from '../inventory/releases.ts'
import { replaceFile } from '../pki/local-files.ts'
import { quote } from '../show/commands.ts'
import { failed, notice, refused } from '../show/problem.ts'
import { backupLook, backupsOn, CHUNK, goodBackups, type Manifest } from './snapshot.ts'

/** Seconds for saving, restoring on trial and copying; the program has a limit of its own for each. */
const TIMEOUT = 3 * 1800 + 60
/** Seconds for a chunk: base64 makes a third more of it, and a slow line must manage it. */
export const CHUNK_TIMEOUT = 600

export const hasEtcd: Rule = host => {
  if (isInstalled(host)) return
  const { version } = host.cluster.etcd
  return refused(`etcd ${version} is not installed on ${host.name}, so there is nothing to back up`, {
    next: 'zx runbooks/01-install.ts first, or everything in order: zx runbooks/all.ts',
  })
}

/** Takes one as the timer does; on a follower, so that the leader has only its own work. */
const save = (members: Host[], { manual = false } = {}): Action => {
  const able = members.filter(host => status(host))
  const on = able.find(host => !status(host)?.isLeader) ?? able[0] ?? members[0]!
  return {
    title: `Save a snapshot on ${on.name} and restore it on trial`,
    on: [on],
    commands: () => [
      command('run_backup', backupService, ...(manual ? [`${backupDirectory(on.cluster)}/.manual`] : [])),
    ],
    timeout: TIMEOUT,
  }
}

/** Due while no member has a good backup. */
export const recentBackup = (members: Host[]): Action[] =>
  members.some(host => backupsOn(host).length) ? [] : [save(members)]

/** Takes one backup per run. It is taken on the oldest running version, so that version can restore it. */
export const backupBeforeUpgrade = (members: Host[], isDue: () => boolean): Step['plan'] => {
  let isTaken = false
  return () => {
    if (isTaken || !isDue()) return []
    const [oldest] = members.flatMap(host => status(host)?.version ?? []).sort(compareVersions)
    const { commands, ...action } = save(
      members.filter(host => status(host)?.version === oldest),
      { manual: true },
    )
    const host = action.on[0]!
    const local = async ({ apply }: Reach) => {
      await apply(host, commands(host), TIMEOUT)
      isTaken = true
    }
    return [{ ...action, commands: () => [], local }]
  }
}

/** Due where the newest one is of a newer minor version, which does not start with the one that is wanted by now. */
export const usableBackup = (members: Host[]): Action[] => {
  const [newest] = members.flatMap(host => backupsOn(host)).sort((a, b) => (a.at < b.at ? 1 : -1))
  const wanted = members[0]!.cluster.etcd.version
  const isNewer =
    newest && minor(newest.version) !== minor(wanted) && compareVersions(newest.version, wanted) > 0
  return isNewer ? [save(members)] : []
}

/** Takes a backup whatever is there, and fetches it: what is there when this begins does not count. */
export const backupNow = (members: Host[]): Pick<Step, 'plan' | 'tell'> => {
  let path: string | undefined
  const fetched = ({ commands, ...action }: Action, on = action.on[0]!): Action => ({
    ...action,
    commands: () => [],
    local: async reach => {
      const backups = async () => goodBackups(await reach.read(on, backupLook(on.cluster), CHUNK_TIMEOUT))
      const before = (await backups()).map(({ file }) => file)
      await reach.apply(on, commands(on), TIMEOUT)
      const manifest = (await backups()).find(({ file }) => !before.includes(file))
      if (!manifest) throw failed('There is no new snapshot to fetch', { next: 'run this again' })
      path = await fetchBackup(on, manifest, reach)
    },
  })
  return {
    plan: () => (path ? [] : [fetched(save(members, { manual: true }))]),
    tell: () => (path ? [notice(`the snapshot is at ${path}`)] : []),
  }
}

/** Prints the n-th chunk of a file as base64, with what coreutils have; a pipe would hide that there is none. */
export const chunkScript = (path: string, index: number): string =>
  `[ -e ${quote(path)} ] || { echo ${quote(`${path} is not there any more`)} >&2; exit 1; }
dd if=${quote(path)} bs=${CHUNK} skip=${index} count=1 iflag=fullblock status=none | base64 -w 0`

/**
 * Brings a backup, which lies at `from`, to `backup.fetchTo` on this machine, chunk by chunk, so that a big one fits through
 * any pipe; it gets its name only once its size and SHA-256 are those of the manifest, which is put beside it last.
 * Returns its path. @throws Problem exit 1 when there is no room for it, or when it did not arrive whole
 */
export const fetchBackup = async (
  host: Host,
  manifest: Manifest,
  { read, say }: Pick<Reach, 'read' | 'say'>,
  from = `${backupDirectory(host.cluster)}/${manifest.file}`,
): Promise<string> => {
  const directory = host.cluster.backup.fetchTo
  const { file, member } = manifest
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const path = join(directory, file)
  const { bavail, bsize } = statfsSync(directory)
  if (bavail * bsize < manifest.size)
    throw failed(`${directory} has no room for ${file}`, {
      because: `it is ${manifest.size} bytes long, and ${bavail * bsize} are free`,
      state: `the snapshot is good and stays on ${member}`,
      next: 'make room, or set backup.fetchTo in the inventory, then run this again',
    })
  const part = `${path}.part`
  rmSync(part, { force: true })
  const handle = openSync(part, 'wx', 0o600)
  const hash = createHash('sha256')
  let size = 0
  try {
    for (let index = 0; index * CHUNK < manifest.size; index++) {
      if (index > 0)
        say(host, `${Math.floor((100 * index * CHUNK) / manifest.size)} % of ${manifest.size} bytes`)
      const bytes = Buffer.from(await read(host, chunkScript(from, index), CHUNK_TIMEOUT), 'base64')
      hash.update(bytes)
      writeSync(handle, bytes)
      size += bytes.length
    }
    const sha256 = hash.digest('hex')
    if (size !== manifest.size || sha256 !== manifest.sha256)
      throw failed(`${file} did not arrive whole`, {
        because: `${size} of ${manifest.size} bytes came, with sha256 ${sha256} instead of ${manifest.sha256}`,
        state: `nothing was kept here; the snapshot stays on ${member}`,
        next: 'run this again; if it fails again, the disk there may be going bad',
      })
    fsyncSync(handle)
    renameSync(part, path)
  } finally {
    closeSync(handle)
    rmSync(part, { force: true })
  }
  replaceFile(path.replace(/db$/, 'json'), `${JSON.stringify(manifest)}\n`, 0o600)
  return path
}
