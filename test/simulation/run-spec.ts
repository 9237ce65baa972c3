import { deepFreeze } from '../../lib/util/functions.ts'
import type { ClusterSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { forRun, type RunSpec, type RunState } from '../../runbooks/etcd/inventory/run-state.ts'

/** An inventory that a test edits. `runState` stands for the work of `prepare`. */
export type TestSpec = ClusterSpec & { runState?: Pick<RunState, 'adopting' | 'oldClusterUrl'> }

/** A deep copy that is not frozen. Unlike `structuredClone`, it keeps a `Problem` as it is. */
export const editable = <T>(value: T): T => {
  if (Array.isArray(value)) return value.map(editable) as T
  if (!value || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, editable(part)])) as T
}

/** Starts a run on a frozen copy of the inventory, so that an assignment throws as in a real run. */
export const runSpecOf = ({ runState, ...inventory }: TestSpec): RunSpec => {
  const spec = forRun(deepFreeze(editable(inventory)))
  const { adopting, oldClusterUrl } = runState ?? {}
  Object.assign(spec.runState, { adopting, oldClusterUrl })
  return spec
}
