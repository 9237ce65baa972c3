import {
  type Advice,
  listOption,
  type Problem,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { showLog } from '../../../lib/ssh/arguments.ts'
import { isFailedRead } from '../../../lib/ssh/read-error.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { listed } from '../../../lib/util/text.ts'
import { adminUsers, isAuthEnabled } from '../clients/users.ts'
import { lostSettingsFile } from '../cluster/lost-settings.ts'
import { copiedEntry } from '../cluster/member-list.ts'
import { readProcess } from '../cluster/process.ts'
import { inspectMembers, type Member, tlsPhaseFor } from '../cluster/state.ts'
import { isStalled } from '../cluster/writes.ts'
import { openings } from '../config/harms.ts'
import { etcdctlOn } from '../install/etcdctl-wrapper.ts'
import { clientCaFile, pair, revokedFile } from '../inventory/paths.ts'
import { hasProvidedCertificates } from '../pki/ca.ts'
import { inspectCertificate, readableCertificates } from '../pki/certificate.ts'
import { hasCertificates } from '../pki/host-certificates.ts'
import { restartIfCaChanged } from '../pki/trusted-cas.ts'
import { fileShortage } from './open-files.ts'
import { howToRenew } from './status/certificates.ts'

// Why etcdctl fails on the host of a running member. Each restart and each restore waits for that etcdctl.

/** In the order of their repair. Only the operator can replace a `provided` certificate. `deleted` means the settings. */
const CAUSES = ['binary', 'other', 'provided', 'certificate', 'deleted', 'settings'] as const
export type EtcdctlCause = (typeof CAUSES)[number]

/** `why` follows “etcd1 runs, but”. */
export type EtcdctlFault = { member: Member; cause: EtcdctlCause; why: string; next: Advice }

const certificateFault = async (member: Member, why: string): Promise<EtcdctlFault> => {
  const cas = readableCertificates((await member.text(clientCaFile)) ?? '')
  const isCaExpired = cas.length > 0 && cas.every(ca => ca.validToDate < new Date())
  const cause = hasProvidedCertificates(member.cluster, 'client') ? 'provided' : 'certificate'
  return { member, cause, why, next: howToRenew(member, isCaExpired ? 'client CA' : 'admin') }
}

const missingRole = async (member: Member): Promise<EtcdctlFault> => {
  if (member.tlsPhase === 'plain')
    return {
      member,
      cause: 'other',
      why: 'authentication is on, and without TLS the runbooks cannot log in',
      next: [
        'switch it off with the password of root. With Patroni, first read “End a lockout” in docs/clients.md. Every client then has full access:',
        etcdctlOn(member, '--user=root', 'auth', 'disable'),
      ],
    }
  const user = (await adminUsers(member)).at(-1)!
  const fault = await certificateFault(
    member,
    `its admin certificate names ${asWord(user)}, which is not an etcd user with the role root`,
  )
  if (fault.cause !== 'provided') return fault
  return {
    ...fault,
    next: [
      `put an admin certificate with the common name root into ${member.cluster.pki.from}, then install it:`,
      runbookCommand('05-pki'),
    ],
  }
}

/** Why etcdctl fails, if only a restart gives etcd the TLS settings of its files. */
const wrongProcess = async (member: Member, error: string): Promise<string | undefined> => {
  if (member.tlsPhase !== 'tls') return
  // Only with client-cert-auth does etcd take the user from a certificate.
  if (error.includes('user name is empty')) {
    const admin = inspectCertificate((await member.text(pair('client').certificate)) ?? '')
    return admin?.commonName && 'it was started without client-cert-auth, so etcdctl cannot log in'
  }
  const running = /tls: |x509: |client preface/.test(error) && (await readProcess(member))?.settings
  if (!running || member.hasUnverifiedChange) return
  const keys = openings(running, { cluster: member.cluster, member, phase: 'tls' })
    .map(({ key }) => key)
    .filter(key => /^(cert-file|trusted-ca-file|listen-client-urls)$/.test(key))
    .filter(key => running[key] !== member.settings?.[key])
  if (keys.length) return `it was started with a wrong ${listed(keys)}, so etcdctl cannot connect`
}

/** The last test of 04-cluster asks other members too, so all affected members restart in one run. */
const restartWithFiles = async (member: Member): Promise<Advice> => {
  const affected = await hostsWhere(
    member.cluster.members,
    async one => one === member || (one.isActive && wrongProcess(one, await readError(one))),
  )
  return [
    'restart it with the settings of the inventory:',
    runbookCommand('04-cluster', '--restart', listOption('--limit', affected)),
  ]
}

const missingFile = async ({ file, settings }: Member): Promise<string | undefined> => {
  if (!(await file(pair('client').certificate))) return 'admin certificate'
  if (!(await file(clientCaFile))) return 'client CA'
  if (settings?.['client-crl-file'] === revokedFile && !(await file(revokedFile)))
    return 'list of revoked certificates'
}

/** Turns the last lines of etcdctl into a cause, and into advice that removes it. */
export const explainEtcdctl = async (member: Member, error: string): Promise<EtcdctlFault> => {
  const { name, cluster } = member
  const fault = (cause: EtcdctlCause, why: string, next: Advice) => ({ member, cause, why, next })
  if (error.includes('no etcdctl'))
    return fault('binary', 'there is no etcdctl on its host', runbookCommand('01-install'))
  const wrong = await wrongProcess(member, error)
  if (wrong) return fault('settings', wrong, await restartWithFiles(member))
  if (/permission denied|user name is empty|user (name )?not found/.test(error)) return missingRole(member)
  if (error.includes('connection refused'))
    return fault('settings', `its client port ${cluster.etcd.clientPort} is closed`, [
      'check etcd.clientPort. If clients should use that port, apply the inventory:',
      runbookCommand('all'),
    ])
  const shortage = await fileShortage(member)
  if (shortage?.isAtLimit) return fault('other', shortage.why, shortage.next)

  // etcd sends a TLS alert (RFC 8446, section 6), but the connection can close before etcdctl reads it.
  const closed = error.includes('client preface') ? 'it closes the connection' : undefined
  const [, alert = closed] = /remote error: tls: ([^"\\\n]+)/.exec(error) ?? []
  if (alert && (await restartIfCaChanged(member)))
    return fault(
      'certificate',
      `rejects the admin certificate: ${alert}. It was started before ${clientCaFile} was replaced`,
      [`restart ${name} with the new CAs:`, runbookCommand('05-pki')],
    )
  if (alert) return certificateFault(member, `rejects the admin certificate: ${alert}`)

  const [, damage] = /^Error: tls: (.+)/m.exec(error) ?? []
  if (damage) return certificateFault(member, `its admin certificate is damaged: ${damage}`)
  const [, reason] = /(?:x509|tls): (?!failed to verify)([^"\\\n]+)/.exec(error) ?? []
  if (reason) return certificateFault(member, `etcdctl rejects its certificate: ${reason}`)

  const why = `cannot be queried: ${error.split('\n').at(-1)}`
  if (member.tlsPhase === 'plain') return fault('other', why, showLog(member, 'etcd'))
  const lacking = await missingFile(member)
  if (lacking)
    return fault('certificate', `its host has no ${lacking}`, ['install it again:', runbookCommand('05-pki')])
  // etcd also closes the connection of a revoked certificate without a reason.
  const unknown = await certificateFault(member, why)
  return {
    ...unknown,
    next: [showLog(member, 'etcd'), 'If that log names a certificate:', runbookCommand('05-pki')],
  }
}

const lostSettings = async (member: Member, file: string): Promise<EtcdctlFault> => {
  const isSchemeKnown = member.cluster.members.some(({ tlsPhase }) => tlsPhase)
  // 04-cluster refuses to start a copy of another member's data.
  const affected = await hostsWhere(member.cluster.members, one => !copiedEntry(one) && lostSettingsFile(one))
  const lacksCertificates = tlsPhaseFor(member) !== 'plain' && !(await hasCertificates(member))
  return {
    member,
    cause: 'deleted',
    why: `${file} is missing. It cannot restart`,
    next: [
      isSchemeKnown ? 'write the missing files again:' : 'if the cluster uses TLS:',
      lacksCertificates && runbookCommand('05-pki'),
      runbookCommand('04-cluster', listOption('--limit', affected)),
      !isSchemeKnown && ['Only if it uses plain http:', runbookCommand('04-cluster', '--plaintext')],
    ],
  }
}

const readError = (host: Host) => host.output('etcdctl_error')

/** A second request of etcdctl fails too, for example because etcd has not loaded a CA. The cure can need restarts. */
export const rejectsEtcdctl = async (host: Host): Promise<boolean> => Boolean(await readError(host))

/** Like `isAuthEnabled`, but undefined if the member rejects its etcdctl. New certificates may be the repair for that. */
export const authUnlessRejected = (member: Host): Promise<boolean | undefined> =>
  isAuthEnabled(member).catch(async error => {
    if (!isFailedRead(error) || !(await rejectsEtcdctl(member))) throw error
    return undefined
  })

/** The member serves, but the etcdctl of the runbooks cannot manage it. */
export const etcdctlFault = async (member: Member): Promise<EtcdctlFault | undefined> => {
  // An unverified change may be the cause, and the next rolling restart rolls it back.
  if (member.status?.isLearner !== false || !member.isActive || member.hasUnverifiedChange) return
  if (!member.hasManagedUnit || member.unmanaged) return
  // The settings also choose the scheme and the port for etcdctl.
  const [lost, error] = await Promise.all([lostSettingsFile(member), readError(member)])
  if (lost) return lostSettings(member, lost)
  return error && !(await isStalled(member)) ? explainEtcdctl(member, error) : undefined
}

/** The faults of these members. The first must be repaired first. */
export const etcdctlFaults = async (members: Member[]): Promise<EtcdctlFault[]> =>
  (await onAll(members, etcdctlFault))
    .flatMap(fault => fault ?? [])
    .sort((a, b) => CAUSES.indexOf(a.cause) - CAUSES.indexOf(b.cause))

/** Refuses a run that would wait for a member that already serves. */
export const refusedEtcdctl = async (hosts: Host[]): Promise<Problem | undefined> => {
  // The errors are read in the round trip of `inspect`.
  const [members] = await Promise.all([inspectMembers(hosts), onAll(hosts, readError)])
  const [fault] = await etcdctlFaults(members)
  if (!fault) return
  return refused(`${fault.member.name} runs, but ${fault.why}`, {
    because: 'the runbooks manage each member with the etcdctl on its host',
    next: fault.next,
  })
}
