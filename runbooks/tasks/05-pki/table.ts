import { type Host, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { day, daysLeft, inspectCertificate, sanValue } from '../../etcd/pki/certificate.ts'
import { installedCertificates } from '../../etcd/pki/host-certificates.ts'

export async function showCertificates({ hosts, table }: Run) {
  const rowsOf = async (host: Host) =>
    Object.entries(await installedCertificates(host)).flatMap(([use, pem = '']) => {
      const found = inspectCertificate(pem)
      if (!found) return []
      const until = `${day(found.notAfter)}, ${daysLeft(found, new Date())} days`
      const sans = found.sans.map(sanValue).join(' ') || '–'
      return [[host.name, use, found.commonName ?? '', found.purposes.join(' '), until, sans]]
    })
  const rows = (await onAll(hosts, rowsOf)).flat()
  const columns = ['host', 'pair', 'common name', 'for', 'valid until', 'names']
  if (rows.length) table({ columns, rows, optional: ['for', 'common name'] })
}
