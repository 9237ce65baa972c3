import type { Advice, Problem, Problems } from '../../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import type { ClusterState, Member } from '../../cluster/state.ts'
import type { ClientFolder } from '../access.ts'
import type { Places } from '../installed-files.ts'
import type { LayoutOf, NodeState } from '../nodes/layout.ts'

/** All that the runbooks ask about a client's program. Each program has a folder here, and a line in index.ts. */
export type Program = {
  // ---- Its folder
  /** Its own files in the folder, from runbooks/templates/clients/<program>. */
  templates: string[]
  places: (folder: ClientFolder) => Places
  /** The steps for a client without nodes. Empty if it can keep its files. */
  handOut: (changes: FolderChanges) => Advice
  /** A sentence for a program that a plain restart would harm. */
  howToRestart?: string
  /** What else needs the password of a client without nodes. */
  afterNewPassword?: Advice
  /** Why this folder must not be written. */
  wrongFolder?: (run: Run, folder: ClientFolder) => Promise<Problem | undefined>
  /** Why 13-client-access must not set up its clients as they are listed. --clients-updated lifts that. */
  wrongClients?: (cluster: Cluster, member?: Host) => Promise<Problem | undefined>
  /** Why the access that the inventory or --revoke takes away must not end yet. --now lifts that. */
  stillNeeded?: (cluster: Cluster, revoked: string[], mayLack: MayLackFolder) => Promise<Problem | undefined>

  // ---- Its nodes
  layout?: LayoutOf
  /** The name of its process, as ss prints it. */
  process?: string
  /** It connects to one member at a time. So its connections do not show its endpoints. */
  hasOneConnection?: true
  /** All lists of endpoints that it needs on this node. Empty if it is not found there. */
  endpointLists?: (node: Host) => Promise<EndpointList[]>
  /** A sentence for a question, if a restart on its nodes stops this client. */
  restartOutage?: (folder: ClientFolder) => string | undefined
  /** Asks about the files with `changesEndpoints`. Returns whether there are any, and the operator has agreed. */
  askToEdit?: (run: Run, nodes: NodeState[]) => Promise<boolean>
  /** Its work outside of the nodes' files. Returns what is left to do. */
  afterDelivery?: (run: Run, nodes: NodeState[]) => Promise<Problem | undefined>
  /** Its name, if it is never idle. Without a connection, it is restarting, and its endpoints are unknown. */
  alwaysConnected?: string
  /** A refusal if the program also runs elsewhere than on these nodes. Its `host` names those places. */
  missedNodes?: (folder: ClientFolder, nodes: NodeState[], cluster: Cluster) => Promise<Problem | undefined>

  // ---- Before a member stops
  /** What the stop would do to the program. */
  stopRisk?: (state: ClusterState, stop: Stop) => Promise<Problem | undefined>
  /** Protects it, inside a step. Returns whether it has waited. `finish` ends the protection. */
  beforeStop?: (run: Run, hosts?: Host[]) => Promise<boolean>

  // ---- Around a reboot
  /** Why this machine must not reboot. The message completes “Not rebooting etcd1:”. */
  rebootRisk?: (machine: Host) => Promise<Problem | undefined>
  /** The same, if the clients at these addresses lose their only endpoint. */
  cutOffRisk?: (cluster: Cluster, addresses: string[]) => Promise<Problem | undefined>
  /** Sentences for the question: what the reboots of these machines do to it. */
  rebootEffects?: (cluster: Cluster, machines: Host[]) => Promise<string[]>
  /** Records what must work again, inside a step. */
  beforeReboot?: (machine: Host) => Promise<void>
  /** Waits until all that is recorded works again. It runs after `finish`. */
  afterReboot?: (run: Run) => Promise<void>

  // ---- Before its credentials end
  /** Protects the clients of these folders. `isUrgent`: a failure is only a warning. `finish` ends the protection. */
  beforeEnd?: (run: Run, folders: ClientFolder[], isUrgent: boolean) => Promise<void>
  /** What its keys show, for the switch to authentication. */
  find?: (member: Host) => Promise<Found>
  /** Runs at the end of each run, also after a failure. */
  finish?: (run: Run) => Promise<void>

  restore?: Restore

  /** For status. Each problem has a `kind`. */
  findings?: (state: ClusterState, nodes: () => Promise<NodeState[]>) => Problems
  /** For the end of 13-client-access. */
  remarks?: (member: Host) => Problems
}

/** The program needs one working endpoint among `entries`. `isEditable`: a delivery changes it, unless the node `keepsEndpoints`. */
export type EndpointList = { name: string; entries: string[]; separator: string; isEditable: boolean }

/** Whether a node lacks the current files of this folder, or cannot be read. */
export type MayLackFolder = (node: Host, folder: ClientFolder) => Promise<boolean>

/** What differs from the client's version of the folder. */
export type FolderChanges = { ca: boolean; certificate: boolean; endpointsIn: (file: string) => boolean }

export type Stop = {
  allowDowntime: boolean
  /** The default is all members that serve. */
  stopping?: Member[]
  /** False if the caller does not call `beforeStop`. */
  pauses?: boolean
}

/** A client that has keys in the cluster. `name` is `Patroni (/service/main/)`. */
export type FoundClient = { name: string; folders: ClientFolder[]; accessLine: string }

export type Found = {
  clients: FoundClient[]
  /** A warning if clients may be missing. */
  unread?: Problem
  /** Work on clients without nodes that no run can see. --clients-updated confirms it. */
  unprepared?: { need: string; because: string; next: Advice }
  /** A refusal if clients without nodes must not lose their access now. The default is those of all folders. */
  notReady?: (folders?: ClientFolder[]) => Problem | undefined
  /** Warnings above the question. */
  warnings?: Problems
  /** What is left to do once authentication is on. `isNew`: this run has switched it on. */
  remainingSteps?: (isNew: boolean) => Problems
}

export type RestoreRun = Run<'clients-updated' | 'keep' | 'set-up'>

/** For a program that a restore of etcd's keys can harm. */
export type Restore = {
  /** `NAME PATTERN …` of the keys that --keys never restores: see keys.sh. */
  skippedKeys: string
  /** Whether its nodes use this cluster, which is then not that of a drill. */
  usesCluster: (cluster: Cluster) => Promise<boolean>
  refusal: (run: RestoreRun) => Promise<Problem | undefined>
  /** The remarks above the question, and its lines in the question. */
  announce: (run: RestoreRun, mayBeDrill: boolean) => Promise<{ remarks: Problems; lines: string[] }>
  /** Reads its state while the old cluster still runs. */
  begin: (run: RestoreRun) => Promise<RestoreSteps>
  afterGiveUp: (cluster: Cluster) => Promise<void>
}

export type RestoreSteps = {
  beforeStop: () => Promise<void>
  /** Restarts it on the restored keys, and returns what has failed. It calls `deliver` while its clients are stopped. */
  restart: (mayBeDrill: boolean, deliver: (folders: ClientFolder[]) => Promise<unknown>) => Promise<Problem[]>
  /** The steps for the operator. `warning` is set if the program is known to need them. */
  byHand: (member: Host) => Promise<{ warning?: Problem; steps: Advice }>
}
