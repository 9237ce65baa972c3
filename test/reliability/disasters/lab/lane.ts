import { checkpoint, rollback } from '../../../lab/checkpoint.ts'
import { existing } from '../../../lab/state.ts'
import type { Lane } from '../../case.ts'
import { labLane, type Testbed } from '../../testbed.ts'
import { dataLosses, diskHangs, outages, randomPairs, singleMemberLosesQuorum } from './accidents.ts'
import { type Disaster, runDisaster, setUp } from './disaster.ts'

/** Each disaster starts from the same checkpoint. A lane with one disaster needs no checkpoint. */
const disasterLane = (name: string, table: (seed: number) => Disaster[], flags: string[] = []): Lane =>
  labLane({
    name: `${name} G1`,
    flags: ['--lbs', '0', ...flags],
    cases: seed => {
      const disasters = table(seed)
      let isSetUp = false
      const reset = async (testbed: Testbed) => {
        const lab = existing(testbed.lab.name)
        testbed.settings()
        if (isSetUp) return rollback(lab)
        await setUp(testbed)
        if (disasters.length > 1) await checkpoint(lab)
        isSetUp = true
      }
      return disasters.map(disaster => ({
        part: 'disasters',
        id: disaster.id,
        title: disaster.title,
        run: async testbed => {
          await reset(testbed)
          return runDisaster(disaster, testbed)
        },
      }))
    },
  })

export const disasterLanes: Lane[] = [
  disasterLane('data-loss', () => dataLosses),
  disasterLane('outages', seed => [...outages, ...randomPairs(seed)]),
  disasterLane('hung-disk', () => [diskHangs], ['--disks', 'file']),
  disasterLane('one-member', () => [singleMemberLosesQuorum], ['--members', '1']),
]
