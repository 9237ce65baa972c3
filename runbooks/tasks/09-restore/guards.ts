import { needsChoice } from '../../etcd/health/data-choice.ts'
import { listsEveryMember } from '../../etcd/health/other-members.ts'
import { type Exception, ONLY_READS, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'
import type { Own } from './options.ts'

/** The guards that 09-restore leaves out. */
export const SKIPPED_GUARDS: Exception<Own>[] = [
  { ...ONLY_READS, options: ['snapshot list'] },
  { guards: ['split-cluster'], reason: 'It makes one cluster of all members, at their new addresses.' },
  {
    guards: ['other-members'],
    when: {
      text: 'in a split cluster or an unfinished restore, if the inventory lists every member',
      holds: state =>
        state.members.some(member => member.operationMarker) ? listsEveryMember(state) : needsChoice(state),
    },
    reason: '11-members cannot add the other listed machines in these states.',
  },
  {
    guards: ['newer-data', 'pending-upgrade', 'old-pki'],
    reason: 'A restore uses the installed etcd, and must work without the CA keys.',
  },
  { guards: ['removed-cluster'], options: ['set-up'], reason: 'It brings a removed cluster back.' },
  {
    guards: ['other-members'],
    options: ['keys', 'all-keys', 'give-up'],
    reason: 'It starts no new cluster.',
  },
  repairsEtcdctl('deleted settings', 'deleted'),
  { guards: ['refused-etcdctl'], options: ['give-up'], reason: 'The restored users may be the cause.' },
]
