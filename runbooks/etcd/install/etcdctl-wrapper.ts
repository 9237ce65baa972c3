import type { Advice } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { clientScheme, type TlsPhase } from '../config/etcd-yaml.ts'
import type { ClusterSpec, HostSpec } from '../inventory/cluster.ts'
import { url } from '../inventory/formats.ts'
import { binary, wrapperFile } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'

/** The values of profile.d/etcd.sh. Its function `etcdctl` calls the wrapper, unless the user sets a connection option. */
export const profileValues = (cluster: ClusterSpec) => ({
  bin: cluster.install.bin,
  etcdctls: wrapperFile(cluster),
  needsApiVersion: !supports(cluster.etcd.version, 'oneApi'),
})

/** The values of etcdctls.sh: etcdctl with the endpoints of all members and, with TLS, the admin certificate. */
export const wrapperValues = (cluster: ClusterSpec, member: HostSpec, phase: TlsPhase) => {
  const endpoint = (host: HostSpec) => url(clientScheme(phase), host.address, cluster.etcd.clientPort)
  const others = cluster.members.filter(host => host.name !== member.name)
  return {
    cluster: cluster.name,
    member: member.name,
    etcdctl: binary(cluster, 'etcdctl'),
    ownEndpoint: endpoint(member),
    allEndpoints: [member, ...others].map(endpoint).join(),
    needsApiVersion: !supports(cluster.etcd.version, 'oneApi'),
    usesTls: clientScheme(phase) === 'https',
  }
}

/** Advice that runs etcdctls on a member. The PATH of ssh and sudo may lack it. */
export const etcdctlOn = (member: Host, ...words: string[]): Advice =>
  onHost(member, commandLine([wrapperFile(member.cluster), ...words]))
