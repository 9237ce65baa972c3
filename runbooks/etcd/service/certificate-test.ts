import { runbookCommand } from '../../../lib/errors/problem.ts'
import { except, type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { hasUnverifiedChange, type Service } from '../../../lib/steps/rolling-restart.ts'
import { sh } from '../../../lib/steps/script.ts'
import { inspect, inspectMembers, serving } from '../cluster/state.ts'
import { peerScheme } from '../config/etcd-yaml.ts'
import { bracket } from '../inventory/formats.ts'
import { balancerSsl, pair } from '../inventory/paths.ts'
import { hasHaproxy, runsHaproxy } from '../network/haproxy.ts'
import { advertisedEndpoints } from '../pki/advertised.ts'
import { hasNewerCas } from '../pki/trusted-cas.ts'
import { leaderLast } from './restart.ts'

// etcd can reject a certificate that Node accepts. So each host tests its new certificates before the next host gets any.

/** The members that serve with TLS. A member that has not loaded its CAs could reject a good certificate. */
const testableMembers = async ({ cluster }: Host) =>
  hostsWhere(
    serving(await inspect(cluster)).filter(({ tlsPhase = 'plain' }) => tlsPhase !== 'plain'),
    async member => !member.unmanaged && !(await hasNewerCas(member)),
  )

const endpoints = async (host: Host, use: 'client' | 'peer') =>
  (await advertisedEndpoints(host, [use])).map(({ address, port }) => `${bracket(address)}:${port}`)

const common = {
  verb: 'Install and test the certificates of',
  isRunning: async (host: Host) => (await testableMembers(host)).length > 0,
  withoutRestart: {
    onFailure: [
      'correct the certificate or its CA, then run the same command again. For other causes, such as a wrong clock or a slow DNS lookup:',
      runbookCommand('status'),
    ],
  },
}

/** Members that cannot test come last, so a bad certificate does not reach them. */
export const testOnMember: Service = {
  ...common,
  unit: 'certificates',
  files: [pair('server'), pair('peer'), pair('client')].map(({ directory }) => directory),
  order: async hosts => {
    const untestable = except(hosts, await testableMembers(hosts[0]!))
    const testable = leaderLast(await inspectMembers(except(hosts, untestable)))
    const resumed = await hostsWhere(testable, host => hasUnverifiedChange(host, testOnMember.unit))
    return [...resumed, ...except(testable, resumed), ...untestable]
  },
  restart: async host => {
    const member = (await testableMembers(host)).find(({ name }) => name === host.name)
    if (!member) return sh``
    const peer = peerScheme(member.tlsPhase!) === 'https' ? await endpoints(host, 'peer') : []
    return sh`test_member_certificates certificates ${peer.map(endpoint => `https://${endpoint}`)}`
  },
}

/** The running HAProxy loads the tested certificate later, with a reload. */
export const testOnLoadBalancer: Service = {
  ...common,
  unit: 'check-certificate',
  files: [balancerSsl.pairDirectory],
  order: async hosts => hosts,
  restart: async host => {
    const members = (await onAll(await testableMembers(host), member => endpoints(member, 'client'))).flatMap(
      ([first]) => first ?? [],
    )
    const canTest = members.length && (await hasHaproxy(host)) && (await runsHaproxy(host))
    return canTest ? sh`test_check_certificate check-certificate ${members}` : sh``
  },
}
