import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { READ_ONLY_STORE } from '../../../../../lib/store/store.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import { clientFolders } from '../../../../../runbooks/etcd/clients/access.ts'
import { folderChanges } from '../../../../../runbooks/etcd/clients/folder.ts'
import {
  expiringCertificates,
  readCertificates,
} from '../../../../../runbooks/etcd/health/status/certificates.ts'
import { expiringClients } from '../../../../../runbooks/etcd/health/status/clients.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { forRun } from '../../../../../runbooks/etcd/inventory/run-state.ts'
import { caPaths, loadCa } from '../../../../../runbooks/etcd/pki/ca.ts'
import {
  activateNextCa,
  addNextCa,
  ensureCa,
  removeOldCa,
} from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { issuedPair } from '../../../../../runbooks/etcd/pki/host-certificates.ts'
import { HANDED_OUT } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { wantedCas } from '../../../../../runbooks/etcd/pki/trusted-cas.ts'
import { loaded, withLines } from '../../../../simulation/inventory.ts'
import { needs } from '../../../../simulation/needs.ts'
import { expiringAt } from '../../../../simulation/pki/expiry.ts'
import { DAY, memberWith, NO_PROMPTS, spec } from '../../../../simulation/pki/fixtures.ts'
import {
  CLIENTS,
  certificateFolder,
  openssl,
  providedCertificates,
} from '../../../../simulation/pki/openssl.ts'
import { simulate } from '../../../../simulation/simulation.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'

const inDays = (days: number) => new Date(Date.now() + days * DAY)

const inventory = (settings: Partial<ClusterSpec['pki']>, ...lines: string[]) => {
  const demo = loaded(withLines(...lines))[0]!
  Object.assign(demo.pki, { directory: temporaryFolder(), guardPeers: false, leafDays: 90, ...settings })
  return demo
}

/** What 05-pki prints before it contacts a host. */
const warningsOf = async (demo: ClusterSpec) => {
  const spec = forRun(demo)
  await pki.prepare!(spec, { own: new Map() } as never, NO_PROMPTS as never)
  return spec.runState.warnings.map(({ message }) => message).join('\n')
}

const expiryWarningsOf = async (demo: ClusterSpec) =>
  (await warningsOf(demo)).replace(/\n?Every client certificate.*/, '')

/** The findings of status for a member with this server certificate and this CA file. */
const findingsFor = (demo: ClusterSpec, certificate: string, cas: string) =>
  findingsWith(demo, {
    'text /etc/etcd/ssl/server/tls.crt': certificate,
    'text /etc/etcd/ssl/client-ca.crt': cas,
  })

const findingsWith = async (demo: ClusterSpec, files: Record<string, string>) => {
  const host = await memberWith(demo, files)
  const findings = expiringCertificates({ host, certificates: await readCertificates(host, new Date()) })
  return [...findings].map(({ level, message }) => `${level}: ${message}`).join('\n')
}

describe('a company CA', needs('openssl'), () => {
  // `soon`, `urgent`, `expired` and `future` are other versions of the intermediate `etcd`.
  const company = certificateFolder()
  company.ca('root', { subject: '/CN=Acme root', days: 900 })
  company.ca('etcd', { subject: '/CN=Acme etcd', by: 'root', days: 300 })
  company.ca('rekeyed', { subject: '/CN=Acme etcd', by: 'root', days: 400 })
  company.member('members', { by: 'etcd', sans: ['10.0.0.11', '10.0.0.12', '10.0.0.13'] })
  for (const name of [...CLIENTS, 'app']) company.client(name, { by: 'etcd' })
  const addVersion = (name: string, of: string, days: number) =>
    company.write(
      `${name}.pem`,
      expiringAt(company.read(`${of}.pem`), company.at('root-key.pem'), inDays(days)),
    )
  for (const [name, days] of Object.entries({ soon: 20.5, urgent: 3.5, expired: -1, future: 500 }))
    addVersion(name, 'etcd', days)
  addVersion('old-root', 'root', 3.5)
  addVersion('expired-root', 'root', -1)

  const pem = (names: string) =>
    names
      .split(' ')
      .map(name => company.read(`${name}.pem`))
      .join('')
  const provided = (appended: string, cas: string, ...lines: string[]) => {
    const { at, write } = certificateFolder()
    write('ca.pem', pem(cas))
    for (const name of ['members', 'app', ...CLIENTS])
      writeFileSync(at(`${name}.pem`), pem(`${name} ${appended} ${name}-key`), { mode: 0o600 })
    return inventory({ from: at('.') }, ...lines)
  }
  const withKey = (cas: string, ...lines: string[]) => {
    const { at, write } = certificateFolder()
    write('ca.pem', pem(cas))
    return inventory({ clientCa: { certificate: at('ca.pem'), key: company.at('etcd-key.pem') } }, ...lines)
  }
  const ACCESS = 'access: { app: /app/ }'

  test('05-pki names a missing root, also if it is only appended to the certificates', async () => {
    for (const demo of [withKey('etcd', ACCESS), provided('etcd', 'etcd'), provided('etcd root', 'etcd')])
      assert.match(await warningsOf(demo), /^The client CA file lacks the root CA “Acme root”.*$/)
  })

  test('05-pki names the root whose certificates have full access', async () => {
    for (const demo of [withKey('etcd root'), withKey('root etcd', ACCESS), provided('etcd', 'root')])
      assert.match(await warningsOf(demo), /^Every client certificate below the root CA “Acme root”.*$/)
  })

  test('a root without an intermediate gets no warning', async () => {
    const { certs } = providedCertificates()
    const clientCa = { certificate: company.at('root.pem'), key: company.at('root-key.pem') }
    for (const settings of [{ from: certs.at('.') }, { clientCa }])
      assert.equal(await warningsOf(inventory(settings)), '')
  })

  for (const [appended, cas, expected] of [
    ['soon', 'root', /^warn: The server certificate on etcd1 expires in 20 days with the CA “Acme etcd”$/],
    ['urgent rekeyed', 'root', /^fail: .* expires in 3 days with the CA “Acme etcd”$/],
    ['expired future', 'root', /^fail: .* has expired with the CA “Acme etcd”$/],
    ['etcd', 'etcd old-root', /^fail: .* expires in 3 days with the CA “Acme root”$/],
    ['etcd', 'old-root', /^fail: The client CA “Acme root” on etcd1 expires in 3 days$/],
    ['urgent', 'urgent root', /^fail: The client CA “Acme etcd” on etcd1 expires in 3 days$/],
  ] as const)
    test(`status names the issuer that expires first: ${appended} appended, ${cas} trusted`, async () => {
      assert.match(await findingsFor(withKey(cas), pem(`members ${appended}`), pem(cas)), expected)
    })

  test('status follows each certificate through the CA file of its own kind', async () => {
    const findingsIf = (client: string, peer: string) =>
      findingsWith(withKey('etcd root'), {
        'text /etc/etcd/ssl/server/tls.crt': pem('members'),
        'text /etc/etcd/ssl/peer/tls.crt': pem('members'),
        'text /etc/etcd/ssl/client-ca.crt': pem(client),
        'text /etc/etcd/ssl/peer-ca.crt': pem(peer),
      })
    const expires = 'certificate on etcd1 expires in 3 days with the CA “Acme etcd”'
    assert.equal(await findingsIf('root etcd', 'root urgent'), `fail: The peer ${expires}`)
    assert.equal(await findingsIf('root urgent', 'root etcd'), `fail: The server ${expires}`)
  })

  test('an intermediate with the same name and key is not a renewal, if another root has signed it', async () => {
    const other = company.ca('foreign-root', { subject: '/CN=Foreign root', days: 900 })
    const signing = ['-CA', other.certificate, '-CAkey', other.key, '-days', '800']
    const sameCa = ['-subj', '/CN=Acme etcd', '-key', company.at('etcd-key.pem')]
    company.write(
      'crossed.pem',
      openssl('req', '-x509', ...sameCa, '-addext', 'basicConstraints=critical,CA:TRUE', ...signing),
    )
    const findings = await findingsFor(withKey('etcd root'), pem('members urgent crossed'), pem('root'))
    assert.equal(findings, 'fail: The server certificate on etcd1 expires in 3 days with the CA “Acme etcd”')
  })

  test('a host cannot write a command with the name of an issuer', async () => {
    company.ca('hostile', { subject: '/CN=x $(reboot) `id`|sh', by: 'root', days: 3 })
    company.member('forged', { by: 'hostile', sans: [] })
    for (const cas of ['root', 'hostile root']) {
      const findings = await findingsFor(withKey('etcd root'), pem('forged hostile'), pem(cas))
      assert.match(findings, /^fail: .* CA “x \?\?reboot\? \?id\?\?sh”.*$/)
    }
  })

  test('status gives a damaged CA file no name', async () => {
    const findings = await findingsFor(withKey('etcd root'), pem('members etcd'), 'damaged')
    assert.equal(findings, 'fail: The client CA on etcd1 cannot be read')
  })

  test('05-pki names the issuer that expires first, in one warning and in its table', async () => {
    const demo = provided('soon', 'root', ACCESS)
    assert.match(await expiryWarningsOf(demo), /^The CA “Acme etcd” is valid only until .*$/)
    const w = simulate(demo)
    await w.run(pki)
    assert.match(JSON.stringify(w.events), /, 20 days \(Acme etcd\)/)
    assert.match(await expiryWarningsOf(withKey('etcd old-root')), /^The CA “Acme root” is valid only until/)
    assert.match(await expiryWarningsOf(withKey('root soon')), /from “Acme etcd” expire with it/)
  })

  for (const [appended, cas] of [
    ['expired etcd', 'root'],
    ['etcd expired', 'root'],
    ['etcd future', 'root'],
    ['expired', 'expired etcd root'],
    ['etcd', 'root etcd expired'],
  ] as const)
    test(`only the renewed version of an intermediate counts: ${appended} appended, ${cas} trusted`, async () => {
      const demo = provided(appended, cas)
      assert.equal(await expiryWarningsOf(demo), '')
      assert.equal(await findingsFor(demo, pem(`members ${appended}`), pem(cas)), '')
    })

  test('05-pki signs with the renewed version of an intermediate', async () => {
    assert.equal(await expiryWarningsOf(withKey('expired etcd root')), '')
  })

  test('a CA is loaded next to a CA with the same name and another type of key', slowTest(), () => {
    const files = company.ca('rsa', { subject: '/CN=Acme etcd', by: 'root', key: 'rsa:2048' })
    company.concat('rsa.pem', 'rsa.pem', 'etcd.pem')
    assert.match(loadCa({ ...files, given: true, store: READ_ONLY_STORE }, new Date()).facts.algorithm, /rsa/)
  })

  test('05-pki refuses an expired intermediate if its successor has another key, or is not valid yet', async () => {
    for (const chain of ['expired rekeyed', 'expired future'])
      for (const demo of [
        provided(chain, 'root'),
        provided('etcd', `root ${chain}`),
        withKey(`${chain} root`),
      ])
        await assert.rejects(warningsOf(demo), /expired on/)
  })

  // 12-rotate-certificates would replace all certificates at the same time, without a rollback.
  test('05-pki refuses an expired root, also next to its renewed version', async () => {
    await assert.rejects(warningsOf(provided('etcd', 'root expired-root')), /expired on/)
    const demo = withKey('expired-root root')
    demo.pki.clientCa!.key = company.at('root-key.pem')
    await assert.rejects(warningsOf(demo), /expired on/)
  })

  test('a CA is loaded next to a CA with a type of key that Node cannot read', slowTest(), () => {
    company.ca('other', { subject: '/CN=Other root', key: 'rsa:2048' })
    const { raw } = new X509Certificate(pem('other'))
    const RSA = '06092a864886f70d010101'
    raw.write('06092a864886f70d01017f', raw.indexOf(RSA, 0, 'hex'), 'hex')
    company.write('other.pem', String(new X509Certificate(raw)))
    assert.equal(
      loadCa(caPaths(withKey('etcd root other'), 'client'), new Date()).facts.commonName,
      'Acme etcd',
    )
  })

  test('status counts the issuer in a client’s folder until the renewed folder is handed out', async () => {
    const directory = temporaryFolder()
    const withFolder = async (appended: string) => {
      const demo = provided(appended, 'root', ACCESS)
      demo.pki.directory = directory
      await folderChanges(demo, clientFolders(writable(demo)))[0]?.work()
      return [...expiringClients(demo, new Date())].map(({ kind, message }) => `${kind}: ${message}`).join()
    }
    assert.match(await withFolder('urgent'), /^client-certificate: .* 3 days with the CA “Acme etcd”$/)
    assert.match(await withFolder('etcd'), /^replaced-certificate: .* 3 days with the CA “Acme etcd”$/)
    writeFileSync(`${directory}/access/app/${HANDED_OUT}`, '')
    assert.equal(await withFolder('etcd'), '')
  })
})

test('a rotation of a CA that expires soon names no issuer, although that CA has cross-signed the next', async () => {
  const demo = inventory({})
  await ensureCa(writable(demo), 'client', inDays(3.5 - demo.pki.caDays))
  for (const phase of [addNextCa, activateNextCa, removeOldCa]) {
    await phase(writable(demo), 'client')
    const { certificate } = await issuedPair(demo, 'client', spec()).make()
    assert.equal(await findingsFor(demo, certificate, wantedCas(demo, 'client')), '')
    assert.doesNotMatch(await warningsOf(demo), /root CA|valid only until/)
  }
})
