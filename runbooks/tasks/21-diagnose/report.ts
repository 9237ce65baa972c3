import type { DiagnosisEvent } from '../../../lib/output/events.ts'
import type { Table } from '../../../lib/output/table.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import { bytes, count, listed, truncate } from '../../../lib/util/text.ts'
import { type Cause, faultsIn, ms, obstaclesIn } from './faults.ts'
import { amount, loadsIn, nameOf } from './loads.ts'
import type { Measurement } from './measure.ts'
import { snapshotRate, writerOf } from './members.ts'

const NOT_MEASURED = 'not measured'
const ROWS = 5

/** A figure that was not measured is missing. `roundTripMs` is that of the member's slowest link. */
function memberFigures(cluster: Cluster, { members, unread, links }: Measurement) {
  return cluster.members.map(({ name }) => {
    const load = members.find(({ host }) => host.name === name)
    const times = links.flatMap(({ ends, rttMs }) => (ends.some(end => end.name === name) ? rttMs : []))
    const { isLeader, fsyncMs, commitMs, perSecond } = load ?? {}
    const { cpuWaitMs } = load ?? unread.find(({ host }) => host.name === name) ?? {}
    const roundTripMs = times.length ? Math.max(...times) : undefined
    return {
      name,
      isLeader,
      fsyncMs,
      commitMs,
      cpuWaitMs,
      roundTripMs,
      requestsPerSecond: perSecond?.requests,
    }
  })
}

const shown = (value: number | undefined, format: (value: number) => string) =>
  value === undefined ? NOT_MEASURED : format(value)

const membersTable = (figures: ReturnType<typeof memberFigures>): Table => ({
  columns: ['member', 'fsync', 'commit', 'CPU wait', 'round trip', 'requests/s'],
  rows: figures.map(one => [
    one.isLeader ? `${one.name} (leader)` : one.name,
    ...[one.fsyncMs, one.commitMs, one.cpuWaitMs, one.roundTripMs].map(value => shown(value, ms)),
    shown(one.requestsPerSecond, amount),
  ]),
})

/** A client chooses its keys, which can be binary. */
const printable = (prefix: string) => truncate(prefix.replace(/[\p{C}\p{Z}]/gu, '?'), 40)

function clientsTable({ clients, prefixes, members }: Measurement): Table {
  const { changedKeys = 0, putBytes = 0 } = writerOf(members)?.perSecond ?? {}
  const rate = (value: number) => `${bytes(Math.round(value))}/s`
  const rows = [
    ...clients
      .slice(0, ROWS)
      .map(one => [nameOf(one), rate(one.received), rate(one.sent), count(one.connections, 'connection')]),
    ...(prefixes ?? [])
      .slice(0, ROWS)
      .map(one => [
        one.prefix ? `keys in ${printable(one.prefix)}` : 'keys without a prefix',
        rate(one.bytes * putBytes),
        '–',
        `${amount(one.writes * changedKeys)} writes/s`,
      ]),
    ...(prefixes ? [] : [['key prefixes', NOT_MEASURED, '–', '–']]),
  ]
  return {
    columns: ['client or key prefix', 'to etcd', 'from etcd', 'activity'],
    rows: rows.length ? rows : [['no client was seen', '–', '–', '–']],
  }
}

function summarize({ seconds, members }: Measurement, causes: Cause[], isWhole: boolean) {
  const kinds = (level: Cause['level']) => [
    ...new Set(causes.flatMap(one => (one.level === level ? one.kind : []))),
  ]
  const backups = members.flatMap(one => (snapshotRate(one) ? one.host.name : []))
  const verdict = kinds('fail').length
    ? `etcd is slow because of the ${listed(kinds('fail')).replace('cpu', 'CPU')}`
    : kinds('warn').length
      ? `The load of ${listed(kinds('warn'))} is high`
      : `Found no cause of slowness in ${seconds} s`
  return [
    verdict,
    isWhole ? [] : 'The diagnosis is incomplete',
    backups.length ? `${listed(backups)} sent a backup meanwhile` : [],
  ]
    .flat()
    .join('. ')
}

/** Judges a measurement. Faults come before loads. */
export function diagnose(cluster: Cluster, measurement: Measurement) {
  const causes = [...faultsIn(measurement), ...loadsIn(cluster, measurement)]
  const obstacles = obstaclesIn(measurement)
  const members = memberFigures(cluster, measurement)
  return {
    causes,
    obstacles,
    summary: summarize(measurement, causes, !obstacles.some(({ level }) => level === 'fail')),
    seconds: measurement.seconds,
    members,
    clients: measurement.clients.slice(0, ROWS).map(({ client, addresses, unit, received, sent }) => ({
      ...{ client, addresses, unit },
      ...{ bytesToEtcdPerSecond: Math.round(received), bytesFromEtcdPerSecond: Math.round(sent) },
    })),
    prefixes: measurement.prefixes?.slice(0, ROWS),
    tables: [membersTable(members), clientsTable(measurement)],
  } satisfies DiagnosisEvent & Record<string, unknown>
}
