import type { Problem } from '../../../../lib/errors/problem.ts'
import type { Attributes } from '../../../../lib/resources/files.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import type { Content, Script } from '../../../../lib/steps/script.ts'
import type { ClientFolder } from '../access.ts'

/** A file that a node must have. */
export type NodeFile = Partial<Attributes> & {
  path: string
  content: Content
  /** For the plan, if the run edits only a part of the file. */
  how?: string
  /** The old file is not a copy from the folder, so it is kept as .before. */
  keepsCopy?: boolean
  /** Only --adopt replaces the old file. */
  isUnmanaged?: boolean
}

/** A process that must restart when one of its `startupFiles` changes. */
export type Process = {
  name: string
  /** Undefined if it is stopped. It then stays stopped. */
  pid?: string
  /** It has crashed, so new files may be the cure. */
  hasFailed?: boolean
  startupFiles: string[]
  /** A file that others edit too. Only a change by the delivery causes a restart. */
  alsoRestartsFor?: string
  /** Restarts it, and waits until it runs. */
  restart: Script
}

/** A node's place in its Patroni cluster. */
export type PatroniNode = {
  /** Namespace and scope: `/service/main/`. */
  prefix: string
  name: string
  unit: string
  /** The number of its vip-managers. */
  vipManagers: number
  runsPostgres: boolean
  /** Whether it has noticed a pause. It keeps that pause while it cannot reach etcd. */
  remembersPause: boolean
  /** Whether PostgreSQL is set up to stream from another node. A primary that has lost etcd is not. */
  hasUpstream: boolean
  /** The address of that node. Undefined if it cannot be read, although `hasUpstream` is then true. */
  upstream?: string | undefined
}

/** What a client needs on one node. */
export type Layout = {
  files: NodeFile[]
  /** In the order of their restarts. */
  processes: Process[]
  /** Tests the new files before the restarts. */
  test?: Script
  /** Tests the client after the restarts. */
  check?: Script
  /** The endpoints that the client has now, as URLs or as `host:port`. */
  endpoints: string[]
  /** The client does not work now, so its restart harms nothing. */
  isDown?: boolean
  /** What the operator must do after the delivery. */
  leftToDo?: Problem
  patroni?: PatroniNode
}

/** Reads a node. `isResumed`: a run was killed before it had verified this node. @throws Problem if a delivery would not be safe */
export type LayoutOf = (node: Host, folder: ClientFolder, isResumed: boolean) => Promise<Layout>
