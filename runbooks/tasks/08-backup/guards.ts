import type { Safety } from '../../etcd/launcher/runbook.ts'
import { wouldBreakPrograms } from '../../etcd/service/pending-endpoints.ts'
import { formerDirectory } from './checks.ts'

export const guards: Safety<'now'> = {
  guardWhenIncluded: formerDirectory,
  guardWhenRunDirectly: wouldBreakPrograms,
  exceptions: [
    {
      guards: 'all',
      options: ['now'],
      reason:
        'A backup only needs a member with the data of this cluster. Where a guard would refuse, the run warns, and leaves an installed backup service as it is.',
    },
    { guards: ['unfinished-move'], reason: 'The new members need their backups during the move.' },
  ],
}
