import type { Exception } from '../../etcd/launcher/exceptions.ts'

/** The guards that 08-backup leaves out. */
export const SKIPPED_GUARDS: Exception<'now'>[] = [
  {
    guards: 'all',
    options: ['now'],
    reason:
      'A backup only needs a member with the data of this cluster. Where a guard would refuse, the run warns, and leaves an installed backup service as it is.',
  },
  { guards: ['unfinished-move'], reason: 'The new members need their backups during the move.' },
]
