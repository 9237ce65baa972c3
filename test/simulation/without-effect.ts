import type { Runbook } from '../../lib/steps/run.ts'

/** The runbook, as if another program undid its `ensure` or `rolling` step with this title. */
export const withoutEffect = (runbook: Runbook, step: string): Runbook => ({
  ...runbook,
  script: run => {
    const { ensure, rolling } = run
    run.ensure = (title, hosts, resources) => ensure(title, title === step ? [] : hosts, resources)
    run.rolling = (title, hosts, ...rest) => rolling(title, title === step ? [] : hosts, ...rest)
    return runbook.script(run)
  },
})
