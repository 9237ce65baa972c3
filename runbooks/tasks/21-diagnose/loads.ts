import { bytes } from '../../../lib/util/text.ts'
import { usesGateway } from '../../etcd/clients/access.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { type ClientLoad, explainsBytes, explainsRequests } from './clients.ts'
import { type Cause, worstFirst } from './faults.ts'
import type { Measurement } from './measure.ts'
import { type Rate, snapshotRate, writerOf } from './members.ts'
import { addTraffic } from './sample.ts'

// Judges the load of the clients, in the whole cluster. docs/runbooks/21-diagnose.md has the limits.

type Load = {
  kind: keyof typeof ADVICE
  value: number
  limit: number
  /** Completes “Clients …”. */
  describe: (amount: string) => string
  format?: (value: number) => string
  source?: ClientLoad
}

const ADVICE = {
  writes: 'make that client write less, or put several writes into one transaction',
  reads: 'make that client read less: with a limit, or with one watch instead of repeated reads',
  watches:
    'make that client cancel the watches that it no longer needs, and watch one prefix instead of each key',
  logins:
    'make that client keep its connection and its token. Each login costs a member about 80 ms of CPU time',
}

export const amount = (value: number): string =>
  value < 10 ? value.toFixed(1) : Math.round(value).toLocaleString('en')

/** `billing`, or `10.0.0.41 (cron.service)` */
export const nameOf = ({ client, addresses, unit }: ClientLoad): string =>
  client ?? `${addresses[0]}${unit ? ` (${unit})` : ''}`

/** Gives an address the name of the only client that may write most of the keys. */
function withWriter(
  cluster: ClusterSpec,
  { prefixes = [] }: Measurement,
  by: 'writes' | 'bytes',
  source?: ClientLoad,
) {
  if (!source || source.client || source.unit || cluster.authentication === false) return source
  const shares = new Map<string, number>()
  for (const load of prefixes) {
    const [writer, another] = Object.entries(cluster.access ?? {}).filter(
      ([, { all, write }]) =>
        all || write.some(one => load.prefix.startsWith(one) || one.startsWith(load.prefix)),
    )
    const isCertain = writer && !another && writer[1].write.some(one => load.prefix.startsWith(one))
    if (isCertain) shares.set(writer[0], (shares.get(writer[0]) ?? 0) + load[by])
  }
  return { ...source, client: [...shares].find(([, share]) => share > 0.5)?.[0] }
}

function measureLoads(cluster: ClusterSpec, measurement: Measurement): Load[] {
  const { members, clients, hasAllClients } = measurement
  const writer = writerOf(members)?.perSecond
  if (!writer) return []
  const total = (rate: Rate) => members.reduce((sum, { perSecond }) => sum + perSecond[rate], 0)
  const byRequests = (requests: number) =>
    hasAllClients ? explainsRequests(clients, requests / total('requests'), total('received')) : undefined

  /** A client with only a certificate never logs in. So the logins also stand out next to a much busier client. */
  const byPassword = (logins: number) => {
    const hasNoPassword = ({ client }: ClientLoad) => client && !usesGateway(cluster.access![client]!)
    const candidates = clients.filter(one => !hasNoPassword(one))
    const requests = (total('requests') * addTraffic(candidates).segmentsIn) / addTraffic(clients).segmentsIn
    const found = hasAllClients ? explainsRequests(candidates, logins / requests) : undefined
    return found && found.segmentsIn >= logins / 2 ? found : undefined
  }

  // A login also goes through the raft log.
  const [logins, newWatchers] = [total('logins'), total('watchers')]
  const writes = writer.proposals - logins
  const sent = members.reduce((sum, one) => sum + Math.max(0, one.perSecond.sent - snapshotRate(one)), 0)
  const ofWatches = (total('events') * writer.putBytes) / (writer.changedKeys || 1) > sent / 2
  const watchers = members.reduce((sum, one) => sum + one.watchers, 0)
  return [
    {
      ...{ kind: 'writes', value: writes, limit: 1000, describe: n => `make ${n} writes each second` },
      source: withWriter(cluster, measurement, 'writes', byRequests(writes)),
    },
    {
      ...{ kind: 'writes', value: writer.putBytes, limit: 1e6, describe: n => `write ${n} each second` },
      format: bytes,
      source: withWriter(cluster, measurement, 'bytes', explainsBytes(clients, 'received', writer.putBytes)),
    },
    {
      ...{ kind: 'reads', value: total('reads'), limit: 2000, describe: n => `make ${n} reads each second` },
      source: byRequests(total('reads')),
    },
    {
      ...{ kind: ofWatches ? 'watches' : 'reads', value: sent, limit: 10e6, format: bytes },
      describe: n => (ofWatches ? `get ${n} of events each second` : `read ${n} each second`),
      source: explainsBytes(clients, 'sent', sent),
    },
    {
      ...{ kind: 'watches', value: newWatchers, limit: 60, describe: n => `add ${n} watches each second` },
      source: byRequests(newWatchers),
    },
    { kind: 'watches', value: watchers, limit: 50_000, describe: n => `keep ${n} watches open` },
    {
      ...{ kind: 'logins', value: logins, limit: 2, describe: n => `log in ${n} times each second` },
      source: byRequests(logins) ?? byPassword(logins),
    },
  ]
}

function asCause({ kind, value, limit, describe, format = amount, source }: Load): Cause {
  const figure = `Clients ${describe(format(value))}. The limit is ${format === amount ? limit.toLocaleString('en') : format(limit)}`
  const cause = { level: 'warn', kind, value, limit } as const
  if (!source) {
    const next = 'compare the clients in the table. Spread or reduce their load, or see docs/sizing.md'
    return { ...cause, message: `${figure}. No single client explains half of that`, next }
  }
  const client = source.client ?? source.addresses[0]
  return {
    ...cause,
    client,
    message: `${figure}. Most of that comes from ${nameOf(source)}`,
    next: ADVICE[kind],
  }
}

/** One cause for each kind of load and each client. */
export function loadsIn(cluster: ClusterSpec, measurement: Measurement): Cause[] {
  const causes = worstFirst(
    measureLoads(cluster, measurement)
      .filter(({ value, limit }) => value > limit)
      .map(asCause),
  )
  const repeats = (cause: Cause, at: number) =>
    causes.some(
      ({ kind, client }, other) =>
        kind === cause.kind && (client === cause.client ? other < at : cause.client === undefined),
    )
  return causes.filter((cause, at) => !repeats(cause, at))
}
