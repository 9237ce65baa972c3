import { parseYaml } from '../../../../../../runbooks/etcd/config/formats.ts'
import { revokedFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../../../runbooks/etcd/pki/crl.ts'
import { BILLING } from '../../../../../simulation/features/features.ts'
import type { Settings } from '../../../../../simulation/features/world.ts'
import type { Machine } from '../../../../../simulation/machine.ts'
import { UNITS } from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../../../../simulation/patroni.ts'
import { ACCESS, ADDRESSES, type NodeName, type Site } from './fixture.ts'

// What etcd accepts from the nodes of the fixture.

export const CERTIFICATE = '/etc/billing/etcd/billing.crt'
export const PG_CERTIFICATE = '/etc/patroni/etcd/pg.crt'
export const NAME = `${ACCESS} --confirm-cluster demo`
export const billingOn = (...nodes: NodeName[]) => ({
  'access.billing': { write: '/billing/', nodes: nodes.map(name => ADDRESSES[name]), ...BILLING },
})
export const ONLY_PG1 = { 'access.pg': { patroni: '/service/', nodes: [ADDRESSES.pg1] } }

export const isRevokedOn = ({ files }: Machine, pem = ''): boolean => {
  const crl = files.get(revokedFile)?.text
  return !!crl && decodeCrl(Buffer.from(crl, 'latin1')).includes(inspectCertificate(pem)?.serial ?? '')
}

export const isRevoked = ({ w }: Site, pem = '') => [...w.machines.values()].some(m => isRevokedOn(m, pem))

export const acceptsLogin = ({ users }: Site, settings = '') => {
  const { username, password } = Object(parseYaml(settings)!['etcd3'])
  return !users.etcd.on || users.passwords.get(username) === `${password}\n`
}

const acceptsService = (s: Site, files: Record<string, string | undefined>) => {
  const [, user, file] = /USER="(.*):\$\(cat (.*)\)"/.exec(files['/etc/billing/etcd/etcdctl.env'] ?? '') ?? []
  return !isRevoked(s, files[CERTIFICATE]) && (!user || s.users.passwords.get(user) === files[file!])
}

/** The nodes whose running client etcd refuses. */
export const lockedOut = (s: Site) => [
  ...(['app1', 'app2'] as const).filter(
    name => !acceptsService(s, s.on(name).programs![UNITS.billing]!.loaded!),
  ),
  ...(['pg1', 'pg2'] as const).filter(
    name =>
      isRevoked(s, s.textOn(name, PG_CERTIFICATE)) ||
      !acceptsLogin(s, s.on(name).programs![UNITS.patroni]!.loaded![PATRONI_FILE]),
  ),
]

export const failsStatus = (s: Site, edit?: Settings) => s.fails('status', edit)
