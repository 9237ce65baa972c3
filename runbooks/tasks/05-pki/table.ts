import { notice, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { day, daysLeft, inspectCertificate, sanValue } from '../../etcd/pki/certificate.ts'
import { limitingIssuer } from '../../etcd/pki/chain.ts'
import { installedCertificates } from '../../etcd/pki/host-certificates.ts'
import { shownName } from '../../etcd/pki/losses.ts'
import { wantedCas } from '../../etcd/pki/trusted-cas.ts'

export async function showCertificates({ cluster, hosts, table, report }: Run) {
  const { leafDays, from } = cluster.pki
  let longest = 0
  const rowsOf = async (host: Host) =>
    Object.entries(await installedCertificates(host)).flatMap(([use, pem = '']) => {
      const found = inspectCertificate(pem)
      if (!found) return []
      longest = Math.max(longest, daysLeft(found, new Date()))
      const issuer = limitingIssuer(pem, wantedCas(cluster, use === 'peer' ? 'peer' : 'client'), new Date())
      const end = issuer ?? found
      const reason = issuer ? ` (${shownName(issuer.name)})` : ''
      const until = `${day(end.notAfter)}, ${daysLeft(end, new Date())} days${reason}`
      const sans = found.sans.map(sanValue).join(' ') || '–'
      return [[host.name, use, found.commonName ?? '', found.purposes.join(' '), until, sans]]
    })
  const rows = (await onAll(hosts, rowsOf)).flat()
  const columns = ['host', 'pair', 'common name', 'for', 'valid until', 'names']
  if (rows.length) table({ columns, rows, optional: ['for', 'common name'] })
  if (!from && leafDays && longest > leafDays)
    await report(
      notice(`pki.leafDays is ${leafDays}, but a certificate has ${longest} days left.`, {
        next: [
          'its next renewal applies the new lifetime. To renew now:',
          runbookCommand('12-rotate-certificates'),
        ],
      }),
    )
}
