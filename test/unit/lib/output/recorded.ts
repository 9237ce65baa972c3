import { readFileSync } from 'node:fs'
import type { Of, Stamped } from '../../../../lib/output/events.ts'

export const fixture = (name: string): URL => new URL(`fixtures/${name}`, import.meta.url)

/** The events of a recorded run. */
export const recorded = (name: string): Stamped[] =>
  readFileSync(fixture(`${name}.jsonl`), 'utf8')
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line))

export const step = { runbook: '04-cluster', n: 1, title: 'Start the members', hosts: ['etcd1'], at: '' }
export const stepEnd: Of<'step-end'> = { event: 'step-end', ...step, status: 'changed', changes: [], ms: 0 }

export const progress = {
  event: 'progress',
  host: 'etcd1',
  what: 'upload',
  bytes: 1.25e9,
  total: 2.5e9,
  bytesPerSecond: 98e6,
} as const
