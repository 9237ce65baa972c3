import { asWord } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter } from '../../../lib/util/text.ts'

// Connects to each port of etcd without a certificate. A minimal host has neither curl nor openssl.
// In TLS 1.2, a server asks for the certificate before the encryption starts (RFC 5246 section 7.3).

const sized = (bytes: number, hex: string) => (hex.length / 2).toString(16).padStart(2 * bytes, '0') + hex

const CIPHER_SUITES = 'c02bc02fc02cc030cca9cca8c009c013c00ac014'
const EXTENSIONS = [
  `000a${sized(2, sized(2, '001d001700180019'))}`, // supported_groups
  `000b${sized(2, sized(1, '00'))}`, // ec_point_formats
  `000d${sized(2, sized(2, '0403050306030804080508060807040105010601'))}`, // signature_algorithms
].join('')
const HELLO = `0303${'00'.repeat(32)}00${sized(2, CIPHER_SUITES)}0100${sized(2, EXTENSIONS)}`
/** A ClientHello, and a close_notify, so that the server closes the connection after its answer. */
const HANDSHAKE = `160301${sized(2, `01${sized(3, HELLO)}`)}15030300020100`

const [HANDSHAKE_RECORD, CERTIFICATE_REQUEST, SERVER_HELLO_DONE] = [22, 13, 14]

/** Splits records or handshake messages. Each has its type first, and its length at the end of its header. */
const framesIn = (bytes: Buffer, header: number, lengthSize: number) => {
  const frames: { type: number; body: Buffer }[] = []
  for (let at = 0; at + header <= bytes.length;) {
    const end = at + header + bytes.readUIntBE(at + header - lengthSize, lengthSize)
    frames.push({ type: bytes[at]!, body: bytes.subarray(at + header, end) })
    at = end
  }
  return frames
}

/** `closed`: it asks for a certificate, or serves only metrics. */
type Verdict = 'open' | 'closed' | 'unknown'

const verdictOn = (plain: string, tls: string): Verdict => {
  const [, status] = /^HTTP\/1\.\d (\d+)/.exec(Buffer.from(plain, 'hex').toString('latin1')) ?? []
  if (status === '200') return 'open'
  if (status === '404') return 'closed'
  const records = framesIn(Buffer.from(tls, 'hex'), 5, 2).filter(({ type }) => type === HANDSHAKE_RECORD)
  const types = framesIn(Buffer.concat(records.map(({ body }) => body)), 4, 3).map(({ type }) => type)
  return types.includes(CERTIFICATE_REQUEST)
    ? 'closed'
    : types.includes(SERVER_HELLO_DONE)
      ? 'open'
      : 'unknown'
}

/** The addresses at which etcd serves without a certificate, and those that gave no clear answer. */
export type Probe = { open: string[]; unknown: string[]; skipsFsync: boolean }

/** Probes the running etcd. etcd logs each of these connections as rejected. */
export const probeEtcd = async ({ output, cluster }: Host): Promise<Probe> => {
  const answer = await output(sh`probe_etcd ${HANDSHAKE.replace(/../g, '\\x$&')} ${cluster.etcd.metricsPort}`)
  const ports = linesAfter(answer, 'port ').map(line => {
    const [address, plain = '', tls = ''] = line.split(/[ ,]/)
    return { address: asWord(address), verdict: verdictOn(plain, tls) }
  })
  const where = (wanted: Verdict) =>
    ports.flatMap(({ address, verdict }) => (verdict === wanted ? address : []))
  // A member writes its own name to the raft log at each start.
  return {
    open: where('open'),
    unknown: where('unknown'),
    skipsFsync: linesAfter(answer, 'fsyncs ')[0] === '0',
  }
}
