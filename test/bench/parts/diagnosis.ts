import { measureWork, newRound, withBusyCluster } from '../large/cluster.ts'
import { type LargeSample, largeRuns, TARGET_GB } from '../large/figures.ts'
import type { Part } from '../rounds.ts'
import { median } from '../statistics.ts'

const NAMES = { diagnosis: '21-diagnose', control: 'nothing, for as long' }

/** What writing clients notice of 21-diagnose, at the largest size. */
export const diagnosis: Part = bench =>
  withBusyCluster('bench-diagnosis', async setting => {
    const gb = bench.sizes.at(-1)!
    await setting.database.growTo(gb * 1e9)
    const runbook = await newRound(setting)

    const samples: LargeSample[] = []
    for (let round = 0; round < (bench.quick ? 1 : 3); round++) {
      const sample = await measureWork(bench, setting, NAMES.diagnosis, runbook('21-diagnose'))
      const control = await measureWork(bench, setting, NAMES.control, {
        words: ['sleep', `${sample.ms / 1000}`],
      })
      samples.push({ ...sample, gb }, { ...control, gb })
    }
    const gaps = samples.flatMap(({ name, gapMs }) => (name === NAMES.diagnosis ? gapMs! : []))
    return {
      runs: largeRuns(samples, 'diagnosis'),
      ratios: gb === TARGET_GB ? { diagnose_gap_ms: median(gaps) } : ({} as Record<string, number>),
    }
  })
