import type { Lane } from '../../case.ts'
import { labLane } from '../../testbed.ts'
import { labFlags, setUp } from './cluster.ts'
import { planOf, sizeOf } from './plan.ts'
import { runSeed } from './seed.ts'

const SEEDS_PER_RUN = 10

/** A lane for each cluster size. The seeds count up from the seed of the run. */
export const seededLanes: Lane[] = [3, 5].map(size =>
  labLane({
    name: `seeded-${size} G1`,
    flags: labFlags(size),
    before: setUp,
    cases: first =>
      Array.from({ length: SEEDS_PER_RUN }, (_, at) => first + at)
        .filter(seed => sizeOf(seed) === size)
        .map((seed, at) => ({
          part: 'disasters',
          id: `seeded ${size} · ${at + 1}`,
          title: `Seed ${seed}, ${size} members: ${planOf(seed).accidents.join(', ')}`,
          run: async testbed => {
            const { ok, summary, transcript } = await runSeed(seed, testbed)
            return { ok, note: ok ? summary : `${summary}\n${transcript}` }
          },
        })),
  }),
)
