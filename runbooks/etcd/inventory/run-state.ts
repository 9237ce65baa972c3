import type { Problem } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { ClusterSpec } from './cluster.ts'

/**
 * What a run on one cluster has decided or done. Every copy of its cluster has this same object as `runState`.
 * A field whose type belongs to a higher layer is declared there.
 */
export interface RunState {
  /** The warnings of `prepare`. The run starts with them. */
  readonly warnings: Problem[]
  /** An unmanaged etcd on a member's host counts as that member. */
  adopting?: boolean
  /** In a move, the client URL of an old member. It comes only from the command line, never from a host. */
  oldClusterUrl?: string
  /** In a restore in which no member has settings, the TLS phase in which the members start. */
  restoredPhase?: 'plain' | '2-peer-tls' | 'tls'
  /** Only in a dry run: in the real run, the members serve TLS from here on. */
  isTlsPlanned?: boolean
  /** Authentication is about to be switched on, so clients already get their passwords. */
  isAuthPlanned?: boolean
  /** The operator's answer, once a delivery has asked to change the endpoints in a manifest. */
  editsEndpoints?: boolean
  /** With --adopt, a delivery may take a client away from an etcd that does not answer. */
  adoptsClients?: boolean
  /** The check that pki/ is not older than the cluster has started. */
  isPkiChecked?: boolean
  /** Only in a dry run, which downloads nothing: in the real run, pki/ has the files of its copy from here on. */
  isFetchPlanned?: boolean
  /** The member that has last listed the users. */
  lastAskedForUsers?: Host
  /** The result of `mayEnd` for each protection. */
  readonly protections: Map<string, 'ended' | 'kept'>
  /** The URLs that replace those of the inventory's load balancers in the clients' folders: see `readKeptEndpoints`. */
  keptEndpoints?: string[]
  /** The hosts whose data the operator has agreed to set aside, and whether the cluster has all their writes. */
  readonly acceptedData: Map<string, { hasAllWrites: boolean }>
  /** The prefixes of Patroni that this run has paused, in case etcd no longer shows their markers. */
  readonly pausedPrefixes: Set<string>
  /** This run has stopped a member without which no client is served. */
  hadOutage?: boolean
}

export const newRunState = (): RunState => ({
  warnings: [],
  protections: new Map(),
  acceptedData: new Map(),
  pausedPrefixes: new Set(),
})

type Settings = Pick<ClusterSpec, 'etcd' | 'install' | 'backup'>

/** A cluster of the inventory in one run. */
export type RunSpec = Readonly<ClusterSpec> & {
  readonly runState: RunState
  /** Replaces values of the inventory for the rest of the run, in every copy of the cluster. */
  readonly override: <Section extends keyof Settings>(
    section: Section,
    values: Partial<Settings[Section]>,
  ) => void
}

const readOnly = <T extends object>(values: T): T =>
  new Proxy(values, { defineProperty: () => false, deleteProperty: () => false })

/** Starts the state of a run. The inventory stays as it is. */
export const forRun = (inventory: ClusterSpec): RunSpec => {
  const { etcd, install, backup } = inventory
  const settings: Settings = { etcd: { ...etcd }, install: { ...install }, backup: { ...backup } }
  return Object.freeze<RunSpec>({
    ...inventory,
    etcd: readOnly(settings.etcd),
    install: readOnly(settings.install),
    backup: readOnly(settings.backup),
    runState: newRunState(),
    override: (section, values) => void Object.assign(settings[section], values),
  })
}

type Own = { run: RunSpec }
declare module '../../../lib/steps/spec.ts' {
  interface Inventory extends Own {}
}
