import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { resolve } from 'node:path'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { cluster } from './fixtures.ts'

export const openssl = (...args: string[]) =>
  execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' })

export type Request = {
  /** The name of the issuer. Empty for a self-signed certificate. */
  by?: string
  subject?: string
  /** A curve such as `P-384`, or `rsa:BITS`. */
  key?: string
  curveEncoding?: 'explicit'
  days?: number
  digest?: string
  isCa?: boolean
  keyUsage?: string
  purposes?: string
  sans?: string[]
}

const LOAD_BALANCERS = ['10.0.0.20', '10.0.0.21', 'etcd.example.org']

/** Issues certificates with openssl, as NAME.pem and NAME-key.pem in `parent`/certs. */
export const certificateFolder = (parent = temporaryFolder()) => {
  const at = (name: string) => resolve(parent, 'certs', name)
  const read = (name: string) => readFileSync(at(name), 'utf8')
  const write = (name: string, text: string) => writeFileSync(at(name), text)
  mkdirSync(at('.'), { recursive: true })

  const issue = (name: string, request: Request) => {
    const { by = 'ca', subject = `/CN=${name}`, key = 'P-256', days = 90, digest = 'sha256' } = request
    const files = { certificate: at(`${name}.pem`), key: at(`${name}-key.pem`) }
    const extensions = {
      basicConstraints: `critical,CA:${request.isCa ? 'TRUE' : 'FALSE'}`,
      keyUsage: request.keyUsage,
      extendedKeyUsage: request.purposes,
      subjectAltName: request.sans?.map(san => `${isIP(san) ? 'IP' : 'DNS'}:${san}`).join(),
    }
    openssl(
      ...['req', '-x509', '-nodes', '-keyout', files.key, '-out', files.certificate],
      ...['-utf8', '-subj', subject, '-days', String(days), `-${digest}`],
      ...(key.startsWith('rsa')
        ? ['-newkey', key]
        : ['-newkey', 'ec', '-pkeyopt', `ec_paramgen_curve:${key}`]),
      ...(request.curveEncoding ? ['-pkeyopt', `ec_param_enc:${request.curveEncoding}`] : []),
      ...(by ? ['-CA', at(`${by}.pem`), '-CAkey', at(`${by}-key.pem`)] : []),
      ...Object.entries(extensions).flatMap(([type, value]) =>
        value ? ['-addext', `${type}=${value}`] : [],
      ),
    )
    chmodSync(files.key, 0o600)
    return files
  }
  /** Rewrites a key with an openssl command. */
  const convert = (file: string, ...command: string[]) => write(file, openssl(...command, '-in', at(file)))

  return {
    at,
    read,
    write,
    convert,
    ca: (name: string, request?: Request) =>
      issue(name, { by: '', isCa: true, keyUsage: 'keyCertSign', ...request }),
    client: (name: string, request?: Request) => issue(name, { purposes: 'clientAuth', ...request }),
    /** Covers the load balancers and `sans`. The default for etcd2 is 10.0.0.12. */
    member: (name: string, { sans = [`10.0.0.1${/\d/.exec(name)}`], ...request }: Request = {}) =>
      issue(name, { purposes: 'serverAuth,clientAuth', sans: [...sans, ...LOAD_BALANCERS], ...request }),
    concat: (file: string, ...parts: string[]) => write(file, parts.map(read).join('')),
    lock: (file: string, passphrase: string, command = ['pkcs8', '-topk8']) =>
      convert(file, ...command, '-passout', `pass:${passphrase}`),
  }
}
export type CertificateFolder = ReturnType<typeof certificateFolder>

export const MEMBERS = ['etcd1', 'etcd2', 'etcd3']
export const CLIENTS = ['admin', 'haproxy-check']

// Copying is much faster than openssl.
let template: CertificateFolder | undefined

/** A folder with valid certificates from one CA, and a cluster whose `pki.from` names it. */
export const providedCertificates = (parent = temporaryFolder()) => {
  if (!template) {
    template = certificateFolder()
    // With equal lifetimes, the CA would expire first whenever openssl needs more than a second.
    template.ca('ca', { days: 91 })
    for (const name of MEMBERS) template.member(name)
    for (const name of CLIENTS) template.client(name)
  }
  const certs = certificateFolder(parent)
  cpSync(template.at('.'), certs.at('.'), { recursive: true })
  const demo = (pki?: Partial<ClusterSpec['pki']>) => cluster(parent, { from: certs.at('.'), ...pki })
  return { certs, demo }
}
