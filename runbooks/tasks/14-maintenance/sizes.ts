import { type Host, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { ago, bytes } from '../../../lib/util/text.ts'
import { inspect, type Member } from '../../etcd/cluster/state.ts'

/** The result of a member's last defragmentation. It stays until the next reboot. */
export const RECORD = '/run/etcd-runbooks/defragmented'

/** `freedBytes` is negative if the database grew. `compacted` is a revision, and `age` is in seconds. */
export async function lastDefragmentation(host: Host) {
  const [text = '', file] = await Promise.all([host.text(RECORD), host.file(RECORD)])
  const result = attempt((): { freedBytes: number; busyMs: number; compacted: number } => JSON.parse(text))
  return result && file && { ...result, age: Date.now() / 1000 - file.modified }
}

export async function showSizes({ cluster, table }: Run) {
  const rows = await onAll((await inspect(cluster)).members, async member => {
    if (!member.status) return [member.name, '–', '–', '–', '–']
    const { size, used, quota } = member.status
    const limit = Number.isFinite(quota) ? bytes(quota) : 'none'
    return [member.name, bytes(size), bytes(used), limit, await lastResult(member)]
  })
  table({ columns: ['member', 'db', 'in use', 'quota', 'last defragmented'], rows, optional: ['quota'] })
}

async function lastResult(member: Member) {
  const last = await lastDefragmentation(member)
  if (!last) return '–'
  const freed = last.freedBytes > 0 ? bytes(last.freedBytes) : 'nothing'
  return `${ago(last.age)}: ${freed} freed, busy for ${(last.busyMs / 1000).toFixed(1)} s`
}
