import { NO_CHANGE, paste, refused } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed } from '../../../lib/util/text.ts'
import { certificatesOf, moveToRevoked, removedClients } from '../../etcd/clients/access.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import {
  isRevocable,
  type UnownedCertificate,
  unownedCertificates,
} from '../../etcd/health/unowned-certificates.ts'
import { ownersOf } from '../../etcd/health/unowned-credentials.ts'
import { asRetired, type Recorded, retire } from '../../etcd/pki/local-record.ts'

/**
 * Asks, and then marks certificates as revoked in the PKI directory. So a killed run resumes without a question.
 * Returns the entries that a dry run has not written there.
 */
export async function retireCertificates(run: Run<'revoke-unlisted'>): Promise<Recorded[]> {
  const { cluster, options, check, agree, changeLocally } = run
  const unowned = await unownedCertificates(await inspect(cluster))

  const removed = removedClients(cluster)
  if (removed.length) {
    await check('Check that the inventory has an access section', !cluster.access && accessIsMissing(removed))
    const shared = unowned.filter(
      ({ kind, name, usedAs }) => kind === 'client' && removed.includes(name) && usedAs,
    )
    await check(
      'Check that no other owner has these certificates',
      shared.length > 0 && stillInUse(shared[0]!),
    )
    await agree(`The certificates of ${listed(removed)} stop working permanently. Revoke them?`)
    await changeLocally(`Revoke the certificates of ${listed(removed)}`, () =>
      moveToRevoked(cluster, removed),
    )
  }

  const short = unowned.filter(
    one => options.own.has('revoke-unlisted') && one.isAccepted && !one.usedAs && !isRevocable(one),
  )
  if (short.length) {
    const serials = listed([...new Set(short.map(({ serial }) => serial))])
    await agree(
      `Each certificate with the serial number ${serials} stops working permanently, from any CA. Revoke the certificates of the old ${ownersOf(short)}?`,
    )
    await changeLocally(`Revoke the certificates of the old ${ownersOf(short)}`, () => retire(cluster, short))
  }
  return options.dryRun ? [...certificatesOf(cluster, removed), ...short].map(asRetired) : []
}

function stillInUse({ name, usedAs }: UnownedCertificate) {
  return refused(`The certificate of ${name} is also used as ${usedAs}`, {
    because: 'revoking it would cut off an owner that the inventory still lists',
    next: `put ${name} back under access. Give the other owner its own certificate in pki.from, and run all.ts. Then remove ${name} again`,
  })
}

function accessIsMissing(clients: string[]) {
  return refused(`Removing access from the inventory would lock out ${listed(clients)}`, {
    because: 'removed clients are revoked permanently, and authentication is not switched off',
    state: NO_CHANGE,
    next: [
      'put the access section back. To give a client full access, write:',
      paste(`${clients[0]}: { all: true }`),
      'To revoke all clients, write:',
      paste('access: {}'),
    ],
  })
}
