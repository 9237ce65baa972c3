import { firstFailure, notice, refused, warning } from '../../../lib/errors/problem.ts'
import { onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import { clientsWithoutNodes, pkiProblems } from '../../05-pki.ts'
import { clientFolders, hasNodes } from '../../etcd/clients/access.ts'
import { checkNamespaces, draftFolders } from '../../etcd/clients/folder.ts'
import { ofAllNodes } from '../../etcd/clients/nodes/deliver.ts'
import { readNodes } from '../../etcd/clients/nodes/delivery.ts'
import type { NodeState } from '../../etcd/clients/nodes/layout.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import { pair } from '../../etcd/inventory/paths.ts'
import type { CaKind } from '../../etcd/pki/ca.ts'
import { addFirstCa, reminderToBackUpPki } from '../../etcd/pki/ca-lifecycle.ts'
import { keptNames } from '../../etcd/pki/host-names.ts'
import { lostNames } from '../../etcd/pki/losses.ts'
import { quorumWouldBeLost } from '../../etcd/service/restart-checks.ts'
import { harmOfStop } from '../../etcd/service/stop-harm.ts'

// pki/ has no key of a CA that the members trust: the cluster was adopted or moved, or the key is lost.
// The old CA never signs the new CA, because other services may trust it.

/** The run could not verify this node later, after the members have restarted. */
const notFound = ({ delivery, folder }: NodeState) =>
  delivery?.leftToDo &&
  delivery.isDown &&
  !delivery.processes.length &&
  refused(delivery.leftToDo.message, {
    next: `start it, or remove that node from access.${folder.user}.nodes. Then run the same command again`,
  })

/** Reads the nodes with the folders that they would get. A missing user is left to 13-client-access, which needs the new CA. */
async function checkNodes(run: Run, oldCas: string) {
  const { cluster } = run
  const folders = clientFolders(cluster).filter(hasNodes)
  if (!folders.length) return
  await checkNamespaces(run, folders)
  cluster.runState.adoptsClients = run.options.adopt
  const withNewCa = { ...cluster, store: cluster.store.draft() }
  await addFirstCa(withNewCa, 'client', oldCas)
  const nodes = await readNodes(cluster, await draftFolders(withNewCa, folders))
  const problems = nodes.flatMap(node => node.problem ?? (notFound(node) || []))
  await run.check(
    'Check that the nodes can get their files',
    ofAllNodes(problems.filter(({ kind }) => kind !== 'no-user')),
  )
}

/** Names all that the clients need and lose. */
async function showEffects({ cluster, members, losses, report }: Run) {
  const drift = await onAll(members, async host => {
    const [installed, kept] = await Promise.all([host.text(pair('server').certificate), keptNames(host)])
    return { host, changes: [{ resource: 'server', losses: [lostNames(host, installed, kept.server)] }] }
  })
  await losses.show(drift)
  const others = await clientsWithoutNodes(cluster)
  await report(
    others.length > 0 &&
      notice(`No run delivers files to ${listedFew(others)}. This run stops until you have handed them out`),
    warning('A client that is not under access can lose access', {
      because:
        'the run does not notice a program that is not connected now, or that runs on the node of another client',
      next: 'see “Find every client” in docs/coming-from.md',
    }),
  )
}

/** Creates a CA next to each of the `old` CAs, which are PEM. */
export async function createFirstCas(run: Run, old: Map<CaKind, string>) {
  const { cluster, options } = run
  const ofClients = old.get('client')
  await run.check('Check that the hosts would accept new certificates', pkiProblems(run))
  if (ofClients) {
    await checkNodes(run, ofClients)
    await showEffects(run)
  }
  // These CAs sign immediately. So no member can join until the other members have restarted.
  await run.checkRealRun(
    'Check that the members can restart',
    firstFailure(
      ...(await inspectMembers(run.members)).map(one => quorumWouldBeLost(one, options.allowDowntime)),
    ),
  )
  await run.checkRealRun('Check that clients tolerate a restart', harmOfStop(run, run.members))
  await run.agree(
    `Each member restarts up to twice. Replace the ${listed([...old.keys()])} CA, whose key is not in pki/?`,
  )
  for (const [kind, pem] of old)
    await run.changeStore(`Create a new ${kind} CA`, () => addFirstCa(cluster, kind, pem), {
      notes: [{ host: 'here', what: `${kind} CA`, how: 'create, next to the CA that the members trust' }],
    })
  await run.report(!options.dryRun && reminderToBackUpPki(cluster))
}
