import { stopIf } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { notRevoking } from '../clients/plan/refusals.ts'
import { mayAskName } from '../clients/plan/wishes.ts'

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
  if (mayAskName(run)) {
    await run.agreeByName(question)
    return true
  }
  run.atEnd(() => stopIf(notRevoking(owners, runbook)))
  return false
}
