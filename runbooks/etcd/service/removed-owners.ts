import { refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { command } from '../../../lib/util/quote.ts'

type Removal = {
  /** The clients or load balancers that the inventory lacks: `billing and crm`. */
  owners: string
  question: string
  /** The runbook that revokes them. */
  runbook: string
}

/**
 * An old inventory looks like a removal, and a revocation is permanent. So it needs the cluster's name.
 * Returns false in a run that must not ask: with --yes alone, or if the name confirms a new cluster.
 * That run does all its other work, such as renewals, and is then refused.
 */
export async function confirmRemoval(run: Run, { owners, question, runbook }: Removal) {
  const { options } = run as Run<'new-cluster'>
  if (!options.own.has('new-cluster') && (!options.yes || options.confirmCluster || options.dryRun)) {
    await run.agreeByName(question)
    return true
  }
  const refusal = refused(`Not revoking ${owners}: the inventory may be old`, {
    because: `it lacks ${owners}. A revocation is permanent, so it needs its own confirmation with the cluster's name`,
    state: `the certificates of ${owners} stay valid. All other steps are done`,
    next: [
      'get the current inventory, for example with:',
      command('git pull'),
      `If ${owners} must lose access, run this and type the cluster's name:`,
      runbookCommand(runbook),
    ],
  })
  run.atEnd(() => stopIf(refusal))
  return false
}
