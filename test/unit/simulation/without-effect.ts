import type { Runbook } from '../../../lib/steps/run.ts'

/** The runbook, as if another program undid its `ensure` step with this title. */
export const withoutEffect = (runbook: Runbook, step: string): Runbook => ({
  ...runbook,
  script: run => {
    const { ensure } = run
    run.ensure = (title, hosts, resources) => ensure(title, title === step ? [] : hosts, resources)
    return runbook.script(run)
  },
})
