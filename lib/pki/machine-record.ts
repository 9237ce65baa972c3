import type { Resource } from '../hosts/actions.ts'
import { file, HEADER } from '../hosts/files.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { certificateRecord, sslDirectory } from '../inventory/paths.ts'
import { inspectCertificate, splitPem } from './certificate.ts'
import { leavesOn } from './installed.ts'

// A lost machine cannot be asked for its certificates. So every member records the serial numbers of all members.

/** A certificate that was installed on a member's machine. */
export type Recorded = { name: string; address: string; serial: string }

const recordOn = (host: Host) =>
  [...(host.text(certificateRecord) ?? '').matchAll(/^(\S+) (\S+) ([0-9A-F]+)( local)?$/gm)].map(
    ([, name = '', address = '', serial = '', local]) => ({ name, address, serial, isLocal: Boolean(local) }),
  )

/** Serial numbers of all certificates that this machine has or had. A renewal leaves the previous pair on disk. */
export const serialsOf = (host: Host): string[] => {
  const versions = splitPem(host.output(`cat ${sslDirectory}/.*-*/tls.crt`) ?? '')
  const onDisk = [...Object.values(leavesOn(host)), ...versions].flatMap(
    pem => inspectCertificate(pem ?? '') ?? [],
  )
  return [
    ...onDisk.filter(({ isAuthority }) => !isAuthority),
    ...recordOn(host).filter(({ isLocal }) => isLocal),
  ].map(({ serial }) => serial)
}

/** The records of all members, merged with the certificates that are on the members and on `leaving` now. */
export const recorded = ({ members }: LiveCluster, leaving: Host[] = []): Recorded[] => {
  const found = [...members, ...leaving].flatMap(host =>
    serialsOf(host).map(serial => ({ name: host.name, address: host.address, serial })),
  )
  const all = [...members.flatMap(recordOn), ...found]
  return [...new Map(all.map(one => [`${one.name} ${one.serial}`, one])).values()]
}

/** A member's copy of the record. `local` marks its own certificates, which tells it from an earlier machine of its name. */
export const recordFile =
  (all: Recorded[]): Resource =>
  host => {
    const own = serialsOf(host)
    const lines = all.map(
      ({ name, address, serial }) => `${name} ${address} ${serial}${own.includes(serial) ? ' local' : ''}\n`,
    )
    const change = file(certificateRecord, `${HEADER}\n${lines.sort().join('')}`, { secret: true })(host)
    return own.length ? change : undefined
  }
