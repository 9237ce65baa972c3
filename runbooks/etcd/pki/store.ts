import { READ_ONLY_STORE, type Store } from '../../../lib/store/store.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'

/** A cluster of the inventory, or of a run. Only the cluster of a run has a store. */
export type WithPki = Pick<ClusterSpec, 'pki'> & { store?: Store }

/** A cluster whose PKI directory can be changed. */
export type WithStore = ClusterSpec & { store: Store }

/** The owner of the PKI directory, for code that also reads it before a run starts. */
export const storeOf = ({ store = READ_ONLY_STORE }: WithPki): Store => store
