import { setTimeout as sleep } from 'node:timers/promises'
import type { Scheme } from '../../../runbooks/etcd/inventory/formats.ts'
import type { FinalRead, Found } from '../checker/history.ts'
import { type Endpoint, type Endpoints, through } from './endpoints.ts'
import { NotDone } from './gateway.ts'
import { base64, behind, foundOf, type RangeAnswer, revisionOf, unbase64 } from './kv.ts'

/** The status for a request that this etcd version lacks. */
const NOT_THERE = 404

/** Long enough for a busy member. */
const TIMEOUT = 10_000
const PAGE = 2000

/** Tries until it succeeds or `until` (of performance.now()) has passed. @throws the last error */
const retry = async <T>(until: number, attempt: () => Promise<T>): Promise<T> => {
  for (;;)
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > until) throw error
      await sleep(200)
    }
}

/** All keys below a prefix as one member has them, at one revision, the first page read linearizably. */
const readAll = async (
  around: Endpoints,
  place: Endpoint,
  scheme: Scheme,
  prefix: string,
): Promise<FinalRead> => {
  const keys = new Map<string, Found>()
  const call = performance.now()
  let revision = 0
  for (let from: string | undefined = prefix; from !== undefined;) {
    const body = {
      key: base64(from),
      range_end: base64(behind(prefix)),
      limit: String(PAGE),
      revision: String(revision),
    }
    const answer = (await through(around, place, scheme, ['/v3/kv/range', body], {
      timeout: TIMEOUT,
    })) as RangeAnswer
    revision ||= revisionOf(answer)
    for (const pair of answer.kvs ?? []) keys.set(unbase64(pair.key), foundOf(pair))
    const last = answer.kvs?.at(-1)
    from = answer.more && last ? `${unbase64(last.key)}\0` : undefined
  }
  return { member: place.name, call, return: performance.now(), revision, keys }
}

/** Reads all keys from each member, and lists the members that did not answer. Heal the cluster first. */
export const readEverywhere = async (
  around: Endpoints,
  prefix: string,
  patience: number,
): Promise<{ finals: FinalRead[]; silent: string[] }> => {
  const until = performance.now() + patience
  const finals: FinalRead[] = []
  const silent: string[] = []
  // The clients reload the inventory only if all endpoints fail, so they can miss a replaced member.
  await around.look()
  for (const member of around.members)
    try {
      finals.push(
        await retry(until, async () => {
          await around.look()
          return withEitherScheme(around, scheme => readAll(around, member, scheme, prefix))
        }),
      )
    } catch (error) {
      silent.push(`${member.name} could not be read in the end: ${(error as Error).message}`)
    }
  return { finals, silent }
}

/** Uses the last working scheme, and the other scheme after a definite failure. */
const withEitherScheme = async <T>(around: Endpoints, ask: (scheme: Scheme) => Promise<T>): Promise<T> => {
  try {
    return await ask(around.scheme)
  } catch (error) {
    if (!(error instanceof NotDone) || error.status === NOT_THERE) throw error
    return ask(around.scheme === 'https' ? 'http' : 'https')
  }
}

type Hash = { hash: number; compact_revision?: string }

/** HashKV of one member up to a revision; undefined where its version does not have the request: 3.4. */
const hashOf = (around: Endpoints, place: Endpoint, revision: number): Promise<Hash | undefined> =>
  withEitherScheme(around, scheme =>
    through(around, place, scheme, ['/v3/maintenance/hashkv', { revision: String(revision) }], {
      timeout: TIMEOUT,
    }),
  ).catch(error => {
    if (error instanceof NotDone && error.status === NOT_THERE) return undefined
    throw error
  }) as Promise<Hash | undefined>

/**
 * Whether the members' key-values up to a revision hash differently, in words (etcd docs, "Data corruption"). Hashes
 * compare only at the same compaction, which each member finishes on its own.
 */
export const differingHashes = async (
  around: Endpoints,
  revision: number,
  patience: number,
): Promise<string[]> => {
  try {
    return await retry(performance.now() + patience, async () => {
      const hashes = await Promise.all(around.members.map(member => hashOf(around, member, revision)))
      if (new Set(hashes.map(hash => hash?.compact_revision)).size > 1)
        throw new Error('they are not compacted to the same revision')
      if (new Set(hashes.map(hash => hash?.hash)).size === 1) return []
      const each = around.members.map(({ name }, at) => `${name} ${hashes[at]?.hash}`)
      return [`the members hash differently at revision ${revision}: ${each.join(', ')}`]
    })
  } catch (error) {
    return [`the hashes of the members could not be compared: ${(error as Error).message}`]
  }
}
