import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Event } from '../../../../lib/output/events.ts'
import { progressMeter } from '../../../../lib/output/meter.ts'

const stalled = Array.from({ length: 21 }, () => 500)

for (const [title, ms, calls, count, last] of [
  ['short work emits no progress', 100, [500, 1000], 0, undefined],
  ['progress is emitted twice a second', 250, [100, 200, 300, 400, 500], 2, [400, 400]],
  ['the end is emitted once, and never exceeds the total', 400, [1, 2, 1100, 1200, 1300], 2, [1000, 833]],
  ['long work is emitted even if its first report is the end', 1000, [1000, 1000], 1, [1000, 1000]],
  ['the rate of stalled work falls to 0', 500, stalled, 21, [500, 0]],
] as const)
  test(title, ({ mock }) => {
    mock.timers.enable({ apis: ['Date'] })
    const seen: number[][] = []
    const emit = (event: Event) =>
      event.event === 'progress' && seen.push([event.bytes, event.bytesPerSecond])
    const update = progressMeter(emit, 'etcd1', 'upload', 1000)
    for (const bytes of calls) {
      mock.timers.tick(ms)
      update(bytes)
    }
    assert.deepEqual([seen.length, seen.at(-1)], [count, last])
  })
