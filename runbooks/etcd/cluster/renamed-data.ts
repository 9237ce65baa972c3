import { type Advice, runbookCommand } from '../../../lib/errors/advice.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { names } from '../../../lib/util/text.ts'
import { dataDirectory } from '../inventory/paths.ts'

// Advice to rename data by hand, and to get its keys back. A runbook renames data with service/set-aside.ts.

export const SEE_KEYS_BACK = 'To get keys back, see “Restore keys from renamed data” in docs/restore-keys.md.'

/** The command that offers the keys that the cluster lacks. `directory` is etcd's `member` directory, under its new path. */
export const keysBack = ({ name }: Host, directory: string): Advice =>
  runbookCommand('09-restore', '--all-keys', '--only-deleted', '--database', `${name}:${directory}/snap/db`)

type ByHand<One> = {
  /** Follows each old name, after a dot. */
  suffix: string
  /** The command that stops etcd first. */
  stop?: string | false
  /** The default is the member's data directory. */
  paths?: (host: One) => string[]
}

/** What a rename puts at risk, then one command for each host. It is only for data that no serving cluster can be compared with. */
export const renameByHand = <One extends Host>(
  hosts: One[],
  { suffix, stop, paths = host => [dataDirectory(host.cluster, host)] }: ByHand<One>,
): Advice =>
  hosts.length > 0 && [
    `The data on ${names(hosts)} cannot be compared, and may be the only copy of some writes. ${SEE_KEYS_BACK}`,
    hosts.map(host => {
      const renames = paths(host).map(path => commandLine(['mv', '-T', path, `${path}.${suffix}`]))
      return onHost(host, [stop || [], renames].flat().join(' && '))
    }),
  ]
