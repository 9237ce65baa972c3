import type { MemberStatus } from '../cluster/member-status.ts'
import { gather } from '../core/facts.ts'
import type { Host } from '../core/host.ts'
import type { Script } from '../core/script.ts'
import { attempt } from '../util/functions.ts'
import { writeJson } from './marker.ts'

const MB = 1_000_000
const RECORD = '/run/etcd-runbooks/defragmented'

/** Whether a defragmentation frees enough space to be worth its pause. */
export const isFragmented = ({
  size,
  used,
  quota,
}: Pick<MemberStatus, 'size' | 'used' | 'quota'>): boolean => {
  const free = size - used
  return (size > 0.8 * quota && free > 0.2 * size) || (free > 200 * MB && free > 0.5 * size)
}

type Defragmentation = {
  /** Negative if the database grew. */
  freedBytes: number
  busyMs: number
  /** The revision of the last compaction before it. */
  compacted: number
}

/** A script that saves the result on the host, until its next reboot. */
export const recordDefragmentation = (result: Defragmentation): Script => writeJson(RECORD, result)

/** The saved result, with its `age` in seconds. */
export const lastDefragmentation = async (host: Host) => {
  const { text = '', file } = await gather({ text: host.text(RECORD), file: host.file(RECORD) })
  const result: Defragmentation | undefined = attempt(() => JSON.parse(text))
  return result && file && { ...result, age: Math.max(0, Date.now() / 1000 - file.modified) }
}
