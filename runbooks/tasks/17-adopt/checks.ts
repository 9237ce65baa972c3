import {
  type Details,
  type Problem,
  type Problems,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { onHost, showLog } from '../../../lib/ssh/arguments.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import { type ResourcesOf, showDrift } from '../../../lib/steps/ensure.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { unknownAuth } from '../../etcd/clients/users.ts'
import { unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { type ClusterState, inspect, type Member } from '../../etcd/cluster/state.ts'
import { clientPairPaths, listenUrl, type UnmanagedProcess } from '../../etcd/cluster/unmanaged-process.ts'
import { v2ApiInUse } from '../../etcd/cluster/v2-api.ts'
import { isMixed } from '../../etcd/cluster/versions.ts'
import { hasTls } from '../../etcd/config/etcd-yaml.ts'
import { unitLines } from '../../etcd/config/formats.ts'
import { reportDiagnosis } from '../../etcd/health/members.ts'
import { ETCD_USER } from '../../etcd/inventory/paths.ts'
import { checkVersion } from '../../etcd/inventory/releases.ts'
import { day, inspectCertificate } from '../../etcd/pki/certificate.ts'
import { lostNames } from '../../etcd/pki/losses.ts'
import { leaderLast } from '../../etcd/service/restart.ts'
import { harmOfStop } from '../../etcd/service/stop-harm.ts'
import { historyLostInAdoption } from './compaction.ts'
import { newNetwork } from './network.ts'
import { nothingToAdopt } from './outside-unit.ts'
import { isOn } from './settings.ts'

/** The member is managed, and no interrupted adoption has left its marker file. */
export const isAdopted = (member: Member): boolean =>
  member.hasManagedUnit && member.hasData && member.operationMarker === undefined

/** `tls` needs TLS with a CA for both clients and peers. */
export const tlsUsage = ({ settings }: UnmanagedProcess): 'plain' | 'partial' | 'tls' => {
  const clients = settings['listen-client-urls']?.includes('https:')
  const peers = settings['listen-peer-urls']?.includes('https:')
  if (!clients && !peers) return 'plain'
  return clients && peers && hasTls(settings, '') && hasTls(settings, 'peer-') ? 'tls' : 'partial'
}

/** The lines of the file that defines etcd.service, without its drop-ins. */
export const oldUnitLines = async ({ service: { FragmentPath }, text }: Member) =>
  unitLines((isPath(FragmentPath) && (await text(FragmentPath))) || '')

/** Whether the old etcd can still use its data once that belongs to the etcd user. False if it no longer runs. */
export const keepsAccess = ({ unmanaged }: Member): boolean =>
  ['root', ETCD_USER].includes(unmanaged?.user ?? '')

/** A rollback returns the data to the user that the old unit names. */
const userWouldLoseAccess = async (member: Member, { user }: UnmanagedProcess) => {
  const lines = await oldUnitLines(member)
  if (lines.includes(`User=${user}`) && !lines.some(line => line.startsWith('DynamicUser='))) return
  return refused(`${member.name} runs etcd as ${user}`, {
    because: 'the unit file does not name that account, so a rollback could not return the data to it',
    next: `run it as ${ETCD_USER} or root`,
  })
}

/** Every reason why a member cannot be adopted. */
export const notAdoptable = (member: Member): Problems => {
  const { name, status, unmanaged } = member
  if (!unmanaged) return member.operationMarker === undefined && !isAdopted(member) && nothingToAdopt(member)
  const { settings, source } = unmanaged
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
    !keepsAccess(member) && userWouldLoseAccess(member, unmanaged),
    isOn(settings['force-new-cluster']) &&
      refused(`${name} runs with force-new-cluster`, {
        because: 'a restart with that setting removes all other members',
        next: `remove it from the settings (${source}), then restart the member`,
      }),
  ]
}

/** etcd reads its certificate files for each new connection. After a restart, it cannot connect to peers with invalid files. */
const REPLACE_FILES = 'Replace the files on all members. Do not restart a member: it may not rejoin'
const RENEW = `check the clocks. If they are right, renew the certificates with the same CA. ${REPLACE_FILES}`

/** With TLS 1.3, etcd rejects a certificate after the handshake. etcdctl then often reports only a timeout. */
const tlsFault = async (member: Member, errors: string): Promise<Details | undefined> => {
  const [path] = clientPairPaths(member.unmanaged!)
  const certificate = path ? inspectCertificate((await member.text(path)) ?? '') : undefined
  if (String(certificate?.purposes) === 'serverAuth')
    return {
      because: `${path} lacks clientAuth in its extended key usage`,
      next: `reissue the server and peer certificates with the usages serverAuth and clientAuth. ${REPLACE_FILES}`,
    }
  if (certificate && certificate.notAfter < new Date())
    return { because: `${path} expired on ${day(certificate.notAfter)}`, next: RENEW }

  const because = /(tls|x509): [^"\\\n]+/.exec(errors)?.[0]
  if (!because) return
  if (because.includes('expired')) return { because, next: RENEW }
  return {
    because,
    next: /valid for|IP SANs/.test(because)
      ? 'name the member as its certificate does, in --from and in the inventory. Or reissue the certificate with that address'
      : ['etcd logs why it rejects a connection:', showLog(member, 'etcd')],
  }
}

/** `endpoint status` prints an error of TLS. It needs no login in older versions, but only root may list the roles. */
const cannotAsk = async (member: Member): Promise<Problem | undefined> => {
  const { name, etcdctl, output, status } = member
  const errors = status
    ? await output(sh`${etcdctl} role list 2>&1 >/dev/null || :`)
    : await output(sh`${etcdctl} endpoint status 2>&1 >/dev/null || :`)
  if (errors.includes('no etcdctl'))
    return refused(`${name} has no etcdctl`, {
      because: 'it is neither on PATH, nor next to the running etcd in a directory of root',
      next: [
        'if it is in another directory, link it into /usr/local/bin. Otherwise install it. On Debian:',
        onHost(member, 'apt-get install -y etcd-client'),
      ],
    })
  if (/etcdserver: (user name|permission denied)/.test(errors)) {
    const path = await output('find_etcdctl && printf %s "$etcdctl"')
    const disable = [isPath(path) ? path : 'etcdctl', ...etcdctl.slice(1), '--user=root', 'auth', 'disable']
    return refused(`${name} has authentication on, and the runbooks cannot log in`, {
      because: 'they use the certificate of the member, never a password',
      next: [
        'First read “Authentication” in docs/coming-from.md, or Patroni may not start again. This command gives every client full access, and keeps the users:',
        onHost(member, commandLine(disable), { tty: true }),
      ],
    })
  }
  if (status) return errors.includes('Error: ') ? unknownAuth(errors) : undefined
  if (member.wrongAnswer)
    return refused(`Cannot read the state of ${name}`, {
      because: member.wrongAnswer,
      next: 'install a release of etcd with the tool that set it up',
    })
  const fault = await tlsFault(member, errors)
  if (fault) return refused(`Cannot connect to ${name} with its own certificate`, fault)
  return refused(`${name} is not serving`, {
    because: linesOf(errors).at(-1) ?? 'it reports no leader',
    next: 'repair it first: all members must be healthy',
  })
}

const V2_FLAGS: Record<string, string> = { cacert: 'ca-file', cert: 'cert-file', key: 'key-file' }

const usesV2 = async ({ name, etcdctl, output }: Member, { settings, source }: UnmanagedProcess) => {
  if (!isOn(settings['enable-v2'])) return
  const flags = etcdctl.slice(1).map(flag => flag.replace(/\w+/, word => V2_FLAGS[word] ?? word))
  return v2ApiInUse(name, await output(sh`v2_keys ${flags}`), `the settings (${source})`)
}

/** The differences that would cut off clients, or start etcd without its write-ahead log. */
const mismatches = (member: Member): string[] => {
  const { name, cluster, unmanaged } = member
  if (!unmanaged) return []
  const { port } = listenUrl(member, unmanaged)
  return [
    tlsUsage(unmanaged) !== (cluster.pki.from ? 'tls' : 'plain') &&
      `${name} uses ${cluster.pki.from ? 'plain http' : 'TLS'}, which does not match pki.from`,
    port !== String(cluster.etcd.clientPort) &&
      `${name} serves clients on port ${port}, which does not match etcd.clientPort`,
    !unmanaged.wal !== !cluster.etcd.walBase &&
      `${name} has its write-ahead log in ${unmanaged.wal ?? unmanaged.data}, which does not match etcd.walBase`,
  ].flatMap(message => message || [])
}

/** The members are not the one cluster that the inventory describes. */
export const differsFromInventory = (state: ClusterState): Problems => {
  const differences = [
    ...state.members.flatMap(mismatches),
    ...unlistedMembers(state).map(
      ({ name }) => `The cluster has a member ${name} that the inventory does not list`,
    ),
  ]
  const readAgain = runbookCommand(
    '17-adopt',
    '--from',
    state.members[0]!.address,
    '--hosts',
    'adopted/hosts.yaml',
  )
  return [
    differences.length > 0 &&
      refused(differences.join('\n'), { next: ['write a new inventory:', readAgain] }),
    state.members.map(newNetwork),
    isMixed(state) &&
      refused('The members run several minor versions', { next: 'finish that upgrade first' }),
  ]
}

/** The question comes before 01-install, which can replace programs that the old unit starts. */
export async function confirmAdoption(run: Run, resourcesOf: ResourcesOf) {
  const { cluster, agree } = run
  const state = await inspect(cluster)
  const remaining = leaderLast(
    state.members.filter(member => !isAdopted(member) || member.hasUnverifiedChange),
  )
  if (!remaining.length) return
  await reportDiagnosis(run)
  await run.checkRealRun('Check that clients tolerate a restart', harmOfStop(run, remaining))
  await showDrift(run, remaining, resourcesOf)
  const [history] = remaining.flatMap(historyLostInAdoption).flatMap(({ items }) => items)
  const compaction = history ? ` Compaction then discards ${history}.` : ''
  await agree(`Each member restarts once.${compaction} Adopt ${names(remaining)}, one at a time?`)
}

/** The files in pki.from may no longer be the copies that --from made. */
export async function namesLostInAdoption(member: Member) {
  const path = member.unmanaged?.settings['cert-file']
  return isPath(path) ? [lostNames(member, await member.text(path))] : []
}
