import type { ClusterSpec } from '../cluster.ts'
import { addError, has, type InventorySource, warningAt } from '../errors.ts'

/** Records the errors and warnings of a cluster. Keys have the form `etcd.clientPort`. */
export const reporterFor = (cluster: ClusterSpec, source: InventorySource) => {
  const at = (key: string) => ({ source, path: ['clusters', cluster.name, ...key.split('.')] })
  const hasKey = (key: string): boolean => has(at(key))
  return {
    has: hasKey,
    /** An error at the value of the first key that the file sets. */
    error: (message: string, ...keys: string[]): void =>
      addError(at(keys.find(hasKey) ?? keys.at(-1)!), message),
    /** An error at the key itself. */
    keyError: (message: string, key: string): void => addError(at(key), message, 'key'),
    /** With `brief`, only 00-preflight and --verbose print the whole message. */
    warn: (message: string, key: string, brief?: string): void =>
      void cluster.warnings.push(warningAt(at(key), message, brief)),
  }
}
export type Reporter = ReturnType<typeof reporterFor>

/** Checks the keys of a cluster against each other. */
export type Check = (cluster: ClusterSpec, reporter: Reporter) => void
