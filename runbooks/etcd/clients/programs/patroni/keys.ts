import { failed, runbookCommand } from '../../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { attempt } from '../../../../../lib/util/functions.ts'
import { parseEtcdJson } from '../../../cluster/etcdctl-json.ts'
import { inspect, type Member } from '../../../cluster/state.ts'
import { memberToSearch } from '../../search.ts'

// The keys of one Patroni cluster, with their revisions and leases (patroni/dcs/etcd3.py).

/** Written together with `config`. It has the earlier value of that key. */
export const PAUSE_MARKER = 'paused-by-etcd-runbooks'

/** `revision` and `lease` are decimal texts, because they can exceed 2^53. */
type Key = { value: Buffer; revision: string; lease?: string }
type KeyJson = { key: string; value?: string; mod_revision: string | number; lease?: string | number }

export type PatroniKeys = {
  /** The member that has answered. */
  member: Member
  isInitialized: boolean
  config?: Key
  marker?: Key
  /** Its field `sync_standby` has the names of the synchronous standbys. */
  sync?: Key
  /** `value` is the name of the node. */
  leader?: Key
  /** By name, the nodes that have reached etcd within Patroni's `ttl`. */
  nodes: Map<string, Key>
}

/** The JSON object in a key. Empty for any other value. */
export const objectIn = (key?: Key): Record<string, unknown> => ({
  ...Object(attempt(() => JSON.parse(String(key?.value)))),
})

/** For `config`, and for the key of a node that has noticed the pause. */
export const showsPause = (key?: Key): boolean => Boolean(objectIn(key).pause)

const keysIn = (json: string, prefix: string) =>
  attempt(() => {
    const { kvs = [], more } = parseEtcdJson(json) as { kvs?: KeyJson[]; more?: boolean }
    const decode = (base64 = '') => Buffer.from(base64, 'base64')
    const isValid = kvs.every(({ mod_revision, lease = 0 }) =>
      /^\d{1,20} \d{1,20}$/.test(`${mod_revision} ${lease}`),
    )
    if (more || !isValid) return undefined
    return kvs.map(({ key, value, mod_revision, lease }): [string, Key] => [
      String(decode(key)).slice(prefix.length),
      { value: decode(value), revision: String(mod_revision), lease: lease?.toString() },
    ])
  })

/** @throws Problem exit 1 if no member shows all keys below `prefix` */
export const readPatroniKeys = async (cluster: Cluster, prefix: string): Promise<PatroniKeys> => {
  const member = await memberToSearch(await inspect(cluster))
  // A client chooses the size of its keys.
  const json = await member?.output(
    sh`${member.etcdctl} get --prefix --limit=500 ${prefix} -w json | head -c 4000000`,
  )
  const entries = keysIn(json ?? '', prefix)
  if (!member || !entries)
    throw failed(`Cannot read the keys of Patroni (${prefix})`, { next: runbookCommand('status') })
  const keys = new Map(entries)
  return {
    member,
    isInitialized: keys.has('initialize'),
    config: keys.get('config'),
    marker: keys.get(PAUSE_MARKER),
    sync: keys.get('sync'),
    leader: keys.get('leader'),
    nodes: new Map(
      entries.flatMap(([name, key]) => (name.startsWith('members/') ? [[name.slice(8), key]] : [])),
    ),
  }
}
