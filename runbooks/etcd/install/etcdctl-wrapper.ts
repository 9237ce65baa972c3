import { HEADER } from '../../../lib/resources/files.ts'
import { quote } from '../../../lib/util/quote.ts'
import { clientScheme, type TlsPhase } from '../config/etcd-yaml.ts'
import type { ClusterSpec, HostSpec } from '../inventory/cluster.ts'
import { url } from '../inventory/formats.ts'
import { binary, clientCaFile, pair, wrapperFile } from '../inventory/paths.ts'
import { supports } from '../inventory/releases.ts'

/** The etcdctl options that the wrapper sets. */
const CONNECTION = ['endpoints', 'cacert', 'cert', 'key']
const CONFLICTING = ['insecure-transport', 'insecure-skip-tls-verify', 'discovery-srv', 'discovery-srv-name']

const variable = (name: string) => `ETCDCTL_${name.toUpperCase().replaceAll('-', '_')}`
const pattern = (names: string[]) => names.flatMap(name => [`--${name}`, `--${name}=*`]).join(' | ')

// etcdctl 3.6 has only API v3, and prints a warning if the variable is set.
const apiVersion = (cluster: ClusterSpec): string =>
  supports(cluster.etcd.version, 'oneApi') ? '' : 'ETCDCTL_API=3\nexport ETCDCTL_API\n'

/**
 * The text of /etc/profile.d/etcd.sh. Its function `etcdctl` calls the wrapper, unless the user sets a connection option.
 * Exported variables would not work: etcdctl fails with "is shadowed by" if an option repeats a variable.
 */
export const renderProfile = (cluster: ClusterSpec): string => {
  const bin = cluster.install.bin
  const variables = CONNECTION.map(name => `\${${variable(name)}-}`)
  return `${HEADER}

case ":$PATH:" in
  *:${quote(bin)}:*) ;;
  *) PATH=$PATH:${quote(bin)}; export PATH ;;
esac
${apiVersion(cluster)}
# Without connection options, etcdctl connects to this host's cluster.
etcdctl() (
  own="${variables.join('')}"
  for word; do
    case $word in
      --) break ;;
      ${pattern([...CONNECTION, ...CONFLICTING])}) own=$word ;;
    esac
  done
  if [ -z "$own" ] && [ -x ${quote(wrapperFile(cluster))} ]; then exec ${quote(wrapperFile(cluster))} "$@"; fi
  # Another etcdctl may come earlier on PATH.
  PATH=${quote(bin)}:$PATH
  command etcdctl "$@"
)
`
}

const adminCertificate = () => {
  const { certificate, key } = pair('client')
  return `key=${quote(key)}
if ! [ -r "$key" ]; then
  echo "etcdctls: you may not read $key, so no certificate is sent; try: sudo $0" >&2
  exec "$etcdctl" "$@"
fi
# If an option is repeated, the last value applies.
set -- --cacert=${quote(clientCaFile)} --cert=${quote(certificate)} --key="$key" "$@"
`
}

/**
 * The text of `etcdctls`: etcdctl with the endpoints of all members and, with TLS, the admin certificate.
 * `snapshot` gets only the local endpoint, because it refuses more. So does `defrag`, which would block each member in turn.
 */
export const renderWrapper = (cluster: ClusterSpec, member: HostSpec, phase: TlsPhase): string => {
  const endpoint = (host: HostSpec) => url(clientScheme(phase), host.address, cluster.etcd.clientPort)
  const others = cluster.members.filter(host => host.name !== member.name)
  return `#!/bin/sh
${HEADER}
# etcdctl for the cluster ${cluster.name}, from ${member.name}. Your own options override these defaults.
set -u
etcdctl=${quote(binary(cluster, 'etcdctl'))}
here=${quote(endpoint(member))}
all=${quote([member, ...others].map(endpoint).join())}

# Connect to the members directly, even if this login has a proxy.
export NO_PROXY='*'
# etcdctl fails if a setting is both an option and a variable.
unset ETCDCTL_API ${[...CONNECTION, ...CONFLICTING].map(variable).join(' ')}
${apiVersion(cluster)}
endpoints=$all
${clientScheme(phase) === 'https' ? adminCertificate() : ''}
for word; do
  case $word in
    --) break ;;
    snapshot | defrag) endpoints=$here ;;
    # etcdctl would use both lists of endpoints.
    ${pattern(['endpoints', 'discovery-srv'])}) exec "$etcdctl" "$@" ;;
  esac
done
exec "$etcdctl" --endpoints="$endpoints" "$@"
`
}
