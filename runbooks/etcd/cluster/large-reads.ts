import { notice } from '../../../lib/errors/problem.ts'
import { onAll } from '../../../lib/steps/host.ts'
import { largestDatabase } from './quota.ts'
import { type ClusterState, type Member, serving } from './state.ts'

// What a read of many keys costs a member. See also key-pages.sh.

/** Bytes. etcd's default for `max-request-bytes`. */
export const MAX_REQUEST = 1.5 * 1024 ** 2

/** With more keys, a count or a start of etcd delays clients noticeably. etcd-backup.sh has the same number. */
export const MANY_KEYS = 500_000

/** How many values of the largest size each member can hold `copies` times in memory. Infinite if its whole database fits. */
export async function valuesThatFit(members: Member[], copies: number) {
  const limits = await onAll(members, async ({ text, status, settings }) => {
    const kilobytes = (await text('/proc/meminfo'))?.match(/^MemAvailable: +(\d+)/m)?.[1]
    const room = (1024 * Number(kilobytes ?? Infinity)) / copies
    return status!.used < room ? Infinity : room / (Number(settings?.['max-request-bytes']) || MAX_REQUEST)
  })
  return Math.ceil(Math.min(...limits))
}

/** The page size for a comparison with a source of `sourceSize` bytes. 128 values of the largest size have 200 MB. */
export async function keysPerPage(state: ClusterState, sourceSize: number) {
  const size = Math.max(sourceSize, await largestDatabase(state))
  const hasSmallKeys = size / (serving(state)[0]!.status!.keys ?? 1) < 1000
  // etcd and etcdctl together hold up to ten copies of a page.
  return Math.min(size < 200e6 || hasSmallKeys ? 2048 : 128, await valuesThatFit(serving(state), 16))
}

/** A notice before keys are read page by page from a serving member. */
export const slowCount = ({ name, status }: Member) =>
  (status!.keys ?? 0) > MANY_KEYS &&
  notice(
    `${name} will count keys several times, and its clients' writes wait for each count: 0.5 to 2 s for five million keys`,
  )
