import { type Problem, refused } from '../../../../../lib/errors/problem.ts'
import type { Attributes } from '../../../../../lib/resources/files.ts'
import type { File } from '../../../../../lib/ssh/batch.ts'
import { INTEGER } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { linesAfter } from '../../../../../lib/util/text.ts'
import { LOGIN } from '../../../inventory/formats.ts'
import type { ClientFolder } from '../../access.ts'
import { recentRestarts, unitCondition } from '../../nodes/health.ts'
import { ownerOfKey } from '../../nodes/not-started.ts'
import { unknownLayout } from '../../nodes/processes.ts'

// Which account gets the key and the password of a service. A client reads its key at startup, so it would notice the loss
// of its key only at its next restart.

type Owner = {
  user: string
  group: string
  /** Those of the present key, which stay. */
  kept?: Attributes
  /** The account does not exist yet. */
  missing?: Problem
  /** Why the key does not go to the `owner` of the inventory. */
  conflict?: Problem
}

/** Undefined for a unit without `User=`, and for a dynamic user, whose number can change. */
async function staticUser(node: Host, unit?: string): Promise<string | undefined> {
  const answer = unit && (await node.output(sh`systemctl show -p User,DynamicUser -- ${unit}`))
  const [user] = linesAfter(answer, 'User=')
  if (!user || linesAfter(answer, 'DynamicUser=')[0] === 'yes') return
  const name = INTEGER.test(user) ? await node.output(sh`id -un -- ${user} || [ $? = 1 ]`) : user
  if (name && !LOGIN.test(name)) throw unknownLayout(`the user of ${unit} has no usual name`)
  return name || undefined
}

const works = async (node: Host, unit?: string) =>
  !unit || ((await unitCondition(node, unit)) === 'works' && !(await recentRestarts(node, unit)))

/** A container's user can have only a number. A group keeps its access, unless it is the owner's own group. */
async function keptOwner(node: Host, key: string, { owner, group, mode }: File): Promise<Owner> {
  const hasNames = ![owner, group].includes('UNKNOWN')
  const [uid = '', gid = ''] = hasNames ? [] : (await node.output(sh`stat -c '%u %g' -- ${key}`)).split(' ')
  const kept = {
    owner: owner === 'UNKNOWN' ? uid : owner,
    group: group === 'UNKNOWN' ? gid : group,
    mode: /[4-7].$/.test(mode) && group !== 'root' && group !== owner ? '0640' : '0600',
  }
  if (![kept.owner, kept.group].every(name => LOGIN.test(name)))
    throw unknownLayout(`${key} has an unusual owner`)
  return { user: owner === 'UNKNOWN' ? 'root' : owner, group: kept.group, kept }
}

/** @throws as `ownerOfKey` */
export async function ownerOf(node: Host, folder: ClientFolder, key: string): Promise<Owner> {
  const { owner, unit } = folder.access
  const [found, listed, isWorking] = await Promise.all([
    node.file(key),
    owner ? ownerOfKey(node, folder, owner, key) : undefined,
    !owner && works(node, unit),
  ])
  if (listed) {
    const isTaken = found && found.owner !== listed.user && found.owner === (await staticUser(node, unit))
    if (!isTaken || found.owner === 'root' || !(await works(node, unit))) return listed
    const conflict = refused(`The key of ${folder.user} on ${node.name} stays with ${found.owner}`, {
      because: `${unit} runs as ${found.owner}, and could not read a key of ${owner}`,
      next: `set access.${folder.user}.owner to ${found.owner}, or change User= in the unit. Then run the same command again`,
    })
    return { ...(await keptOwner(node, key, found)), conflict }
  }
  // A key that all users can read does not show which user needs it.
  const user = found?.mode.endsWith('0') && isWorking ? undefined : await staticUser(node, unit)
  return found && !user ? keptOwner(node, key, found) : ownerOfKey(node, folder, user ?? 'root', key)
}
