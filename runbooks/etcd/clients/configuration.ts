import { isIP } from 'node:net'
import { stringify } from 'yaml'
import { quote } from '../../../lib/util/quote.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { bracket, url } from '../inventory/formats.ts'
import { type ClientFolder, describeAccess } from './access.ts'

// The configuration files in a client's folder.

type Client = ClientFolder & { password?: string }

/** Texts by file name, and a section of the README. */
type Setup = { files: Record<string, string>; instructions: string }

/** Absolute paths on the client's machine. */
type TlsPaths = { ca: string; cert: string; key: string }

/** The client URLs of a cluster. A virtual IP replaces the addresses of the load balancers. */
export const endpointsOf = ({ members, loadBalancers, virtualAddress, etcd, haproxy }: ClusterSpec) => {
  const frontends = virtualAddress && loadBalancers.length ? [virtualAddress] : loadBalancers
  return {
    members: members.map(({ address }) => url('https', address, etcd.clientPort)),
    loadBalancers: frontends.map(({ address }) => url('https', address, haproxy.port)),
  }
}

/** These programs read YAML 1.1, where more strings need quotes. */
const yaml = (comment: string, value: object): string =>
  `${comment.replace(/^/gm, '# ')}\n${stringify(value, { lineWidth: 0, version: '1.1' })}`

const pathsIn = (directory: string, user: string): TlsPaths => ({
  ca: `${directory}/ca.crt`,
  cert: `${directory}/${user}.crt`,
  key: `${directory}/${user}.key`,
})

const installCommands = (user: string, { ca, cert, key }: TlsPaths, owner: string): string => `
    install -D -m 644 ca.crt ${ca}
    install -D -m 644 ${user}.crt ${cert}
    install -D -m 600 -o ${owner} ${user}.key ${key}
`

/** Sources: Patroni's docs/yaml_configuration.rst, and autobase's templates patroni.yml.j2 and confd.toml.j2. */
const patroni = ({ members, etcd }: ClusterSpec, { user, access, password }: Client): Setup => {
  const directory = '/etc/patroni/etcd'
  const tls = pathsIn(directory, user)
  const hosts = members.map(({ address }) => ({ host: bracket(address), port: etcd.clientPort }))
  const connection = {
    protocol: 'https',
    cacert: tls.ca,
    cert: tls.cert,
    key: tls.key,
    ...(password && { username: user, password }),
  }
  const variables = Object.entries({ namespace: access.patroni!.slice(1, -1), hosts, ...connection })
  return {
    files: {
      'patroni.yml': yaml('Replace these two keys in patroni.yml. Keep that file private.', {
        namespace: access.patroni,
        etcd3: { hosts: hosts.map(({ host, port }) => `${host}:${port}`), ...connection },
      }),
      'autobase.yml': yaml('Add these variables to group_vars/all. Encrypt a password with ansible-vault.', {
        dcs_type: 'etcd',
        dcs_exists: true,
        etcd_tls_enable: true,
        ...Object.fromEntries(variables.map(([name, value]) => [`patroni_etcd_${name}`, value])),
        confd_etcd_tls_dir: directory,
        confd_etcd_client_cert: `${user}.crt`,
        confd_etcd_client_key: `${user}.key`,
      }),
    },
    instructions: `## Connect Patroni
Run these commands as root on each PostgreSQL node. The user postgres must exist.
${installCommands(user, tls, 'postgres')}
Then use patroni.yml, or autobase.yml for autobase. Separate autobase balancers also need the three files, owned by root.`,
  }
}

/** Source: APISIX's conf/config.yaml.example. */
const apisix = (cluster: ClusterSpec, { user, access, password }: Client): Setup => {
  const tls = pathsIn('/usr/local/apisix/conf/etcd', user)
  const sni = cluster.members.some(({ address }) => isIP(address)) ? 'localhost' : undefined
  const etcd = {
    host: endpointsOf(cluster).members,
    prefix: access.apisix!.slice(0, -1),
    ...(password && { user, password }),
    tls: { cert: tls.cert, key: tls.key, verify: true, sni },
  }
  const comment = `Merge these keys into conf/config.yaml. Keep that file private.
Plugins also use ssl_trusted_certificate. If they need other CAs, append those CAs to that file.
APISIX cannot verify IP addresses. For those, tls.sni must be a name in every member's server certificate.`
  return {
    files: {
      'config.yaml': yaml(comment, {
        apisix: { ssl: { ssl_trusted_certificate: tls.ca } },
        deployment: { etcd },
      }),
    },
    instructions: `## Connect APISIX
Run these commands as root on each APISIX node. Replace nobody if the nginx workers run as another user.
${installCommands(user, tls, 'nobody')}
Then use config.yaml.`,
  }
}

/** Source: kubespray's kubeadm-config template. /etc/kubernetes/pki must not exist, because kubespray creates it as a link. */
const kubespray = (user: string, endpoints: string[]): string => {
  const directory = '/etc/ssl/etcd/ssl'
  const comment = `Run these commands as root on each control plane node:${installCommands(user, pathsIn(directory, user), 'root')}\
Never list the members in kubespray's inventory: reset.yml would delete their data.
Put one or three control plane nodes in its group etcd instead. Then always run the playbooks with:
    -e @kubespray.yml --skip-tags etcd`
  return yaml(comment, {
    etcd_deployment_type: 'host',
    etcd_access_addresses: endpoints.join(','),
    etcd_cert_dir: directory,
    kube_etcd_cacert_file: 'ca.crt',
    kube_etcd_cert_file: `${user}.crt`,
    kube_etcd_key_file: `${user}.key`,
  })
}

/** Sources: Kubernetes' "PKI certificates and requirements", and k0s's type ExternalCluster. */
const kubernetes = (cluster: ClusterSpec, { user }: Client): Setup => {
  const pki = '/etc/kubernetes/pki'
  const tls = {
    ca: `${pki}/etcd/ca.crt`,
    cert: `${pki}/apiserver-etcd-client.crt`,
    key: `${pki}/apiserver-etcd-client.key`,
  }
  const { members: endpoints, loadBalancers } = endpointsOf(cluster)
  const servers = `--etcd-servers=${endpoints}`
  const flags = [
    `--etcd-cafile=${tls.ca}`,
    `--etcd-certfile=${tls.cert}`,
    `--etcd-keyfile=${tls.key}`,
    '--etcd-prefix=/registry',
  ]
  const externalCluster = {
    endpoints,
    etcdPrefix: '/registry',
    caFile: tls.ca,
    clientCertFile: tls.cert,
    clientKeyFile: tls.key,
  }
  const throughLoadBalancers = `
kube-apiserver fails over between the members. If the nodes cannot reach the members, use the load balancers:

    --etcd-servers=${loadBalancers}
`
  return {
    files: {
      'kube-apiserver.flags': `${[servers, ...flags].join('\n')}\n`,
      'apiserver.env': `KUBE_ETCD_SERVERS="${servers}"
# Keep the current flags in KUBE_API_ARGS, and add:
KUBE_API_ARGS="${flags.join(' ')}"
`,
      'kubeadm.yaml': yaml('For kubeadm init --config. Before Kubernetes 1.31, write v1beta3.', {
        apiVersion: 'kubeadm.k8s.io/v1beta4',
        kind: 'ClusterConfiguration',
        etcd: { external: { endpoints, caFile: tls.ca, certFile: tls.cert, keyFile: tls.key } },
      }),
      'k0s.yaml': yaml(
        `k0s does not run kube-apiserver as root. After k0s install, run:\nchown kube-apiserver ${tls.key}`,
        {
          apiVersion: 'k0s.k0sproject.io/v1beta1',
          kind: 'ClusterConfig',
          metadata: { name: 'k0s' },
          spec: { storage: { type: 'etcd', etcd: { externalCluster } } },
        },
      ),
      'kubespray.yml': kubespray(user, endpoints),
    },
    instructions: `## Connect Kubernetes
With kubespray, follow kubespray.yml. Otherwise, run these commands as root on each control plane node:
${installCommands(user, tls, 'root')}
Then use the file for your installation. An existing cluster must keep its key prefix, and its data must be in this etcd.

- kubeadm: kubeadm.yaml. In an existing cluster, edit the static pod and the ConfigMap kubeadm-config in kube-system.
- Static pod: kube-apiserver.flags, under command in /etc/kubernetes/manifests/kube-apiserver.yaml.
- systemd unit: kube-apiserver.flags, in ExecStart. Then run systemctl daemon-reload.
- Older packages: apiserver.env, in /etc/kubernetes/apiserver.
- k0s: k0s.yaml, in /etc/k0s/k0s.yaml or under spec.k0s.config in k0sctl.yaml.
${loadBalancers.length ? throughLoadBalancers : ''}
Restart kube-apiserver on one node at a time, because it reads the CA only at startup. For a static pod:

    crictl stop $(crictl ps -q --name kube-apiserver)`,
  }
}

const otherProgram = (_: ClusterSpec, { user }: Client): Setup => ({
  files: {},
  instructions: `## Connect your program
It needs the endpoints from etcdctl.env, and the files ca.crt, ${user}.crt and ${user}.key. There is no password.

Set a request timeout and gRPC keepalive (10 s or more). Otherwise the program can hang when a machine loses power.`,
})

const etcdctlEnvironment = (cluster: ClusterSpec, { user, password }: Client): string => {
  const { members, loadBalancers } = endpointsOf(cluster)
  return `export ETCDCTL_ENDPOINTS=${loadBalancers.length ? loadBalancers : members}
# bash and zsh find this folder. Other shells must be in it when they read this file.
etcd_folder=$(CDPATH= cd "$(dirname "\${BASH_SOURCE:-\${ZSH_VERSION:+$0}}")" && pwd)
export ETCDCTL_CACERT="$etcd_folder/ca.crt"
export ETCDCTL_CERT="$etcd_folder/${user}.crt"
export ETCDCTL_KEY="$etcd_folder/${user}.key"
${password ? `export ETCDCTL_USER="${user}:$(cat "$etcd_folder/password")"` : 'unset ETCDCTL_USER'}
`
}

const readme = (cluster: ClusterSpec, { user, access, program }: Client, instructions: string): string => {
  const [prefix = '/'] = [...access.write, ...access.read]
  // The keys of a known program can contain secrets, and only that program should write them.
  const commands = [
    '. ./etcdctl.env',
    ...(access.write.length && !program ? [`etcdctl put ${quote(`${prefix}hello`)} world`] : []),
    `etcdctl get --prefix --limit 10 ${program ? '--keys-only ' : ''}${quote(prefix)}`,
  ]
  return `# ${user} in the etcd cluster ${cluster.name}

${user} may ${describeAccess(access)}. Keep this folder secret. To test the access, run these commands in this folder:

${commands.map(line => `    ${line}\n`).join('')}
${instructions}
`
}

/** The configuration of a client's program and of etcdctl, and a README: texts by file name. They can contain the password. */
export const configurationFiles = (
  cluster: ClusterSpec,
  folder: ClientFolder,
  password?: string,
): Record<string, string> => {
  // APISIX, and some versions of Patroni, do not start with a password while authentication is off.
  const client = { ...folder, password: cluster.authentication ? password : undefined }
  const setupOf = folder.program ? { patroni, apisix, kubernetes }[folder.program] : otherProgram
  const { files, instructions } = setupOf(cluster, client)
  return {
    ...files,
    'etcdctl.env': etcdctlEnvironment(cluster, client),
    'README.md': readme(cluster, client, instructions),
  }
}
