import { isIP } from 'node:net'
import { dirname } from 'node:path'
import { type Problem, type Problems, refused, warning, zx } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { hostIn, unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { KUBERNETES_ETCD_PATHS, otherProcesses } from '../../etcd/cluster/other-etcd.ts'
import type { ClusterState, Member } from '../../etcd/cluster/state.ts'
import { listenUrl, type UnmanagedProcess } from '../../etcd/cluster/unmanaged-process.ts'
import { v2ApiInUse } from '../../etcd/cluster/v2-api.ts'
import { isMixed } from '../../etcd/cluster/versions.ts'
import { hasTls } from '../../etcd/config/etcd-yaml.ts'
import { ETCD_USER, UNIT } from '../../etcd/inventory/paths.ts'
import { checkVersion } from '../../etcd/inventory/releases.ts'

/** The member is managed, and no interrupted adoption has left its marker file. */
export const isAdopted = (member: Member): boolean =>
  member.hasManagedUnit && member.hasData && member.restoreMarker === undefined

/** `tls` needs TLS with a CA for both clients and peers. */
export const tlsUsage = ({ settings }: UnmanagedProcess): 'plain' | 'partial' | 'tls' => {
  const clients = settings['listen-client-urls']?.includes('https:')
  const peers = settings['listen-peer-urls']?.includes('https:')
  if (!clients && !peers) return 'plain'
  return clients && peers && hasTls(settings, '') && hasTls(settings, 'peer-') ? 'tls' : 'partial'
}

/** Explains why etcd.service has no unmanaged process. */
export const nothingToAdopt = async (member: Member): Promise<Problem> => {
  const { name } = member
  if (member.hasManagedUnit)
    return refused(`${name} is already managed by these runbooks`, {
      next: 'use the inventory that it was set up with',
    })
  const [other] = await otherProcesses(member)
  let owner = other && `etcd runs as ${other.what}`
  for (const [path, distribution] of Object.entries(KUBERNETES_ETCD_PATHS))
    if (await member.file(path)) owner = distribution
  const message = `${UNIT} runs no etcd on ${name}`
  if (!owner)
    return refused(message, {
      because: 'the settings can only be read from a running process',
      next: ['if it is only stopped, start it:', onHost(member, `systemctl start ${UNIT}`)],
    })
  return refused(message, {
    because: `${owner}; the tool that manages it would keep restarting and upgrading it`,
    next: 'keep using that tool; or set up a cluster on other machines, restore a snapshot there (docs/restore.md), and move the clients',
  })
}

/** Every reason why a member cannot be adopted. */
export const notAdoptable = (member: Member): Problems => {
  const { name, status, unmanaged } = member
  if (!unmanaged) return member.restoreMarker === undefined && !isAdopted(member) && nothingToAdopt(member)
  const { settings, user, source } = unmanaged
  const unsupported = status && checkVersion(status.version).refuse
  return [
    cannotAsk(member),
    status && usesV2(member, unmanaged),
    status?.isLearner && refused(`${name} is a learner`, { next: 'promote it or remove it' }),
    unsupported !== undefined &&
      refused(`${name} runs etcd ${status?.version}`, {
        because: unsupported,
        next: 'change its version with the tool that set it up',
      }),
    tlsUsage(unmanaged) === 'partial' &&
      refused(`${name} uses TLS only partly`, {
        because: 'clients and peers must both use TLS with a CA, or both use plain http',
        next: `change its settings (${source}), one member at a time`,
      }),
    !['root', ETCD_USER].includes(user) &&
      refused(`${name} runs etcd as ${user}`, {
        because: `after a rollback, ${user} could not read the data`,
        next: `run it as ${ETCD_USER} or root`,
      }),
    isOn(settings['force-new-cluster']) &&
      refused(`${name} runs with force-new-cluster`, {
        because: 'a restart with that setting removes all other members',
        next: `remove it from the settings (${source}), then restart the member`,
      }),
  ]
}

/** With authentication on, only root may list the roles. `endpoint status` needs no login in older versions. */
const cannotAsk = async (member: Member): Promise<Problem | undefined> => {
  const { name, etcdctl, output, status } = member
  const errors = (await output(sh`${etcdctl} role list 2>&1 >/dev/null || :`)) ?? ''
  if (errors.includes('no etcdctl'))
    return refused(`${name} has no etcdctl`, {
      next: ['install it. On Debian:', onHost(member, 'apt-get install -y etcd-client')],
    })
  if (/etcdserver: (user name|permission denied)/.test(errors)) {
    const disable = ['etcdctl', ...etcdctl.slice(1), '--user=root', 'auth', 'disable']
    return refused(`${name} has authentication on, and the runbooks cannot log in`, {
      because: 'they use the certificate of the member, never a password',
      next: [
        'Read “Authentication” in docs/coming-from.md. This command gives every client full access, and keeps the users:',
        onHost(member, commandLine(disable), { tty: true }),
      ],
    })
  }
  if (status) return
  const [tlsError] = /(tls|x509): [^"\\\n]+/.exec(errors) ?? []
  if (tlsError)
    return refused(`Cannot connect to ${name} with its own certificate`, {
      because: tlsError,
      next: 'give it a certificate that is valid for its address and for client authentication',
    })
  return refused(`${name} is not serving`, {
    because: linesOf(errors).at(-1) ?? 'it has no leader',
    next: 'repair it first: all members must be healthy',
  })
}

/** As Go's strconv.ParseBool reads it. */
const isOn = (value = '') => /^(1|t|true)$/i.test(value)

const V2_FLAGS: Record<string, string> = { cacert: 'ca-file', cert: 'cert-file', key: 'key-file' }

const usesV2 = async ({ name, etcdctl, output }: Member, { settings, source }: UnmanagedProcess) => {
  if (!isOn(settings['enable-v2'])) return
  const flags = etcdctl.slice(1).map(flag => flag.replace(/\w+/, word => V2_FLAGS[word] ?? word))
  return v2ApiInUse(name, await output(sh`v2_keys ${flags}`), `the settings (${source})`)
}

/** A difference that would cut off clients, or start etcd without its write-ahead log. */
const mismatch = (member: Member): string | undefined => {
  const { name, cluster, unmanaged } = member
  if (!unmanaged) return
  const { port } = listenUrl(member, unmanaged)
  if (tlsUsage(unmanaged) !== (cluster.pki.from ? 'tls' : 'plain'))
    return `${name} uses ${cluster.pki.from ? 'plain http' : 'TLS'}, which does not match pki.from`
  if (port !== String(cluster.etcd.clientPort))
    return `${name} serves clients on port ${port}, which does not match etcd.clientPort`
  if (!unmanaged.wal !== !cluster.etcd.walBase)
    return `${name} has its write-ahead log in ${unmanaged.wal ?? unmanaged.data}, which does not match etcd.walBase`
}

/** The members are not the one cluster that the inventory describes. */
export const differsFromInventory = (state: ClusterState): Problems => {
  const [unlisted] = unlistedMembers(state)
  const difference =
    state.members.map(mismatch).find(Boolean) ??
    (unlisted && `The cluster has a member ${unlisted.name} that the inventory does not list`)
  if (difference)
    return refused(difference, {
      next: [
        'write a new inventory:',
        zx('17-adopt', '--from', state.members[0]!.address, '--hosts', 'adopted/hosts.yaml'),
      ],
    })
  return (
    isMixed(state) && refused('The members run several minor versions', { next: 'finish that upgrade first' })
  )
}

const warningsFor = async (member: Member): Promise<string[]> => {
  const { address, unmanaged } = member
  if (!unmanaged) return []
  const {
    'listen-client-urls': urls,
    'listen-metrics-urls': metrics = '',
    'trusted-ca-file': ca,
  } = unmanaged.settings
  const { jobs, caKey, processes } = await gather({
    jobs: member.output(
      'grep -rlsE "etcdctl|etcdutl" /etc/crontab /etc/cron.* /var/spool/cron /etc/systemd/system',
    ),
    caKey: ca && member.output(sh`ls ${dirname(ca)}/*ca*key*`),
    processes: otherProcesses(member),
  })
  const kept = [address, '127.0.0.1', 'localhost', '::1']
  // A member whose address is a name keeps listening on all interfaces.
  const dropped =
    isIP(address) &&
    urls
      ?.split(',')
      .filter(url => !kept.includes(hostIn(url)))
      .join(', ')
  return [
    isOn(unmanaged.settings['enable-v2']) && 'the v2 API will be turned off',
    dropped && `etcd will listen on its inventory address instead of ${dropped}`,
    tlsUsage(unmanaged) === 'tls' &&
      urls?.includes('http:') &&
      'clients can use plain http now, but will need TLS',
    /:\/\/(?!127\.|localhost)/.test(metrics) && `metrics will move from ${metrics} to loopback`,
    caKey && `the CA key is on the host (${caKey}). Move it to a safe place.`,
    jobs &&
      `etcdctl is called in ${linesOf(jobs).join(', ')}. 08-backup and 14-maintenance can replace such jobs.`,
    ...processes.map(({ what }) => `another etcd (${what}) stays unmanaged`),
  ].flatMap(message => message || [])
}

/** Warns of what the adoption changes for clients, and of risks on the hosts. Members share equal warnings. */
export const adoptionWarnings = async (members: Member[]): Promise<Problem[]> => {
  const messages = await onAll(members, warningsFor)
  return [...new Set(messages.flat())].map(message =>
    warning(`${names(members.filter((_, at) => messages[at]!.includes(message)))}: ${message}`),
  )
}
