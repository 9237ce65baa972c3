import { allProblems, notice, type Problems, refused, warning } from '../../../../lib/errors/problem.ts'
import { KUBERNETES_ETCD_PATHS, otherEtcdProcess } from '../../cluster/other-etcd.ts'
import type { Member } from '../../cluster/state.ts'
import { wouldChangeVersion } from '../../cluster/versions.ts'
import { UNIT, unitFile } from '../../inventory/paths.ts'
import { uncoveredSourceAddress } from '../../pki/host-names.ts'

/** Checks for an unmanaged etcd on the host, and the version of a running member. */
export const existingEtcdProblems = (member: Member): Problems =>
  [refusedByLaterRunbooks, unmanagedUnit, otherBinaries, kubernetesEtcd, otherVersion].map(check =>
    check(member),
  )

const refusedByLaterRunbooks = async (member: Member) => {
  const problems = await allProblems([otherEtcdProcess(member), uncoveredSourceAddress(member)])
  return problems.map(({ message, brief = message, details }) => refused(brief, details))
}

/** An active unit is reported with its data. A package's unit is expected. */
const unmanagedUnit = ({ service, isActive, hasManagedUnit, cluster }: Member) => {
  if (service.LoadState !== 'loaded' || isActive || cluster.install.from === 'package') return
  if (service.FragmentPath === unitFile && hasManagedUnit) return
  return warning(`there is an unmanaged ${UNIT}`, {
    because: `${service.FragmentPath} does not run, and the managed unit will replace it`,
    next: 'add --adopt to allow that. If both have the same path, the old file is kept as .before',
  })
}

/** The login profile puts install.bin at the end of PATH. */
const otherBinaries = async (member: Member) => {
  const { bin, from } = member.cluster.install
  const standard = ['/usr/local/bin', ...(from === 'package' ? [] : ['/usr/bin'])]
  const earlier = standard.includes(bin) ? standard.slice(0, standard.indexOf(bin)) : standard
  const paths = earlier.flatMap(directory =>
    ['etcd', 'etcdctl', 'etcdutl'].map(name => `${directory}/${name}`),
  )
  const files = await Promise.all(paths.map(member.file))
  const found = paths.filter((_, at) => files[at] && !files[at].target?.startsWith(`${bin}/`))
  if (!found.length) return
  return (member.hasData ? notice : warning)(`PATH has other etcd binaries: ${found.join(', ')}`, {
    because: `a shell finds them before the managed binaries in ${bin}`,
    next: `use the full path, such as ${bin}/etcdctl. Never remove the package etcd-server: that stops etcd`,
  })
}

const kubernetesEtcd = (member: Member) =>
  Object.entries(KUBERNETES_ETCD_PATHS).map(async ([path, message]) => {
    if (!(await member.file(path))) return
    return refused(message, {
      because: `${path} exists`,
      next: 'use another machine for this member, or back up that etcd (etcdctl snapshot save) and remove it',
    })
  })

/** Only a warning, so that all.ts can still start stopped members, and 11-members can replace a machine. */
const otherVersion = (member: Member) => {
  const refusal = wouldChangeVersion(member.cluster, [member])
  if (!refusal) return
  return warning(`it runs etcd ${member.status!.version}, not ${member.cluster.etcd.version}`, {
    because: 'only 10-upgrade makes this change, so 04-cluster will refuse to update running members',
    next: refusal.details.next,
  })
}
