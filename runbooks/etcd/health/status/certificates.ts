import { type Advice, zx } from '../../../../lib/errors/problem.ts'
import { gather } from '../../../../lib/steps/facts.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { count, listed } from '../../../../lib/util/text.ts'
import { isExternalCa, isProvided } from '../../pki/ca.ts'
import { daysLeft, inspectCertificate, readableCertificates } from '../../pki/certificate.ts'
import { installedCertificates } from '../../pki/host-certificates.ts'
import { caFilesOn } from '../../pki/trusted-cas.ts'
import { type Findings, fail, warn } from '../finding.ts'

/** `name` is, for example, `server` or `peer CA`. `days` until it expires are undefined if the file is damaged. */
type Certificate = { name: string; pem: string; days?: number; isEarly?: boolean }
export type HostCertificates<One = Host> = { host: One; certificates: Certificate[] }

const ROTATE = '12-rotate-certificates'

const isCa = (name: string) => name.endsWith('CA')
const kindOf = (name: string) => (name.startsWith('peer') ? 'peer' : 'client')

/** The certificates of a host, and the CAs that it trusts. */
export const readCertificates = async (host: Host, now: Date): Promise<Certificate[]> => {
  const { leaves, cas } = await gather({
    leaves: installedCertificates(host),
    cas: gather(Object.fromEntries(caFilesOn(host).map(([kind, path]) => [`${kind} CA`, host.text(path)]))),
  })
  return Object.entries({ ...leaves, ...cas }).flatMap(([name, pem]) => {
    if (pem === undefined) return []
    const certificate = inspectCertificate(pem)
    return {
      name,
      pem,
      days: certificate && daysLeft(certificate, now),
      isEarly: certificate && certificate.notBefore > now,
    }
  })
}

const howToRenew = ({ cluster }: Host, name: string): Advice => {
  const kind = kindOf(name)
  if (isCa(name))
    return isExternalCa(cluster, kind)
      ? 'replace the CA before it expires: see docs/certificates.md'
      : zx(ROTATE, '--ca', kind)
  return isProvided(cluster, kind)
    ? [`put a new certificate from your CA into ${cluster.pki.from}, then install it:`, zx('05-pki')]
    : ['reissue it without a restart:', zx('05-pki')]
}

/** Certificates with less than 30 days left. Less than 7 days are urgent. An expired CA hides its certificates. */
export function* expiringCertificates({ host, certificates }: HostCertificates): Findings {
  const expired = certificates.filter(({ days = 0 }) => days < 0).map(({ name }) => name)
  for (const { name, days, isEarly } of certificates) {
    if (!isCa(name) && expired.includes(`${kindOf(name)} CA`)) continue
    const subject = `The ${name}${isCa(name) ? '' : ' certificate'} on ${host.name}`
    const finding = (level: typeof fail, what: string) =>
      level('certificate', `${subject} ${what}`, howToRenew(host, name))
    if (days === undefined) yield finding(fail, 'cannot be read')
    else if (isEarly) yield finding(fail, 'is not valid yet. Check the clock of this machine')
    else if (days < 0) yield finding(fail, 'has expired')
    else if (days < 30) yield finding(days < 7 ? fail : warn, `expires in ${count(days, 'day')}`)
  }
}

/** A CA rotation can take weeks. Until it is finished, the key of the old CA still gives access. */
export function* unfinishedRotation(members: HostCertificates[]): Findings {
  const kinds = new Set<string>()
  for (const { host, certificates } of members)
    for (const { name, pem } of certificates)
      if (isCa(name) && readableCertificates(pem).length > 1 && !isExternalCa(host.cluster, kindOf(name)))
        kinds.add(kindOf(name))
  if (kinds.size)
    yield warn(
      'ca-replaced',
      `The ${listed([...kinds])} CA is being replaced: members still trust the old CA`,
      ['list the clients that may need the old CA. Then --finish removes it:', zx(ROTATE)],
    )
}
