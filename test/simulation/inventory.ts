import assert from 'node:assert/strict'
import { Problem } from '../../lib/errors/problem.ts'
import type { ClusterSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { read } from '../../runbooks/etcd/inventory/load.ts'
import { editable } from './run-spec.ts'

/** Loads a text as if it were ./hosts.yaml. */
export const loaded = (text: string): ClusterSpec[] => editable(read(text, 'hosts.yaml'))

/** The message of the usage error that `work` throws, or ''. Any other error fails the test. */
export const usageError = (work: () => unknown): string => {
  try {
    work()
    return ''
  } catch (error) {
    assert.ok(error instanceof Problem, (error as Error).stack)
    assert.equal(error.exit, 2)
    return error.message
  }
}

/** An inventory with only these members, from line 4 on. */
export const withMembers = (...lines: string[]): string =>
  ['clusters:', '  demo:', '    members:', ...lines.map(line => `      ${line}`)].join('\n')

const THREE_MEMBERS = withMembers('etcd1: 10.0.0.11', 'etcd2: 10.0.0.12', 'etcd3: 10.0.0.13')

/** An inventory with three members, and these cluster settings from line 7 on. */
export const withLines = (...lines: string[]): string =>
  [THREE_MEMBERS, ...lines.map(line => `    ${line}`)].join('\n')
