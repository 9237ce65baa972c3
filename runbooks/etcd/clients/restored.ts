import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { HEADER, sha256 } from '../../../lib/resources/files.ts'
import { type Cluster, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { sh, upload } from '../../../lib/steps/script.ts'
import { restoredAccessMarker } from '../inventory/paths.ts'

// A snapshot has the users, roles and passwords of its time. etcd shows no password, so a marker file records the restore.

const TEXT = `${HEADER}\nA restore has brought back old users, roles and passwords.\n`

/** Writes the marker file. 13-client-access removes it. */
export const MARK_RESTORED_ACCESS = sh`put_file ${restoredAccessMarker} 0644 root root ${sha256(TEXT)} ${upload(TEXT)}`

/** A refusal from the end of a restore until 13-client-access has applied the inventory again. */
export const restoredAccess = async ({ members }: Cluster): Promise<Problem | undefined> => {
  const marked = await hostsWhere(reachable(members), member => member.text(restoredAccessMarker))
  if (!marked.length) return
  return refused('A restore has brought back the users, roles and passwords of its snapshot', {
    kind: 'restored-access',
    next: ['apply the inventory and the client folders again:', runbookCommand('13-client-access')],
  })
}
