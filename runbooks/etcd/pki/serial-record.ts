import { file, HEADER } from '../../../lib/resources/files.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { certificateRecord, sslDirectory } from '../inventory/paths.ts'
import { inspectCertificate, splitPem } from './certificate.ts'
import { installedCertificates } from './host-certificates.ts'

// A lost machine cannot be asked for its certificates. So every member records the serial numbers of all members.

/** A certificate that was installed on a member's machine. */
export type Recorded = { name: string; address: string; serial: string }

const recordOn = async (host: Host) =>
  [...((await host.text(certificateRecord)) ?? '').matchAll(/^(\S+) (\S+) ([0-9A-F]+)( local)?$/gm)].map(
    ([, name = '', address = '', serial = '', local]) => ({ name, address, serial, isLocal: Boolean(local) }),
  )

/** Serial numbers of all certificates that this machine has or had. Empty for an unreachable host. */
export const serialsOf = async (host: Host): Promise<string[]> => {
  if (host.unreachable) return []
  // A renewal leaves the previous pair on disk.
  const { current, previous, record } = await gather({
    current: installedCertificates(host),
    previous: host.output(`cat ${sslDirectory}/.*-*/tls.crt`),
    record: recordOn(host),
  })
  const onDisk = [...Object.values(current), ...splitPem(previous ?? '')]
    .flatMap(pem => inspectCertificate(pem ?? '') ?? [])
    .filter(({ isCa }) => !isCa)
  return [...onDisk, ...record.filter(({ isLocal }) => isLocal)].map(({ serial }) => serial)
}

/** The records of all members, merged with the certificates that are on the members and on `leaving` now. */
export const readSerialRecord = async ({ members }: Cluster, leaving: Host[] = []): Promise<Recorded[]> => {
  const found = await onAll([...members, ...leaving], async host =>
    (await serialsOf(host)).map(serial => ({ name: host.name, address: host.address, serial })),
  )
  const all = [...(await onAll(reachable(members), recordOn)), ...found].flat()
  return [...new Map(all.map(one => [`${one.name} ${one.serial}`, one])).values()]
}

/** The step that writes the record. `local` distinguishes a machine from an earlier machine with the same name. */
export const recordSerials = (
  run: Pick<Run, 'cluster' | 'members' | 'ensure' | 'options'>,
  leaving: Host[] = [],
) =>
  run.ensure('Record the serial numbers on every member', reachable(run.members), async host => {
    const [all, own] = await Promise.all([readSerialRecord(run.cluster, leaving), serialsOf(host)])
    const lines = all.map(
      ({ name, address, serial }) => `${name} ${address} ${serial}${own.includes(serial) ? ' local' : ''}\n`,
    )
    // A dry run has installed no certificate.
    return own.length || (run.options.dryRun && !leaving.length)
      ? [file(certificateRecord, `${HEADER}\n${lines.sort().join('')}`, { secret: true })]
      : []
  })
