import { notice, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { except, type Host, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { command } from '../../../lib/util/quote.ts'
import { count, listed } from '../../../lib/util/text.ts'
import type { ListedMember } from '../../etcd/cluster/etcdctl-json.ts'
import { hasNewPeerAddress, listEntry, unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { type ClusterState, inspect, type Member, membersOf } from '../../etcd/cluster/state.ts'
import type { Planned, UnownedCertificate } from '../../etcd/health/unowned-certificates.ts'
import { notRevocable, ownersOf } from '../../etcd/health/unowned-credentials.ts'
import type { HostSpec } from '../../etcd/inventory/cluster.ts'
import { backupTimer, UNIT } from '../../etcd/inventory/paths.ts'
import { CA_KINDS, isExternalCa } from '../../etcd/pki/ca.ts'
import { readSerialRecord } from '../../etcd/pki/serial-record.ts'
import { dueForRevocation, ofFormerMembers } from '../../etcd/service/revoke.ts'
import { reasonToJoin } from './joining.ts'
import { isRemoved } from './leaving.ts'
import { changingMembers } from './retire.ts'

const NONE = '–'

/** What is left to do when the old members of 16-move have left. */
export const AFTER_MOVE = [
  'stop the old etcd, which would otherwise restart for ever. With kubeadm, run this on each control plane node:',
  command`mv /etc/kubernetes/manifests/etcd.yaml /root/`,
  'Remove pki.guardPeers: false from the inventory, and set the firewall that you want. Then:',
  runbookCommand('all'),
  'The old machines keep their data. If they used TLS, they also keep their access. To end it, follow “Bring the cluster to the production setup” in docs/coming-from.md.',
]

/** Shows what 11-members will do to each member. `leaving`: the hosts outside the inventory. */
export const showPlan = async ({ cluster, members, table }: Run, leaving: HostSpec[]): Promise<void> => {
  const state = await inspect(cluster)
  const rows = [
    ...(await onAll(membersOf(state, members), async member => [
      member.name,
      roleOf(member),
      member.address,
      await actionFor(member),
    ])),
    ...unlistedMembers(state).map(entry => [entry.name || '(not started)', addressOf(entry), NONE, 'leaves']),
    ...leaving
      .filter(host => isRemoved(state, host))
      .map(({ name, address }) => [name, address, NONE, 'has left; etcd is stopped there']),
  ]
  if (rows.some(row => row.at(-1) !== NONE))
    table({ columns: ['member', 'now', 'wanted', 'what happens'], rows })
}

/** Shows what happens to the machines that leave, and to their certificates. Returns the certificates to revoke. */
export const showRetirement = async (run: Run, leaving: Host[]) => {
  const state = await inspect(run.cluster)
  await run.report(leaving.map(cannotRetire))
  const stillMembers = leaving.filter(host => !isRemoved(state, host))
  const planned = { gone: await changingMembers(run), leaving: stillMembers }
  return showRevocation(run, await ofFormerMembers(run, planned), planned)
}

/** Announces the revocation of `former`, and warns about what it cannot cover. Returns the certificates to revoke. */
export const showRevocation = async (
  { cluster, report }: Run,
  former: UnownedCertificate[],
  planned: Planned,
) => {
  const state = await inspect(cluster)
  const due = dueForRevocation(former)
  const owners = ownersOf(due)
  const total = count(new Set(due.map(({ serial }) => serial)).size, 'certificate')
  await report(
    due.length > 0 &&
      notice(`${total} of the old ${owners} will be revoked. All clients then reconnect once.`),
    notRevocable(former),
    neverRecorded(state, planned),
    Boolean(due.length && state.etcd.config['peer-crl-file']) &&
      warning(
        `The peer certificates of ${owners} stay valid, because etcd.config sets its own peer-crl-file.`,
        {
          next: 'add them to that file on every member',
        },
      ),
  )
  return due
}

const addressOf = ({ peerUrls: [url = ''] }: ListedMember) => url.replace(/^https?:\/\/|:\d+$/g, '')

const roleOf = (member: Member) => {
  const { status } = member
  if (status) return status.isLeader ? 'serves (leader)' : status.isLearner ? 'learner' : 'serves'
  const entry = listEntry(member)
  return entry ? `${addressOf(entry)}, does not answer` : NONE
}

const actionFor = async (member: Member) =>
  (await reasonToJoin(member)) ?? (hasNewPeerAddress(member) ? 'moves' : NONE)

const cannotRetire = (host: Host) =>
  host.unreachable &&
  notice(`${host.name} can't be reached. If its machine comes back, etcd exits there automatically.`, {
    next: ['Then run:', onHost(host, `systemctl disable ${UNIT} ${backupTimer}`)],
  })

/** 12-rotate-certificates replaces only the CAs that 05-pki created. */
const replaceCas = (state: ClusterState) => {
  const managed = CA_KINDS.filter(kind => !isExternalCa(state, kind))
  const rotate = runbookCommand('12-rotate-certificates', '--ca', managed.length === 1 && managed)
  return [
    managed.length < CA_KINDS.length &&
      'after this run, follow “Replace your own CA” in docs/own-certificates.md.',
    managed.length > 0 && [`after this run, replace the ${listed(managed)} CA:`, rotate],
  ]
}

const usesTls = ({ peerUrls, clientUrls }: ListedMember) =>
  [...peerUrls, ...clientUrls].some(url => url.startsWith('https:'))

/** Warns about the machines that go, and whose serial numbers are unknown. */
const neverRecorded = async (state: ClusterState, { gone = [], leaving }: Planned) => {
  const known = (await readSerialRecord(state, leaving)).filter(
    ({ kind, isUnconfirmed }) => kind === 'member' && !isUnconfirmed,
  )
  if (!known.length) return
  return except(state.lists[0]?.members ?? [], known)
    .filter(entry => entry.name && usesTls(entry) && gone.some(({ name }) => name === entry.name))
    .map(({ name }) =>
      warning(
        `The certificates of the old ${name} were never recorded. They stay valid until the CAs are replaced.`,
        {
          next: replaceCas(state),
        },
      ),
    )
}
