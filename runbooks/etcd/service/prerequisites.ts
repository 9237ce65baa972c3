import { NOT_SET_UP, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { readAccount } from '../../../lib/resources/users.ts'
import { hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { type Member, tlsPhaseFor } from '../cluster/state.ts'
import { dataDirectory, ETCD_USER, UNIT, unitFile } from '../inventory/paths.ts'
import { hasCertificates } from '../pki/host-certificates.ts'
import { installCertificates } from './start-checks.ts'

/** What a member needs before it can start, and the runbook that provides it. */
export const missingPrerequisite = async (
  member: Member,
): Promise<{ what: string; runbook: string } | undefined> => {
  const { version, style } = member.cluster.etcd
  // With flags, 04-cluster writes the unit.
  if (style !== 'flags' && member.settingsTexts[unitFile] === undefined)
    return { what: `it has no ${UNIT} yet`, runbook: '02-unit' }
  const { hasUser, hasGroup } = await readAccount(member, ETCD_USER)
  if (!hasUser || !hasGroup) return { what: `it has no user ${ETCD_USER} yet`, runbook: '02-unit' }
  if (!member.isInstalled) return { what: `etcd ${version} is not installed on it`, runbook: '01-install' }
}

const missingDirectory = async (member: Member) =>
  !(await member.file(dataDirectory(member.cluster, member))) && {
    what: 'it has no data directory yet',
    runbook: '03-datadir',
  }

/** A stopped member lacks its unit, user, binary or data directory. */
export const notReady = async (member: Member): Promise<Problem | undefined> => {
  const missing =
    !member.isActive && ((await missingPrerequisite(member)) ?? (await missingDirectory(member)))
  if (!missing) return
  return refused(`${member.name} is not ready to start etcd`, {
    kind: NOT_SET_UP,
    because: missing.what,
    state: 'nothing was started',
    next: [runbookCommand(missing.runbook), 'or run all runbooks in order:', runbookCommand('all')],
  })
}

/** A member must use TLS and has no certificates, or `plaintext` would turn its TLS off. */
export const missingCertificates = async (
  members: Member[],
  plaintext = false,
): Promise<Problem | undefined> => {
  const secure = reachable(members).filter(member => tlsPhaseFor(member, plaintext) !== 'plain')
  if (plaintext && secure[0])
    return refused(`${secure[0].name} already uses TLS, and --plaintext cannot turn it off`, {
      next: runbookCommand('04-cluster'),
    })
  const [first] = await hostsWhere(secure, async member => !(await hasCertificates(member)))
  if (!first) return
  return refused(`${first.name} has no certificates yet`, {
    kind: NOT_SET_UP,
    because: 'the cluster uses TLS',
    next: ['issue them, then run the same command again:', installCertificates(first)],
  })
}
