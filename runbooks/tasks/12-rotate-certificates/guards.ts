import { hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { mustResumeRestore } from '../../etcd/cluster/unfinished-operation.ts'
import { wouldRemoveNames } from '../../etcd/health/lost-names.ts'
import { type Exception, repairsEtcdctl } from '../../etcd/launcher/exceptions.ts'
import { CA_KINDS, type CaKind, isCaExpired } from '../../etcd/pki/ca.ts'
import { isFinishing, isRotating, isRotatingWithoutKey } from '../../etcd/pki/ca-lifecycle.ts'
import { casWithoutKey } from '../../etcd/pki/old-directory.ts'
import { hasExpiredCa } from '../../etcd/pki/trusted-cas.ts'

/** A rotation restarts the members before it reissues a certificate, and each restart needs etcdctl. */
const startsRotation = ({ cluster, options }: Run<'ca'>) =>
  options.own.has('ca') &&
  !CA_KINDS.some(
    kind => isCaExpired(cluster, kind, new Date()) || isRotating(cluster, kind) || isFinishing(cluster, kind),
  )

/** The `casWithoutKey`, if --ca names them all. */
export const requestedWithoutKey = async ({ cluster, options }: Run<'ca'>) => {
  const value = options.own.get('ca')
  const cas = value === undefined ? [] : [...(await casWithoutKey(cluster))]
  return new Map<CaKind, string>(cas.every(([kind]) => value === '' || value === kind) ? cas : [])
}

/** Certificates of another tool can have names that the inventory cannot have. So the run only asks about those. */
export const losesNames = async (run: Run) =>
  !isRotatingWithoutKey(run.cluster) &&
  !(await requestedWithoutKey(run as Run<'ca'>)).has('client') &&
  wouldRemoveNames(run)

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
    guards: ['old-pki'],
    when: {
      text: 'if `--ca` replaces a CA that `pki/` has recorded, but lacks',
      holds: async (_, run) => (await requestedWithoutKey(run)).size > 0,
    },
    reason: 'It creates the missing CA.',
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
