import { lostData, nothingToJoin } from '../etcd/lost-data.ts'
import { answerFrom, entryOf, isForming, listed } from '../etcd/member.ts'
import { optionsOf } from '../etcd/member-files.ts'
import { unfinishedRestore } from '../etcd/ownership.ts'
import { twoWays, versionInstead } from '../etcd/versions.ts'
import { isStalled } from '../etcd/writes.ts'
import { isUnproven, type Rule } from '../hosts/actions.ts'
import { MANAGED } from '../hosts/files.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { byHand } from '../hosts/ssh.ts'
import * as paths from '../inventory/paths.ts'
import { hasReadCas } from '../pki/trusted-cas.ts'
import { refused, warning } from '../show/problem.ts'
import { listed as inWords } from '../show/text.ts'
import { certificatesOn } from './certificates.ts'

// What members say of themselves and of each other, and what is not as it should be with them.

/** Whether it is known that etcdctl gets no answer there; before anybody has asked, nothing is. */
const isSilent = (host: Host): boolean =>
  host.unit(paths.UNIT).ActiveState !== undefined && !answerFrom(host).scheme

/** One that etcdctl can't ask may have a page that says it: on loopback for anybody, else where clients ask. */
const pageOf = (host: Host): string | undefined => {
  const { clientPort, metricsPort } = host.cluster.etcd
  return host.output(`read_page 1 127.0.0.1 ${metricsPort} /health cat
read_page 1 ${host.address} ${clientPort} /health cat
:`)
}

/** Whether a read through quorum by its client port works; of one that can't be asked so, what its page says. */
export const isHealthy = (host: Host): boolean | undefined => {
  if (!isSilent(host)) return answerFrom(host).healthy
  const [, said] = /"health": ?"?(true|false)/.exec(pageOf(host) ?? '') ?? []
  return said === undefined ? undefined : said === 'true'
}

/** The last thing that etcd, whose log is JSON, or systemd for it, complained of before it ended. */
export const complaintOf = (host: Host): string | undefined => {
  if (!isSilent(host)) return undefined
  const lines = host.output(`journalctl -u ${paths.UNIT} -n 200 -o cat --no-pager |
  grep -E '"level":"(error|panic|fatal)"|"failed to verify flags"|^(panic|fatal error|flag provided but not defined): |^${paths.UNIT}: (.* failed|Failed to (locate|execute) .*): ' |
  tail -n 2`)
  const [before = '', last = before] = (lines ?? '').split('\n')
  // Go repeats of a panic only what it is called.
  const line = last.startsWith('panic: ') && before.includes(`"${last.slice(7)}"`) ? before : last
  const text = (key: string) => {
    const quoted = new RegExp(`"${key}":("(?:[^"\\\\]|\\\\.)*")`).exec(line)?.[1]
    return quoted && (JSON.parse(quoted) as string)
  }
  return [text('msg'), text('error')].filter(Boolean).join(': ') || line || undefined
}

/**
 * `no leader`: etcd answers, but takes no part in a quorum; `unknown`: it runs, and does not let us ask more than its
 * health; `down`: its host answers, etcd does not.
 */
export const roleOf = (host: Host) => {
  const { status, said = '' } = answerFrom(host)
  if (host.lost) return 'unreachable'
  // A TLS alert, a bad certificate, a connection that is cut after the handshake: somebody is there.
  const isThere = isHealthy(host) !== undefined || /tls: |x509: |client preface/.test(said)
  if (!status) return isThere ? 'unknown' : 'down'
  if (status.isLearner) return 'learner'
  if (status.leaderId === '0') return 'no leader'
  return status.leaderId === status.memberId ? 'leader' : 'follower'
}

/** The id of a member, also of one that only the others know. */
export const idOf = (host: Host): string | undefined => answerFrom(host).status?.memberId ?? entryOf(host)?.id

/** What shows the last lines of a service's log. */
export const logOf = (host: Host, unit = 'etcd'): string =>
  byHand(host, `journalctl -u ${unit} -n 20 --no-pager`)

/** A runbook that ended half-way, after which nothing else may go on. */
export const interrupted: Rule = host => {
  const again = unfinishedRestore(host)
  if (!again) return
  return refused(
    `${again.replace(/\.ts.*/, '')} has not come to its end on ${host.name}; until then nothing else may change or start it`,
    { kind: 'interrupted', next: `zx runbooks/${again}` },
  )
}

/** The next commands when lost disks have cost the cluster its quorum. */
const recoveryOf = ({ cluster }: Host): string | undefined =>
  cluster.members.some(unfinishedRestore) ? undefined : nothingToJoin(cluster)?.details.next

export const down: Rule = host => {
  if (roleOf(host) !== 'down') return
  const told = (why: string, next = recoveryOf(host) ?? logOf(host)) =>
    refused(`${host.name} does not answer${why}`, { kind: 'member-down', next })
  const loss = !host.cluster.members.some(unfinishedRestore) && lostData(host.cluster, [host])
  if (loss) return refused(loss.message, { kind: 'member-down', next: loss.details.next })
  const { ActiveState = 'inactive', Result = '', NRestarts } = host.unit(paths.UNIT)
  const complaint = complaintOf(host)
  const hasFailed = ActiveState === 'failed'
  // Given up by systemd, or about to be started again.
  const isCrashing =
    hasFailed || (ActiveState === 'activating' && (Number(NRestarts) > 0 || Result !== 'success'))
  if (complaint && isCrashing)
    return told(`; its etcd ${hasFailed ? 'ended' : 'ends again and again'}: ${complaint}`)
  if (hasFailed) return told(`: etcd.service is failed (${Result})`)
  if (ActiveState === 'activating') return told(': etcd.service is starting and has not joined yet')
  if (ActiveState === 'inactive')
    return told(': etcd.service is not running', recoveryOf(host) ?? 'zx runbooks/04-cluster.ts')
  const said = ActiveState === 'active' && answerFrom(host).said?.split('\n').at(-1)
  return told(`: ${said || `etcd.service is ${ActiveState}, its client port is silent`}`)
}

/** etcd runs, but can't be asked: who refuses whom, and why. */
export const unasked: Rule = host => {
  if (roleOf(host) !== 'unknown') return
  const { said = 'there is no etcdctl on its host' } = answerFrom(host)
  const told = (message: string, next = recoveryOf(host) ?? 'zx runbooks/05-pki.ts') =>
    refused(`${host.name} runs, but ${message}`, { kind: 'member-unasked', next })
  if (!host.text(paths.unitFile)?.includes(MANAGED))
    return told(
      'these runbooks did not set it up, and can’t ask it',
      'zx runbooks/00-preflight.ts --dry-run shows what is there',
    )
  // An alert comes from the other side (RFC 8446, section 6); etcdctl may find the connection cut before it has read why.
  const alert =
    /remote error: tls: ([^"\\\n]+)/.exec(said)?.[1] ??
    (said.includes('client preface') ? 'it cuts the connection' : undefined)
  if (alert && hasReadCas(host))
    return told(
      `refuses the certificate that status shows it (${alert}): it was started before ${paths.clientCaFile} was replaced`,
      'zx runbooks/05-pki.ts restarts it, while the others serve',
    )
  if (alert) return told(`refuses the certificate that status shows it: ${alert}`)
  const [, fault] = /(?:x509|tls): (?!failed to verify)([^"\\\n]+)/.exec(said) ?? []
  if (fault) return told(`status refuses its certificate: ${fault}`)
  if (!certificatesOn(host).admin) return told('there is no client certificate on its host to ask it with')
  return told(`can’t be asked: ${said.split('\n').at(-1)}`)
}

/** It answers without taking part, or can't read through quorum. */
export const powerless: Rule = host => {
  const { status, scheme } = answerFrom(host)
  const role = roleOf(host)
  if (role === 'no leader')
    return refused(
      `${host.name} runs but knows no leader: it neither takes writes nor serves reads through quorum`,
      { kind: 'no-leader', next: recoveryOf(host) ?? logOf(host) },
    )
  if (role === 'learner')
    return warning(`${host.name} is a learner: it receives everything, but has no vote`, {
      kind: 'learner',
      next: `when it has caught up: etcdctls member promote ${status!.memberId}, on a member`,
    })
  if (status && isStalled(host))
    return refused(
      `${host.name} answers, but cannot commit writes. Check its disk and its connection to the leader`,
      {
        kind: 'stalled',
        next: logOf(host),
      },
    )
  // An alarm has a sentence of its own, and it makes every member unhealthy.
  if (scheme && isHealthy(host) === false && !status?.errors.length)
    return refused(`${host.name} answers, but a read through quorum by its client port fails`, {
      kind: 'unhealthy',
      next: logOf(host),
    })
}

/** The members that answer, by the cluster they belong to. */
const clustersOf = ({ members }: LiveCluster): string[] => [
  ...new Set(members.flatMap(host => answerFrom(host).status?.clusterId ?? [])),
]

/** That all members belong to one cluster, and that the inventory lists whomever it has. */
export const membership: Rule<LiveCluster> = cluster => {
  const different = clustersOf(cluster).length
  if (different > 1) {
    const each = cluster.members.flatMap(host => {
      const { status } = answerFrom(host)
      return status ? `${host.name} to ${status.clusterId}` : []
    })
    return refused(`The members belong to ${different} different clusters: ${each.join(', ')}`, {
      kind: 'split-clusters',
      next: 'find out which one clients use, and give the others new data: nothing here decides that',
    })
  }
  return (listed(cluster)[0]?.members ?? []).flatMap(({ name, peerUrls }) => {
    const place = peerUrls.join(', ')
    if (!name)
      return warning(`A member was added at ${place} and has never started`, {
        kind: 'unstarted-member',
        next: 'zx runbooks/11-members.ts goes on with it, or takes it back if the inventory does not list it',
      })
    if (cluster.members.some(host => host.name === name)) return []
    return refused(`The cluster has a member ${name} (${place}) that the inventory does not list`, {
      kind: 'unknown-member',
      next: 'add it to the inventory; or let it leave: zx runbooks/11-members.ts',
    })
  })
}

/** The cluster does not know a member of the inventory. */
export const missing: Rule = host => {
  const all = listed(host.cluster)[0]?.members
  // One that was just added has no name until it starts; then nothing is missing yet.
  if (!all || clustersOf(host.cluster).length > 1 || all.some(({ name }) => !name || name === host.name))
    return
  return refused(`${host.name} is in the inventory, but is not a member of the cluster`, {
    kind: 'missing-member',
    next: 'take it out of the inventory; or let it join, empty: zx runbooks/11-members.ts',
  })
}

/** Restarts that nobody asked for. */
export const restarts: Rule = host => {
  const times = Number(host.unit(paths.UNIT).NRestarts ?? 0)
  if (!times || roleOf(host) === 'down') return
  return warning(
    `systemd had to start etcd on ${host.name} again ${times === 1 ? 'once' : `${times} times`} since somebody last did`,
    { kind: 'restarts', next: byHand(host, 'journalctl -u etcd -p warning -n 20 --no-pager') },
  )
}

/** Not all run what the inventory says. */
export const versions: Rule<LiveCluster> = cluster => {
  const wanted = cluster.etcd.version
  const running = cluster.members.flatMap(host => {
    const version = answerFrom(host).status?.version
    return version ? { version, said: `${host.name} ${version}` } : []
  })
  if (running.every(({ version }) => version === wanted)) return
  const halfWay = twoWays(cluster)
  if (halfWay)
    return warning(`An upgrade is half done: ${halfWay.what}`, { kind: 'version', next: halfWay.next })
  const instead = versionInstead(cluster)
  return warning(
    `The members run ${inWords(running.map(({ said }) => said))}; the inventory says ${wanted}`,
    {
      kind: 'version',
      next: instead
        ? `zx runbooks/10-upgrade.ts --dry-run shows the way there; or set etcd.version to ${instead}`
        : 'zx runbooks/01-install.ts --dry-run shows what would change',
    },
  )
}

/** It has a change that etcd has not read. */
export const isPending = (host: Host): boolean =>
  isUnproven(host, paths.UNIT) || hasReadCas(host) !== undefined

const isPlain = (host: Host): boolean =>
  answerFrom(host).scheme === 'http' ||
  (optionsOf(host)?.['listen-client-urls'] ?? '').split(',').some(url => url.startsWith('http:'))

/** What earlier runs left unfinished, and plain http; said once of all members that have it. */
export const leftOver: Rule<LiveCluster> = ({ members }) => {
  const told = (kind: string, is: (host: Host) => boolean, what: string, next: string) => {
    const names = members.filter(host => !host.lost && is(host)).map(({ name }) => name)
    return names.length ? warning(`${inWords(names)} ${what}`, { kind, next }) : []
  }
  return [
    told(
      'pending-restart',
      isPending,
      'got a changed configuration that etcd has not read yet',
      'zx runbooks/04-cluster.ts restarts one at a time',
    ),
    told(
      'bootstrap-mark',
      host => isForming(host) && roleOf(host) !== 'down',
      'kept the mark of a cluster that is only forming',
      'zx runbooks/04-cluster.ts takes it away once all members are ready',
    ),
    told(
      'plain-http',
      isPlain,
      'answered in plain http: whoever reaches the port reads and writes everything',
      'zx runbooks/05-pki.ts && zx runbooks/06-tls.ts',
    ),
  ].flat()
}
