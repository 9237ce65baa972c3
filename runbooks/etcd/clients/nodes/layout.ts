import type { Problem } from '../../../../lib/errors/problem.ts'
import type { Attributes } from '../../../../lib/resources/files.ts'
import type { Change } from '../../../../lib/steps/ensure.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import type { Service } from '../../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import type { Content, Script } from '../../../../lib/steps/script.ts'
import type { ClientFolder } from '../access.ts'

/** A file that a node must have. */
export type NodeFile = Partial<Attributes> & {
  path: string
  /** The link that leads to `path`, if the program names the file by a link. */
  link?: string
  content: Content
  /** For the plan, if the run edits only a part of the file. */
  how?: string
  /** The old file is not a copy from the folder, so it is kept as .before. */
  keepsCopy?: boolean
  /** The processes already have what this new file stands for. So it is dated before their start. */
  isLoaded?: boolean
  /** Only the runs read it. So an old one is not a fault of the client. */
  isRecord?: boolean
  /** The operator must agree to it. */
  changesEndpoints?: boolean
  /** Only --adopt replaces the old file. */
  isUnmanaged?: boolean
}

/** A process that must restart when one of its `startupFiles` changes. */
export type Process = {
  name: string
  /** Undefined if it does not run. It then stays stopped, unless it `isCrashing`. */
  pid?: string
  /** Its supervisor keeps starting it, so new files may be the cure. */
  isCrashing?: boolean
  /** A stop can also leave a unit as failed. So it starts only if a delivery has caused that state. */
  hasFailed?: boolean
  startupFiles: string[]
  /** Files for which only a change by the delivery causes a restart, such as a file that others edit too. */
  alsoRestartsFor?: string | string[]
  /** Why it must restart, even if no file changes. */
  outdated?: string
  /** Restarts it, and waits until it runs. */
  restart: Script
}

/** What a client needs on one node. */
export type Layout = {
  /** The account of the client. */
  user: string
  /** The second file is the certificate. */
  files: NodeFile[]
  /** Accounts that can become root on this node anyway. So root may write below their directories. */
  rootAccounts?: string[]
  /** A temporary file of an earlier delivery, next to the certificate. It is removed with its copies. */
  leftover?: string
  /** In the order of their restarts. */
  processes: Process[]
  /** The client's own unit, which shows its condition. */
  unit?: string
  /** For a client without a unit. The default is `works`. */
  condition?: Condition
  /** The units of other programs that use the client's files. */
  watchers?: string[]
  /** For status: a command that tests the client once, within 11 s. */
  probe?: string[]
  /** Tests the files, without the running client. */
  test?: Script
  /** Tests the running client, for up to so many seconds. */
  check?: (seconds: number) => Script
  /** The endpoints that the client has now, as URLs or as `host:port`. */
  endpoints: string[]
  /** No delivery changes its endpoints. */
  keepsEndpoints?: boolean
  /** The client does not work now, so its restart harms nothing. */
  isDown?: boolean
  /** What the operator must do after the delivery. */
  leftToDo?: Problem
  /** Its name in the keys of its program. */
  identity?: { prefix: string; name: string }
  /** Whether it must get its files after all other nodes, as a primary must. */
  isLast?: () => Promise<boolean>
  /** Why its processes cannot restart now, even for a revocation. `others` are the other nodes of the client. */
  restartObstacle?: (others: NodeState[]) => Promise<Problem | undefined>
  /** Prepares these restarts, and returns their checks. `others` reads the other nodes of the client. `isUrgent`: they must not stop it. */
  beforeRestarts?: (
    run: Run,
    restarts: Process[],
    others: () => Promise<NodeState[]>,
    isUrgent: boolean,
  ) => Promise<Partial<Service>>
}

/** Reads a node. `isResumed`: a run was killed before it had verified this node. @throws Problem if a delivery would not be safe */
export type LayoutOf = (node: Host, folder: ClientFolder, isResumed: boolean) => Promise<Layout>

/** How a node differs from the folder. */
export type Delivery = Layout & {
  changes: Change[]
  /** The paths that root changes. A rollback restores only these, and those that their own user has kept. */
  ownPaths: string[]
  /** The processes that restart with these changes. */
  restarts: Process[]
}

/** How the client runs on a node. `new` has never started. `unknown` may well be running. */
export type Condition = 'works' | 'broken' | 'stopped' | 'new' | 'unknown'

/** A node has either its delivery, or the problem that prevents it. */
export type NodeState = {
  node: Host
  folder: ClientFolder
  condition: Condition
  /** What fails on the node: an enabled unit, or the client's check. */
  faults: Problem[]
  /** A run was killed before it had verified this node. */
  isResumed?: boolean
  delivery?: Delivery
  problem?: Problem
}
