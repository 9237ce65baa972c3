import { refused, stopIf } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew } from '../../../lib/util/text.ts'
import { clientFolders } from '../../etcd/clients/access.ts'
import {
  changedNodes,
  describeNodes,
  type RecordedNode,
  recordNodes,
} from '../../etcd/clients/nodes/record.ts'
import { confirmRemoval } from '../../etcd/service/removed-owners.ts'
import { endingCertificates, filesWithOldKey, retireCredentials } from './end-access.ts'

// All nodes of a client share its credentials. So when one leaves, the others get new credentials, and the old ones end.

const RUNBOOK = '13-client-access'

export async function retireRemovedNodes(run: Run<'now'>): Promise<void> {
  const { cluster, options, agreeByName } = run
  const { leaving, returning } = await changedNodes(cluster)
  // With --yes alone, the delivery refuses these nodes.
  if (returning.length && (!options.yes || options.confirmCluster)) {
    await agreeByName(`An earlier run has ended the access of ${describeNodes(returning)}. Give it back?`)
    await recordNodes(
      run,
      returning.map(one => ({ ...one, isRetired: false })),
    )
  }

  const { byHand = [], removed = [] } = Object.groupBy(leaving, ({ user }) =>
    cluster.access![user]!.nodes ? 'removed' : 'byHand',
  )
  const owners = describeNodes(byHand)
  const question = `Without the key nodes, no run delivers to ${owners}, and their files keep working. Forget these nodes?`
  if (byHand.length && (await confirmRemoval(run, { owners, question, runbook: RUNBOOK })))
    await recordNodes(run, [], byHand)
  if (removed.length) await endAccess(run, removed)
}

async function endAccess(run: Run<'now'>, nodes: RecordedNode[]): Promise<void> {
  const { cluster, changeStore, atEnd } = run
  const owners = describeNodes(nodes)
  const folders = clientFolders(cluster).filter(({ user }) => nodes.some(one => one.user === user))
  const shared = filesWithOldKey(cluster, folders)
  if (shared.length) {
    const refusal = refused(`${owners} keeps its access, because the other nodes have the same certificate`, {
      state: 'all other steps are done',
      next: `replace ${listedFew(shared)} with a new certificate for a new key. Then run this again`,
    })
    atEnd(() => stopIf(refusal))
    return
  }

  const others = run.options.own.has('now')
    ? 'The other nodes are locked out until they have new ones.'
    : 'The other nodes get new ones first.'
  const question = `The certificates and the password that ${owners} has stop working permanently. ${others} Revoke them?`
  if (!(await confirmRemoval(run, { owners, question, runbook: RUNBOOK }))) return
  const certificates = endingCertificates(cluster, folders)
  await changeStore(`Revoke the credentials of ${owners}`, () =>
    retireCredentials(cluster, folders, certificates),
  )
  await recordNodes(
    run,
    nodes.map(({ user, address }) => ({ user, address, isRetired: true })),
  )
}
