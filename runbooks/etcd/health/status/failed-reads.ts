import { EXIT } from '../../../../lib/errors/exit-codes.ts'
import { Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { factCache } from '../../../../lib/steps/facts.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { render, type Script } from '../../../../lib/steps/script.ts'
import { linesOf, listed } from '../../../../lib/util/text.ts'
import { HASH_RECORD } from '../../cluster/data-comparison.ts'
import { inspect, type Member } from '../../cluster/state.ts'
import * as paths from '../../inventory/paths.ts'
import { newRunState } from '../../inventory/run-state.ts'
import { fail, warn } from '../finding.ts'
import { type ClusterReading, readCluster } from './read.ts'
import type { Finding } from './table.ts'

// status continues after a failed read, as if the thing were missing. This file removes the conclusions from that.

/** `subject` is a path, a unit or a script. */
type FailedRead = { host: Host; subject: string; problem: Problem }

/** A copy of the cluster in which a failed read is recorded instead of thrown. */
const tolerant = (original: Cluster, failures: FailedRead[]): Cluster => {
  // Each reading starts again: it lists the copies in restic, and knows no decision of the run.
  const { adopting, oldClusterUrl } = original.runState
  const runState = { ...newRunState(), adopting, oldClusterUrl }
  // With the original cache, a later `inspect` would get the incomplete facts.
  const cluster = { ...original, runState, facts: factCache() }
  const copy = (host: Host): Host => {
    const record = (subject: Script | string) => (problem: unknown) => {
      if (!(problem instanceof Problem) || problem.exit === EXIT.unreachable) throw problem
      failures.push({ host, problem, subject: typeof subject === 'string' ? subject : render(subject).text })
      return undefined
    }
    return {
      ...host,
      cluster,
      file: path => host.file(path).catch(record(path)),
      text: path => host.text(path).catch(record(path)),
      output: async script => (await host.output(script).catch(record(script))) ?? '',
      test: async script => (await host.test(script).catch(record(script))) ?? false,
      tryOutput: async script => {
        const result = await host.tryOutput(script)
        // The caller has its own finding for an etcd that does not answer.
        if (result.failure && result.failure.kind !== 'exit-code') record(script)(result.failure)
        return result
      },
      unit: async name => (await host.unit(name).catch(record(name))) ?? { ActiveState: 'unreadable' },
      clock: async () => (await host.clock().catch(record('clock'))) ?? { offsetMs: 0, uncertaintyMs: 0 },
    }
  }
  cluster.members = original.members.map(copy)
  cluster.loadBalancers = original.loadBalancers.map(copy)
  return cluster
}

/** Whether the cluster uses the feature that a path belongs to. status reads the other paths to find leftovers. */
const isInUse = ({ host, subject, problem }: FailedRead, members: Member[]): boolean => {
  // A hanging mount fails all reads of a script, so this path may not be the cause.
  if (problem.kind !== 'unreadable-path') return true
  const { backup, etcd, virtualAddress } = host.cluster
  if (paths.isInDirectory(subject, paths.copyState)) return Boolean(backup.elsewhere)
  if (subject === paths.keepalivedConfig) return Boolean(virtualAddress)
  if (subject === paths.configFile) return etcd.style === 'file'
  if (subject === paths.environmentFile) return etcd.style === 'env'
  const isForTls = [paths.sslDirectory, paths.balancerSsl.directory].some(directory =>
    paths.isInDirectory(subject, directory),
  )
  return !isForTls || !members.some(({ tlsPhase }) => tlsPhase === 'plain')
}

const hasFailed = (failures: FailedRead[], name: string | undefined, parts: string[]): boolean =>
  failures.some(
    ({ host, subject }) => host.name === (name ?? host.name) && parts.some(part => subject.includes(part)),
  )

/** A member with incomplete facts can look empty. Then no advice may replace or restore data. */
const withoutRecovery = (reading: ClusterReading, incomplete: string[]): ClusterReading => {
  const next = [`first fix the failed reads on ${listed(incomplete)}, then run:`, runbookCommand('status')]
  const loss = (name: string, problem?: Problem) =>
    problem && !incomplete.includes(name) ? refused(problem.message, { next }) : undefined
  return {
    ...reading,
    removed: undefined,
    otherEtcd: undefined,
    survivors: [],
    recovery: reading.recovery && next,
    ifBeyondRepair: false,
    members: reading.members.map(member => ({
      ...member,
      lostWal: loss(member.name, member.lostWal),
      lostData: loss(member.name, member.lostData),
    })),
  }
}

/** Like `readCluster`, but it returns the failed reads. @throws Problem exit 3 if a host becomes unreachable */
export const readDespiteFailures = async (original: Cluster, now: Date) => {
  const failures: FailedRead[] = []
  const cluster = tolerant(original, failures)
  const { members } = await inspect(cluster)
  const incomplete = new Set(failures.filter(one => isInUse(one, members)).map(({ host }) => host.name))
  const reading = await readCluster(cluster, now)
  reading.members = reading.members.map(member =>
    member.role === 'down' && hasFailed(failures, member.name, ['query_endpoint'])
      ? { ...member, role: 'unknown' }
      : member,
  )
  const copyRecords = [paths.copyState, paths.backupDirectory(cluster)]
  if (reading.offMembers.state === 'no' && hasFailed(failures, undefined, copyRecords))
    reading.offMembers = { state: 'unknown' }
  return { ...(incomplete.size ? withoutRecovery(reading, [...incomplete]) : reading), failures }
}
export type Reading = Awaited<ReturnType<typeof readDespiteFailures>>

/** Findings that conclude from something missing, by kind. Each needs the reads whose subject has one of these parts. */
const neededReads = (cluster: Cluster): Record<string, string[]> => ({
  'member-unasked': [
    'query_endpoint',
    paths.unitFile,
    cluster.etcd.style === 'env' ? paths.environmentFile : paths.configFile,
    paths.pair('client').certificate,
  ],
  'balancer-not-set-up': [paths.haproxyConfig],
  'balancer-down': [paths.haproxyUnit],
  'balancer-silent': ['haproxy_backends'],
  'balancer-outdated': [paths.haproxyConfig, 'ip -o addr', 'getent'],
  'missing-file': [cluster.install.directory, paths.binary(cluster, 'etcd'), paths.balancerSsl.directory],
  'keepalived-down': [paths.keepalivedUnit],
  'virtual-address-not-set-up': [paths.keepalivedConfig],
  'virtual-address': [paths.keepalivedConfig, 'ip -o addr'],
  'deleted-certificate': [paths.sslDirectory],
  'former-host': [paths.sslDirectory],
  'removed-load-balancer': [paths.revokedFile, paths.balancerSsl.directory],
  'unlisted-user': [paths.pair('client').certificate],
  'credentials-unknown': ['auth_state', 'users_and_roles'],
  'not-compared': ['hashkv', 'last_compaction_hash', HASH_RECORD, paths.startedLink],
  'no-backup': [paths.backupDirectory(cluster)],
  'unlisted-backup': [paths.backupDirectory(cluster)],
  'old-backup': [paths.backupDirectory(cluster)],
  'no-copy': [paths.copyState],
  'old-copy': [paths.copyState],
})

/** Whether the reads behind a finding have worked. */
export const isVerified = ({ kind, host }: Finding, { state, failures }: Reading): boolean =>
  !hasFailed(failures, host, neededReads(state)[kind] ?? [])

/** One finding for each host and cause, because a failed disk breaks many paths. */
export const failedReads = ({ state, failures }: Reading): Finding[] => {
  const groups = Map.groupBy(failures, one =>
    [one.host.name, one.problem.details.because, isInUse(one, state.members)].join(),
  )
  return [...groups.values()].map(group => {
    const { host, problem } = group[0]!
    const { because = problem.message, output, next } = problem.details
    const all = [...new Set(group.map(({ subject }) => subject))]
    const shown = all.length > 4 ? [...all.slice(0, 3), `${all.length - 3} more`] : all
    const what = problem.kind === 'unreadable-path' ? `${listed(shown)} on` : 'the state of'
    const message = `Cannot read ${what} ${host.name}: ${[because, ...linesOf(output).slice(-1)].join(': ')}`
    const finding = isInUse(group[0]!, state.members)
      ? fail('unreadable', message, next)
      : warn(
          'unreadable',
          `${message}. The cluster does not use ${all.length > 1 ? 'these paths' : 'this path'}`,
          next,
        )
    return { ...finding, host: host.name }
  })
}
