import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { minorNumber, newestOf } from '../../../runbooks/etcd/inventory/releases.ts'

type Operation = {
  /** How many machines 11-members removes. */
  leaving?: number
  /** The inventory from before the operation. `all` lists the `size` members first, and then the machines that left. */
  before: (all: ClusterSpec, size: number) => Partial<ClusterSpec>
}

/** The last operation of a colleague, which the operator's inventory lacks. */
export const OPERATIONS = {
  'two members were added': { before: ({ members }) => ({ members: members.slice(0, -2) }) },
  'two members were removed': { leaving: 2, before: () => ({}) },
  'all members were replaced': {
    leaving: 2,
    before: ({ members }, size) => ({ members: members.slice(size) }),
  },
  'an upgrade': {
    before: ({ etcd }) => {
      const version = newestOf(`3.${minorNumber(etcd.version) - 1}`)
      return { etcd: { ...etcd, version, sha256: { amd64: '0'.repeat(64) } } }
    },
  },
} satisfies Record<string, Operation>

export type OperationName = keyof typeof OPERATIONS

/** The number of machines that left in this operation. */
export const leavingIn = (name?: OperationName): number =>
  (name ? (OPERATIONS[name] as Operation).leaving : 0) ?? 0
