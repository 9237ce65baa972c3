import { endToEndTests, runEndToEnd } from '../runner/bats.ts'
import { boundaryLanes } from './boundaries/lane.ts'
import type { Lane } from './case.ts'
import { madeUp, recorded } from './checker/lane.ts'
import { realClients } from './clients/lane.ts'
import { disasterLanes } from './disasters/lab/lane.ts'
import { simulatedDisasters } from './disasters/simulated/lane.ts'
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

/** The end-to-end tests, with what `npm test` leaves out: thorough ones, and all moments at which a run can be killed. */
const subjectLanes: Lane[] = [...new Set(endToEndTests().map(({ file }) => file))].map(file => ({
  name: `end to end ${file}`,
  quick: false,
  run: suite =>
    suite.run([
      {
        part: 'end to end',
        id: file,
        title: 'All tests of this file',
        run: async () => {
          const result = await runEndToEnd(file, { KILL_AT: 'all' })
          if (result.failed) throw new Error(result.output)
          return { note: result.notes.join('\n') || undefined }
        },
      },
    ]),
}))

/** All lanes. Add a new runbook or fault to the table of an existing lane. */
export const lanes: Lane[] = [
  // The longest lanes start first.
  ...boundaryLanes,
  madeUp,
  recorded,
  nemesisLane('crashes', [...crashes, ...connections, ...partitions, ...recovery]),
  nemesisLane('files', [...certificates, ...clocks, ...downloads, ...snapshots('rel-files')]),
  nemesisLane('services', [...services, ...memory, ...quota, ...disks, ...restores('rel-services')]),
  nemesisLane('upgrades', [...takeover, ...upgrades], {
    flags: ['--members', '3', '--lbs', '2', '--etcd', '3.5.16', '--image', 'trixie'],
    inventory: withVirtualAddress,
  }),
  realClients,
  operators,
  powerCuts,
  ...disasterLanes,
  security,
  simulatedDisasters,
  ...inputLanes,
  ...subjectLanes,
]
