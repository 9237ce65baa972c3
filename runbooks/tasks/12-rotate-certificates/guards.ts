import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { mustResumeRestore } from '../../etcd/cluster/unfinished-operation.ts'
import { type Exception, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'
import { CA_KINDS, isCaExpired } from '../../etcd/pki/ca.ts'
import { isFinishing, isRotating } from '../../etcd/pki/ca-lifecycle.ts'
import { hasExpiredCa } from '../../etcd/pki/trusted-cas.ts'

/** A rotation restarts the members before it reissues a certificate, and each restart needs etcdctl. */
const startsRotation = ({ cluster, options }: Run<'ca'>) =>
  options.own.has('ca') &&
  !CA_KINDS.some(
    kind => isCaExpired(cluster, kind, new Date()) || isRotating(cluster, kind) || isFinishing(cluster, kind),
  )

const repair = repairsEtcdctl('a certificate', 'certificate', 'provided')

/** The guards that 12-rotate-certificates leaves out. */
export const SKIPPED_GUARDS: Exception<never>[] = [
  {
    ...repair,
    when: {
      text: `${repair.when.text}, unless \`--ca\` replaces a valid CA`,
      holds: (state, run) => !startsRotation(run) && repair.when.holds(state, run),
    },
  },
  {
    guards: ['unfinished-run'],
    when: {
      text: 'in an unfinished restore, if a CA has expired',
      holds: async state =>
        mustResumeRestore(state) && (await hostsWhere(state.members, hasExpiredCa)).length > 0,
    },
    reason: 'The restore cannot resume without a new CA.',
  },
]
