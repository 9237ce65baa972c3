import { isIP } from 'node:net'
import { refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew, names } from '../../../lib/util/text.ts'
import { inspect, inspectMembers, isInFormedCluster } from '../cluster/state.ts'
import { pair } from '../inventory/paths.ts'
import { hasProvidedCertificates } from '../pki/ca.ts'
import { keptNames } from '../pki/host-names.ts'
import { lostNames } from '../pki/losses.ts'
import { unownedCertificates } from './unowned-certificates.ts'

/**
 * The --yes of a rotation or a change of members does not agree to a server certificate that loses a name.
 * Some losses are a part of such a run, and 05-pki asks about them: see docs/safety.md.
 */
export async function wouldRemoveNames(run: Run, { movesMachines = false } = {}) {
  const { cluster, members } = run
  if (hasProvidedCertificates(cluster, 'client')) return
  const lostOn = async (member: Host) => {
    const [installed, kept] = await Promise.all([member.text(pair('server').certificate), keptNames(member)])
    return lostNames(member, installed, kept.server).items.filter(one => !(movesMachines && isIP(one)))
  }
  // A machine that joins has no clients yet, but it may have the certificate of a former member.
  const inCluster = (await inspectMembers(reachable(members))).filter(isInFormedCluster)
  const losing = await hostsWhere(inCluster, async member => (await lostOn(member)).length)
  if (!losing.length) return
  const unowned = await unownedCertificates(await inspect(cluster))
  if (unowned.some(({ kind }) => kind === 'load-balancer')) return

  const lost = listedFew([...new Set((await onAll(losing, lostOn)).flat())])
  return refused(`${run.name} would also remove ${lost} from the server certificate of ${names(losing)}`, {
    because: 'the inventory does not have such a name, but clients may use it',
    next: [
      `add ${lost} to “addresses” of these members in the inventory, and run the same command again.`,
      'To remove a name afterwards, undo that edit and run:',
      runbookCommand('all'),
    ],
  })
}
