import { posix } from 'node:path'
import { programsOf } from '../etcd/binaries.ts'
import { commandOf } from '../etcd/config-formats.ts'
import { serving } from '../etcd/member.ts'
import { textsOn } from '../etcd/member-files.ts'
import { type Host, names } from '../hosts/host.ts'
import { binary, unitFile } from '../inventory/paths.ts'
import { compareVersions, minor, newestOf } from '../inventory/releases.ts'
import { commandLine } from '../show/commands.ts'
import { type Problem, refused } from '../show/problem.ts'
import { dataVersion } from './data-version.ts'
import type { Snapshot } from './snapshot.ts'

/** The etcd that the member's unit starts. The inventory applies only while there is no unit or no such program. */
export const programOn = (host: Host) => {
  const [path = binary(host.cluster, 'etcd')] = commandOf(textsOn(host)[unitFile] ?? '')
  const version =
    /\/(\d+\.\d+\.\d+)\/etcd$/.exec(path)?.[1] ??
    /^etcd Version: (\S+)/m.exec(host.output(commandLine([path, '--version'])) ?? '')?.[1] ??
    host.cluster.etcd.version
  return { path, version, restorer: `${posix.dirname(path)}/${programsOf(version).at(-1)}` }
}

export const oldestVersionOn = (members: Host[]): string =>
  members.map(host => programOn(host).version).sort(compareVersions)[0]!

const rank = (version: string): number => Number(version.split('.')[1])

/** The commands that bring the members from one minor version to another. */
const howToReach = (members: Host[], from: string, to: string): string[] => {
  const { cluster } = members[0]!
  const set = (version: string) => `set etcd.version to ${version} in the inventory, then:`
  if (!serving(cluster).length)
    return [
      `stop etcd on ${names(members)}:`,
      '  systemctl stop etcd',
      set(to),
      ...['01-install', '02-unit'].map(
        book =>
          `  zx runbooks/${book}.ts${members.length < cluster.members.length ? ` --limit ${members.map(({ name }) => name)}` : ''}`,
      ),
    ]
  const distance = rank(to) - rank(from)
  const between = Array.from({ length: Math.abs(distance) - 1 }, (_, index) =>
    newestOf(`3.${rank(from) + Math.sign(distance) * (index + 1)}`),
  )
  return [...between, to].flatMap(version => [
    set(version),
    `  zx runbooks/10-upgrade.ts${distance < 0 ? ' --back' : ''}`,
  ])
}

/**
 * Every member must start the snapshot's minor version, or the next one (etcd docs, "Upgrade"). A test restore does not
 * detect a mismatch. etcd 3.5 even starts on data of 3.7, but that cluster can no longer be upgraded to 3.6.
 */
export const versionMismatch = ({ path, manifest }: Snapshot, members: Host[]): Problem | undefined => {
  // During an upgrade, a member with the new version still writes data for the old version.
  const [saved] = [manifest?.version ?? [], dataVersion(path) ?? []].flat().sort((a, b) => rank(a) - rank(b))
  if (!saved) return undefined
  const refuse = (hosts: Host[], because: string, target: string) => {
    const { cluster } = hosts[0]!
    const version = oldestVersionOn(hosts)
    const absent = cluster.members.filter(host => !members.includes(host)).map(({ name }) => name)
    const again = [
      ...['zx', 'runbooks/09-restore.ts'],
      ...(absent.length < members.length ? ['--snapshot', path] : ['--from-survivor']),
      ...(manifest?.cluster === cluster.name ? [] : ['--foreign']),
      ...(absent.length ? ['--without', absent.join()] : []),
    ]
    return refused(`${path} was saved by etcd ${saved}, but ${names(hosts)} would start it with ${version}`, {
      because,
      state: 'no data was replaced',
      next: [
        ...howToReach(members, version, target),
        'restore the snapshot:',
        `  ${commandLine(again)}`,
      ].join('\n'),
    })
  }
  const older = members.filter(host => rank(programOn(host).version) < rank(saved))
  if (older.length)
    return refuse(
      older,
      'an older etcd cannot safely use newer data',
      saved === minor(saved) ? newestOf(saved) : saved,
    )
  // Snapshots without a manifest are exempt: they are how keys are imported from an etcd that is too old to upgrade here.
  const limit = manifest ? rank(manifest.version) + 1 : Number.POSITIVE_INFINITY
  const newer = members.filter(host => rank(programOn(host).version) > limit)
  if (newer.length)
    return refuse(newer, 'etcd upgrades data one minor version at a time', newestOf(`3.${limit}`))
}
