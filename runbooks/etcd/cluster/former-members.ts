import { type Advice, type Problem, refused, zx } from '../../../lib/errors/problem.ts'
import { HEADER, sha256 } from '../../../lib/resources/files.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { type Script, sh, upload } from '../../../lib/steps/script.ts'
import { names } from '../../../lib/util/text.ts'
import { leftMarker } from '../inventory/paths.ts'
import { UPDATE_INVENTORY } from './member-list.ts'
import { type ClusterState, type Member, serving } from './state.ts'
import { hostsInMove } from './unfinished-move.ts'
import { resumeCommand } from './unfinished-operation.ts'

// A machine that leaves on purpose gets a marker file. Without it, its renamed data would look like lost data.

/** Writes the marker file. `inspect` reads it as `leftAt`. */
export const markAsLeft = ({ name, cluster }: Host): Script => {
  const time = new Date().toISOString().slice(0, 16).replace('T', ' ')
  const text = `${HEADER}\n${name} left ${cluster.name} on ${time} UTC\n`
  return sh`put_file ${leftMarker} 0644 root root ${sha256(text)} ${upload(text)}`
}

/** `etcd4 and etcd5 left the cluster demo on 2026-11-21 10:00 UTC` */
export const whoLeft = (members: Member[]): string => {
  const latest = members
    .map(({ leftAt }) => leftAt)
    .toSorted()
    .at(-1)
  return `${names(members)} left the cluster ${members[0]!.cluster.name} on ${latest} UTC`
}

const waysOut = async (state: ClusterState, left: Member[]): Promise<Advice> => {
  if ((await hostsInMove(state)).length)
    return [
      'finish undoing the move. URL is the client URL of an old member:',
      resumeCommand({ again: '16-move.ts --back' }),
    ]
  const remove = [UPDATE_INVENTORY, `Otherwise remove ${names(left)} from the inventory.`]
  if (serving(state).length) return [remove, `Only to add ${names(left)} again:`, zx('11-members')]
  if (state.members.some(member => !member.leftAt && member.hasData)) return remove
  return [
    UPDATE_INVENTORY,
    'After 16-move --back, the old members have the keys. Remove this cluster from the inventory, or repeat 16-move.',
    'Only if the cluster runs nowhere else, this frees the machines for a restore:',
    left.map(member => onHost(member, `rm ${leftMarker}`)),
  ]
}

/** The inventory lists machines that have left the cluster. */
export const formerMembers = async (state: ClusterState): Promise<Problem | undefined> => {
  const left = state.members.filter(member => member.leftAt)
  if (!left.length) return
  return refused(`${whoLeft(left)}. Is your inventory current?`, { next: await waysOut(state, left) })
}
