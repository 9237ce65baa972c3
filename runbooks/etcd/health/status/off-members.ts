import { readdirSync, statSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import type { OffMembers } from '../../../../lib/output/events.ts'
import { gather } from '../../../../lib/steps/facts.ts'
import { type Host, onAll, reachable } from '../../../../lib/steps/host.ts'
import { attempt } from '../../../../lib/util/functions.ts'
import { ago } from '../../../../lib/util/text.ts'
import { localBackups } from '../../backup/catalog.ts'
import { goodBackups, type Manifest } from '../../backup/manifest.ts'
import { lastCopyOf } from '../../backup/restic/service.ts'
import { backupsHang } from '../../cluster/disk-space.ts'
import type { ClusterState } from '../../cluster/state.ts'
import { ipAddressesOf } from '../../inventory/cluster.ts'
import { backupDirectory } from '../../inventory/paths.ts'

// Whether a backup survives the loss of all members. Only a copy that was made counts, not a key of the inventory.

type Copy = { place: NonNullable<OffMembers['place']>; manifest: Manifest }

/** etcd-backup.sh writes the manifest to this file after backup.copy has succeeded. */
const commandRecord = (cluster: Host['cluster']): string => `${backupDirectory(cluster)}/.copied`

/** Undefined if the backup directory hangs. */
const copiesOf = async (member: Host): Promise<Copy[] | undefined> => {
  const { restic, hangs } = await gather({ restic: lastCopyOf(member), hangs: backupsHang(member) })
  const [byCommand] = hangs
    ? []
    : goodBackups(member.cluster, await member.text(commandRecord(member.cluster)))
  const copies: Copy[] = [
    ...(restic?.cluster === member.cluster.name ? [{ place: 'restic' as const, manifest: restic }] : []),
    ...(byCommand ? [{ place: 'command' as const, manifest: byCommand }] : []),
  ]
  return hangs && !copies.length ? undefined : copies
}

const runsOnMember = ({ members }: ClusterState) => {
  const own = Object.values(attempt(networkInterfaces) ?? {}).flatMap(
    all => all?.map(({ address }) => address) ?? [],
  )
  return members.some(
    member =>
      own.includes(member.address) ||
      ipAddressesOf(member).some(one => one !== '127.0.0.1' && own.includes(one)),
  )
}

/** Undefined if backup.fetchTo cannot be read. A lab with the same name has other addresses, and another cluster ID. */
const copiesHere = (state: ClusterState): Copy[] | undefined => {
  const { fetchTo } = state.backup
  if (runsOnMember(state)) return []
  try {
    readdirSync(fetchTo)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? [] : undefined
  }
  return localBackups(state)
    .filter(
      ({ address, clusterId }) =>
        state.members.some(one => one.address === address) || state.lists.some(({ id }) => id === clusterId),
    )
    .filter(({ file, size }) => attempt(() => statSync(join(fetchTo, file)).size) === size)
    .map(manifest => ({ place: 'local', manifest }))
}

/** The newest copy. A repository or a command may have copies of which no member has a record. */
export async function readOffMembers(state: ClusterState, now: Date): Promise<OffMembers> {
  const read = [...(await onAll(reachable(state.members), copiesOf)), copiesHere(state)]
  const [newest] = read
    .flatMap(copies => copies ?? [])
    .sort((a, b) => Date.parse(b.manifest.at) - Date.parse(a.manifest.at))
  if (newest) {
    const ageSeconds = Math.max(0, Math.round((now.getTime() - Date.parse(newest.manifest.at)) / 1000))
    return { state: 'yes', place: newest.place, ageSeconds }
  }
  const { elsewhere, copy } = state.backup
  const isKnown = !elsewhere && !copy && read.every(Boolean) && state.members.every(one => !one.unreachable)
  return { state: isKnown ? 'no' : 'unknown' }
}

const PLACES = { restic: 'in restic', command: 'by backup.copy', local: 'on this machine' }

/** The last sentence of a status. */
export function describeOffMembers({ state, place, ageSeconds = 0 }: OffMembers): string {
  if (place) return `A backup is off the members: ${PLACES[place]}, from ${ago(ageSeconds)}`
  return state === 'no' ? 'No backup is off the members' : 'No backup is known to be off the members'
}
