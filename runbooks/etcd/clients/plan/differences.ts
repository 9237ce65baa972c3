import { type Advice, failed, type Problem, runbookCommand, warning } from '../../../../lib/errors/problem.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import { obstacleOf } from '../nodes/delivery.ts'
import type { NodeState } from '../nodes/layout.ts'
import { revokes } from './change.ts'
import type { Client, Reading } from './read.ts'
import { describeCause, notListed } from './refusals.ts'

// How a client differs from the inventory and its folder. status prints these as findings.

const APPLY = runbookCommand('13-client-access')

const difference = (kind: string, message: string, next: Advice = APPLY) => failed(message, { kind, next })

function* ofUser({ folder, user, change, unread, hasPassword }: Client, { isRestored }: Reading) {
  const name = folder.user
  const ifCurrent = (what: string) => [`if your inventory is current, ${what}:`, APPLY]
  if (revokes(change))
    yield difference(
      'unfinished-change',
      `The revocation of ${name} is not finished, so its old credentials may still work`,
    )
  else if (change || user?.second)
    yield difference('unfinished-change', `The password change of ${name} is not finished`)
  if (unread) yield difference('credentials-unknown', describeCause(unread), unread.details.next)
  if (!user) return

  if (user.excess.length)
    yield difference(
      'excess-rights',
      `${name} has more rights than the inventory gives it: ${user.excess.join('; ')}`,
      ifCurrent('take them away'),
    )
  // A restore has its own finding.
  if (isRestored) return
  if (!user.exists)
    yield difference('missing-user', `${name} cannot work: etcd has no such user`, ifCurrent('create it'))
  else if (user.missing.length)
    yield difference('missing-rights', `${name} lacks ${user.missing.join('; ')}`, ifCurrent('grant that'))
  if (change || user.second) return
  if (user.password === 'former')
    yield difference(
      'excess-rights',
      `${name} logs in with its certificate, but its old password still works`,
    )
  if (user.password === 'other' && hasPassword)
    yield difference('wrong-password', `etcd rejects the password in the folder of ${name}`, [
      'if a colleague has changed it, get the current pki/. Otherwise set the password of the folder:',
      APPLY,
    ])
}

function* ofNode(state: NodeState) {
  const { node, folder, delivery, faults } = state
  const obstacle = obstacleOf(state)
  const records = delivery?.files.flatMap(({ path, isRecord }) => (isRecord ? `file ${path}` : []))
  const changed =
    delivery?.changes.map(({ resource }) => resource).filter(one => !records!.includes(one)) ?? []
  if (changed.length || (delivery && state.isResumed)) {
    const what = listedFew(changed, 3) || 'its last change is not verified'
    yield difference('node-outdated', `${folder.user} on ${node.name} is out of date: ${what}`)
  } else if (obstacle?.level === 'warn') {
    yield warning(obstacle.message, { kind: 'node-not-started', next: obstacle.details.next })
  } else if (obstacle) {
    const kind = node.unreachable ? 'node-unreachable' : 'node-undeliverable'
    yield difference(kind, describeCause(obstacle), [obstacle.details.next, 'To deliver its files:', APPLY])
  }
  for (const fault of faults) yield difference('node-broken', describeCause(fault), fault.details.next)
}

/** Causes come before their effects. */
export const differencesOf = (client: Client, reading: Reading): Problem[] => {
  if (client.wasRemoved)
    return [
      difference('missing-user', `${client.folder.user} cannot work: an earlier run has removed it`, [
        "if your inventory is current, run this and type the cluster's name:",
        APPLY,
      ]),
    ]
  return [
    ...ofUser(client, reading),
    ...client.nodes.flatMap(state => [...ofNode(state)]),
    ...(client.leaving.length ? [notListed(client.leaving)] : []),
  ]
}
