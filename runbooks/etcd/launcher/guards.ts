import type { Problem, Problems } from '../../../lib/errors/problem.ts'
import { reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { copiedData } from '../cluster/copied-data.ts'
import { plantedFiles, unsafeDirectories } from '../cluster/directories.ts'
import { formerMembers } from '../cluster/former-members.ts'
import { renamedCluster, severalClusters } from '../cluster/identity.ts'
import { unmountedData, unmountedDisks } from '../cluster/mounts.ts'
import { unmanagedEtcd } from '../cluster/other-etcd.ts'
import { type ClusterState, inspect, membersOf } from '../cluster/state.ts'
import { unfinishedMove } from '../cluster/unfinished-move.ts'
import { membersToResume, unfinishedOperation } from '../cluster/unfinished-operation.ts'
import { refusedEtcdctl } from '../health/etcdctl-faults.ts'
import { newerData, pendingUpgrade } from '../health/minor-version.ts'
import { differentMembers } from '../health/other-members.ts'
import { brokenCoreutils } from '../health/preflight/coreutils.ts'
import { removedCluster } from '../health/recovery.ts'
import { outdatedCopyOfPki } from '../pki/old-directory.ts'

/** What the guards need to know about the runbook that the operator started. */
export type Guarded = {
  /** The runbooks that it includes. Each one names the changes that are its own job. */
  includes?: { guardWhenIncluded?: (run: Run, parent: Guarded) => Problems }[]
  /** The new settings of etcd that it may take to 04-cluster, by their flag names. */
  changesSettings?: (run: Run) => RegExp | Promise<RegExp>
  /** Refuses a change that its own steps would make in passing, because they write whole files. */
  guardWhenRunDirectly?: (run: Run) => Problems
  /** Adds its own refusals to those of the guards, which it must keep. By default, only the first refusal is shown. */
  listsRefusals?: (run: Run, ofGuards: Problem[]) => Promise<Problem[]>
}

type Guard = {
  /** The state that the guard refuses, as a sentence for docs/guards.md. */
  refuses: string
  /** Only reads. A guard about a host's files reads the hosts within --limit, and any other guard reads all members. */
  check: (run: Run, runbook: Guarded) => Problems
}

const inspected = (check: (state: ClusterState, run: Run) => Problems) => async (run: Run) =>
  check(await inspect(run.cluster), run)

const chosenMembers = (state: ClusterState, { members }: Run) => reachable(membersOf(state, members))

/** The states in which no runbook starts, unless it names an exception. Causes come before their effects. */
export const GUARDS = {
  'broken-coreutils': {
    refuses: "A host's `install` or `timeout` fails a trial, as with old Rust coreutils.",
    check: ({ hosts }) => reachable(hosts).map(brokenCoreutils),
  },
  'planted-file': {
    refuses: 'A marker file next to the data belongs to another user than root.',
    check: ({ cluster }) => reachable(cluster.members).map(plantedFiles),
  },
  'unfinished-run': {
    refuses: 'Another runbook was interrupted while it replaced, moved or renamed the data of a member.',
    check: inspected(async (state, run) =>
      unfinishedOperation({ ...state, members: await membersToResume(state) }, run.traits),
    ),
  },
  'former-member': {
    refuses: 'The inventory lists a machine that has left the cluster, or whose certificates are revoked.',
    check: inspected(formerMembers),
  },
  'unfinished-move': {
    refuses: 'The cluster still has the old members from before 16-move.',
    check: inspected((state, run) => unfinishedMove(state, run.traits)),
  },
  'unmounted-data': {
    refuses: "A member's data or write-ahead log is missing, and its disk in `/etc/fstab` is not mounted.",
    check: inspected((state, run) => unmountedData(chosenMembers(state, run))),
  },
  'unmounted-disk': {
    refuses:
      'Any other directory that the runbooks write to is below a missing mount, except for the backup directory.',
    check: ({ hosts }) => unmountedDisks(reachable(hosts)),
  },
  'unmanaged-etcd': {
    refuses: "A member's machine runs an etcd that these runbooks did not set up, or has its data.",
    check: inspected((state, run) => unmanagedEtcd(chosenMembers(state, run))),
  },
  'removed-cluster': {
    refuses: '19-remove has removed the cluster.',
    check: inspected(removedCluster),
  },
  'other-cluster': {
    refuses: 'The members were set up under another cluster name.',
    check: inspected(renamedCluster),
  },
  'split-cluster': {
    refuses:
      'The members belong to different clusters, a member has the data of another member, or a majority has lost its peer addresses.',
    check: inspected((state, run) => [
      severalClusters(state),
      // With --limit, the original can start while its copy stays down.
      copiedData(state.members.filter(one => one.hasProcess || chosenMembers(state, run).includes(one))),
    ]),
  },
  'other-members': {
    refuses: 'The cluster has other members than the inventory.',
    check: inspected(differentMembers),
  },
  'newer-data': {
    refuses:
      'The members have the data of a newer minor version than `etcd.version`, also if they are stopped.',
    check: inspected(newerData),
  },
  'pending-upgrade': {
    refuses: '`etcd.version` is a newer minor version than the members have.',
    check: inspected(pendingUpgrade),
  },
  'old-pki': {
    refuses: 'Your `pki/` is older than the cluster.',
    check: ({ cluster }) => outdatedCopyOfPki(cluster),
  },
  'unsafe-directory': {
    refuses: 'Another user than root can change the directory of the binaries, or a parent of the data.',
    check: ({ members }) => reachable(members).map(member => unsafeDirectories(member)),
  },
  'unrelated-change': {
    refuses:
      'The inventory has an edit that another runbook must apply first. Examples are a new cluster, other settings, a removed listener, a removed name in a certificate, or a new load balancer or endpoint. So are a port, an address or a binary that the members do not have yet.',
    check: (run, runbook) => [
      runbook.includes?.map(part => part.guardWhenIncluded?.(run, runbook)),
      runbook.guardWhenRunDirectly?.(run),
    ],
  },
  'refused-etcdctl': {
    refuses: 'A member serves, but the etcdctl on its host cannot manage it.',
    check: ({ members }) => refusedEtcdctl(reachable(members)),
  },
} satisfies Record<string, Guard>

export type GuardName = keyof typeof GUARDS
export const GUARD_NAMES = Object.keys(GUARDS) as GuardName[]
