import { warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { command } from '../../../lib/util/quote.ts'
import { listed } from '../../../lib/util/text.ts'
import { asRetired, retire } from '../../etcd/pki/local-record.ts'
import { revokeSerials } from '../../etcd/pki/revocation.ts'
import {
  readSerialRecord,
  recordCertificateSerials,
  unusedCertificates,
} from '../../etcd/pki/serial-record.ts'
import { etcdService } from '../../etcd/service/restart.ts'

/** The --yes of an upgrade or a rotation does not agree to a revocation. */
const mayRevoke = ({ name, isIncluded }: Run) => !isIncluded || name === 'all'

/** The certificates of load balancers that were removed from the inventory, or whose machine was replaced. */
export async function formerLoadBalancers(run: Run) {
  const { cluster } = run
  const mayReturn = cluster.loadBalancers.filter(host => host.unreachable).map(({ name }) => name)
  return mayRevoke(run) ? unusedCertificates(cluster, 'load-balancer', mayReturn) : []
}

/** The inventory no longer has the address of the machine, so no runbook can log in there. */
const stillRunning = (owners: string) =>
  warning(`This run does not stop HAProxy on the old ${owners}`, {
    next: [
      'if the machine still exists and is no longer a load balancer, run there as root:',
      command('systemctl disable --now haproxy'),
      'With a virtual IP, also run:',
      command('systemctl disable --now keepalived'),
    ],
  })

/** Without authentication, the certificate for health checks has full access. */
export async function revokeRemovedLoadBalancers(run: Run) {
  const { cluster, members, agree, changeLocally, rolling, report } = run
  if (!mayRevoke(run)) return
  const [former, all] = await Promise.all([formerLoadBalancers(run), readSerialRecord(cluster)])
  const covered = [...former, ...cluster.loadBalancers].map(({ name }) => name)
  const kept = all.filter(
    one => one.kind === 'load-balancer' && !one.isRetired && !covered.includes(one.name),
  )
  await report(
    kept.map(({ name }) =>
      warning(`The certificate of the old ${name} stays valid: it is shared, or its serial number is short`, {
        next: 'follow “Machines that leave” in docs/certificates.md',
      }),
    ),
  )
  if (!former.length || !members.length) return

  const due = former.filter(({ isRetired }) => !isRetired)
  const owners = listed([...new Set(due.map(({ name }) => name))])
  if (due.length) {
    await agree(
      `The old ${owners} can no longer serve clients, and all clients reconnect once. Revoke the certificates?`,
    )
    await changeLocally(`Mark the certificates of ${owners} as revoked`, () => retire(cluster, due))
    await report(stillRunning(owners))
  }
  const revoked = () => revokeSerials(former.map(({ serial }) => serial))
  await rolling('Revoke the certificates of former load balancers', members, revoked, etcdService(run))
  await recordCertificateSerials(run, { planned: due.map(asRetired) })
}
