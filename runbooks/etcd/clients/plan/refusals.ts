import { EXIT } from '../../../../lib/errors/exit-codes.ts'
import { type Advice, NO_CHANGE, Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { command } from '../../../../lib/util/quote.ts'
import { listed } from '../../../../lib/util/text.ts'
import { type ClientFolder, hasNodes, secondUser } from '../access.ts'
import { describeNodes, type RecordedNode } from '../nodes/record.ts'

// The words of the plan's refusals.

/** A node that works or is unknown, and that cannot take new credentials. */
export type Lockout = { name: string; cause: Problem }

const clientAccess = (...words: Parameters<typeof runbookCommand>[1][]) =>
  runbookCommand('13-client-access', ...words)

const GET_INVENTORY = ['get the current inventory, for example with:', command('git pull')]

/** `10.0.0.41:22 is off: …`. A problem of a node names that node. */
export const describeCause = ({ message, details }: Problem): string =>
  [message, details.because].filter(Boolean).join(': ')

export const namesOf = (lockouts: Lockout[]): string => listed(lockouts.map(({ name }) => name))

const causesOf = (lockouts: Lockout[]) => ({
  because: [...new Set(lockouts.slice(0, 10).map(({ cause }) => describeCause(cause)))].join('\n'),
  repair: lockouts[0]?.cause.details.next,
})

/** The second way for nodes that the inventory lacks, if no run has reached them. */
export const orForget = (nodes: RecordedNode[]): Advice => {
  const addresses = [...new Set(nodes.flatMap(({ address, isUnreached }) => (isUnreached ? address : [])))]
  return (
    addresses.length > 0 && [
      `No run has logged in to ${listed(addresses)}. If such an address was mistyped, and has never had the files, revoke nothing:`,
      clientAccess('--forget-node', addresses.join()),
    ]
  )
}

export const notListed = (nodes: RecordedNode[]): Problem =>
  refused(`${describeNodes(nodes)} can still connect, although the inventory lists no such node`, {
    kind: 'removed-node',
    next: ['if your inventory is current, end that access:', clientAccess(), orForget(nodes)],
  })

/** For a run that cannot ask for the cluster's name. */
export const notRevoking = (owners: string, runbook = '13-client-access', more?: Advice): Problem =>
  refused(`Not revoking ${owners}: the inventory may be old`, {
    because: `it lacks ${owners}. A revocation is permanent, so it needs its own confirmation with the cluster's name`,
    state: `the certificates of ${owners} stay valid. All other steps are done`,
    next: [
      GET_INVENTORY,
      `If ${owners} must lose access, run this and type the cluster's name:`,
      runbookCommand(runbook),
      more,
    ],
  })

export const notRemoving = (nodes: RecordedNode[]): Problem =>
  notRevoking(describeNodes(nodes), undefined, orForget(nodes))

export const notReturning = ({ user }: ClientFolder): Problem =>
  refused(`Not giving ${user} its access back: the inventory may be old`, {
    because: `an earlier run has removed ${user}`,
    state: `${user} still has no access`,
    next: [GET_INVENTORY, `If ${user} must return, run this and type the cluster's name:`, clientAccess()],
  })

/** An edit of the file leaves no trace. So the advice to keep the current password comes last, and has a condition. */
export const wouldReplacePassword = (folder: ClientFolder, hadOtherPassword = false): Problem =>
  refused(`The user ${folder.user} does not have the password in its folder`, {
    because: 'replacing the password would lock out a client that uses the current password',
    state: `${folder.user} keeps its password, and its folder does not work yet`,
    next: [
      'If a colleague has changed the password, get the current pki/.',
      'To set the password of the folder:',
      clientAccess(!hasNodes(folder) && '--clients-updated'),
      !hadOtherPassword &&
        `Or keep the current password, but only if no former operator knows it. Copy it from the client's configuration into ${folder.path}/password. Then run this again.`,
    ],
  })

export const wouldHarm = ({ message, details }: Problem): Problem =>
  refused(message, {
    ...details,
    state: 'the old password still works',
    next: ['if the old password must end now, add --now. Otherwise:', details.next],
  })

export const wouldLockOut = ({ user }: ClientFolder, lockouts: Lockout[], isNew = false): Problem => {
  const { because, repair } = causesOf(lockouts)
  return refused(`Not ending the old password of ${user}: that would lock out ${namesOf(lockouts)}`, {
    because,
    state: [
      lockouts[0]?.cause.exit === EXIT.failed && lockouts[0].cause.details.state,
      'the old password still works',
    ]
      .filter(Boolean)
      .join('; '),
    next: [
      repair,
      "To end it anyway, run this and type the cluster's name:",
      clientAccess(isNew && ['--new-password', user], '--now'),
    ],
  })
}

export const changedAgain = ({ user }: ClientFolder): Problem =>
  refused(`The password of ${user} has changed again, before the last change was finished`, {
    because: `some nodes may log in as ${secondUser(user)}, with the password of that change`,
    next: [
      'put that password back into the folder, and run this again. Or lock those nodes out until their delivery:',
      clientAccess('--now'),
    ],
  })

export const wouldStayLockedOut = ({ user }: ClientFolder, obstacle: Problem, isNamed: boolean): Problem =>
  refused(obstacle.message, {
    ...obstacle.details,
    state: NO_CHANGE,
    next: [
      obstacle.details.next,
      'To revoke immediately, although that locks the client out:',
      clientAccess(isNamed && ['--revoke', user], '--now'),
    ],
  })

export const noNodeCanTakeIt = (leaving: RecordedNode[], lockouts: Lockout[]): Problem => {
  const { because, repair } = causesOf(lockouts)
  return refused(`Not revoking ${describeNodes(leaving)}: that would also lock out ${namesOf(lockouts)}`, {
    because,
    state: 'the old credentials still work on all nodes',
    next: [repair, 'To end them anyway:', clientAccess('--now'), orForget(leaving)],
  })
}

export const notFinished = (user: string, { exit, message, details }: Problem): Problem =>
  new Problem(exit, message, {
    ...details,
    state: `the revocation of ${user} is not finished: the members still accept the old certificates`,
    next: [details.next, 'To revoke them without a delivery:', clientAccess('--now')],
  })
