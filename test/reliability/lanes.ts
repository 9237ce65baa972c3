import { boundaryLanes } from './boundaries/lane.ts'
import { simulatedKills } from './boundaries/simulated.ts'
import type { Lane } from './case.ts'
import { madeUp, recorded } from './checker/lane.ts'
import { realClients } from './clients/lane.ts'
import { disasterLanes } from './disasters/lab/lane.ts'
import { seededLanes } from './disasters/seeded/lane.ts'
import { simulatedDisasters } from './disasters/simulated.ts'
import { hostInputs } from './inputs/hosts.ts'
import { inputLanes } from './inputs/lane.ts'
import { certificates } from './nemeses/certificates.ts'
import { clocks } from './nemeses/clocks.ts'
import { connections } from './nemeses/connections.ts'
import { crashes } from './nemeses/crashes.ts'
import { disks } from './nemeses/disks.ts'
import { downloads } from './nemeses/downloads.ts'
import { takeover, withVirtualAddress } from './nemeses/failover.ts'
import { memory } from './nemeses/memory.ts'
import { nemesisLane } from './nemeses/nemesis.ts'
import { partitions } from './nemeses/partitions.ts'
import { quota } from './nemeses/quota.ts'
import { recovery } from './nemeses/recovery.ts'
import { restores } from './nemeses/restores.ts'
import { services } from './nemeses/services.ts'
import { snapshots } from './nemeses/snapshots.ts'
import { upgrades } from './nemeses/upgrades.ts'
import { operators } from './operators/lane.ts'
import { powerCuts } from './power/lane.ts'
import { security } from './security/lane.ts'

/** Lanes that need a lab. The longest lanes start first. */
const onLabs: Lane[] = [
  ...boundaryLanes,
  nemesisLane('crashes', [...crashes, ...connections, ...partitions, ...recovery]),
  nemesisLane('files', [...certificates, ...clocks, ...downloads, ...snapshots('rel-files')]),
  nemesisLane('services', [...services, ...memory, ...quota, ...disks, ...restores('rel-services')]),
  nemesisLane('upgrades', [...takeover, ...upgrades], {
    flags: ['--members', '3', '--lbs', '2', '--etcd', '3.5.16', '--image', 'trixie'],
    inventory: withVirtualAddress,
  }),
  ...disasterLanes,
  ...seededLanes,
  hostInputs,
  operators,
  powerCuts,
  security,
  recorded,
]

/**
 * All lanes. A stage starts when the previous stage has finished. The first stage computes in this process, which would
 * stall the clients of a lab. The pauses of real clients are published, so that lane runs alone.
 */
export const stages: Lane[][] = [
  [simulatedKills, madeUp, ...inputLanes, simulatedDisasters],
  [realClients],
  onLabs,
]
