import { isIP } from 'node:net'
import { basename } from 'node:path'
import { memoize } from '../../../lib/util/functions.ts'
import { template } from '../config/template.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { bracket, url } from '../inventory/formats.ts'
import type { RunState } from '../inventory/run-state.ts'
import { type ClientFolder, describeAccess } from './access.ts'
import { modeOf, tlsFiles } from './installed-files.ts'
import { programOf } from './programs/index.ts'

// The configuration files in a client's folder.

/** The client URLs of a cluster. A virtual IP replaces the addresses of the load balancers. */
export const endpointsOf = (cluster: ClusterSpec & { runState?: RunState }) => {
  const { members, loadBalancers, virtualAddress, etcd, haproxy, runState } = cluster
  const frontends = virtualAddress && loadBalancers.length ? [virtualAddress] : loadBalancers
  return {
    members: members.map(({ address }) => url('https', address, etcd.clientPort)),
    loadBalancers:
      runState?.keptEndpoints ?? frontends.map(({ address }) => url('https', address, haproxy.port)),
  }
}

const clientValues = (cluster: ClusterSpec, folder: ClientFolder, password = '') => {
  const { user, access, program } = folder
  const places = programOf(folder).places(folder)
  const files = tlsFiles(folder, places)
  const { members, loadBalancers } = endpointsOf(cluster)
  return {
    cluster: cluster.name,
    user,
    program: program ?? '',
    files: files.map(file => ({ ...file, mode: modeOf(file).slice(1) })),
    owner: places.owner,
    paths: { ca: files[0].path, certificate: files[1].path, key: files[2].path },
    // Some programs do not start with a password while authentication is off.
    password: cluster.authentication ? password : '',
    httpGateway: access.httpGateway === true,
    permissions: describeAccess(access),
    mayWrite: access.write.length > 0,
    firstPrefix: access.write[0] ?? access.read[0] ?? '/',
    namespace: access.patroni ?? access.apisix ?? '',
    scope: access.scope ?? '',
    memberUrls: members,
    loadBalancerUrls: loadBalancers,
    memberHosts: cluster.members.map(({ address }) => bracket(address)),
    port: cluster.etcd.clientPort,
    hasIpAddresses: cluster.members.some(({ address }) => isIP(address)),
  }
}

// A run compares each folder several times.
const filled = memoize(json => template(...(JSON.parse(json) as Parameters<typeof template>)))

/** The configuration of a client's program and of etcdctl, and a README: texts by file name. They can contain the password. */
export const configurationFiles = (
  cluster: ClusterSpec,
  folder: ClientFolder,
  password?: string,
): Record<string, string> => {
  const { program } = folder
  const values = clientValues(cluster, folder, password)
  const ofProgram = programOf(folder).templates.map(name => `${program}/${name}`)
  return Object.fromEntries(
    [...ofProgram, 'etcdctl.env', 'README.md'].map(path => [
      basename(path),
      filled(JSON.stringify([`clients/${path}`, values])),
    ]),
  )
}
