import { isIP, isIPv6 } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { listed } from '../util/text.ts'
import { type ClusterSpec, type HostSpec, hostsOf, ipAddressesOf } from './cluster.ts'
import { addError, has, type Source, warningAt } from './errors.ts'
import { configProblems } from './etcd-keys.ts'
import { isInNetwork } from './formats.ts'
import { isInDirectory } from './paths.ts'
import { checkVersion, minor, releaseOf, supports } from './releases.ts'

/** Records the errors and warnings of a cluster. Keys have the form `etcd.clientPort`. */
const reporterFor = (cluster: ClusterSpec, source: Source) => {
  const at = (key: string) => ({ source, path: ['clusters', cluster.name, ...key.split('.')] })
  const hasKey = (key: string): boolean => has(at(key))
  return {
    has: hasKey,
    /** An error at the value of the first key that the file sets. */
    error: (message: string, ...keys: string[]): void =>
      addError(at(keys.find(hasKey) ?? keys.at(-1)!), message),
    /** An error at the key itself. */
    keyError: (message: string, key: string): void => addError(at(key), message, 'key'),
    warn: (message: string, key: string): void => void cluster.warnings.push(warningAt(at(key), message)),
  }
}
type Reporter = ReturnType<typeof reporterFor>

/** Checks the keys of a cluster against each other, and against the other clusters. */
type Rule = (cluster: ClusterSpec, reporter: Reporter, all: ClusterSpec[]) => void

// etcd FAQ, "What is failure tolerance?" and "What is maximum cluster size?"
const memberCount: Rule = ({ name, members }, { error, warn }) => {
  const count = members.length
  const majority = Math.floor(count / 2) + 1
  if (count === 0)
    error(`cluster ${name} has no members; add one line \`name: address\` for each under members`, 'members')
  else if (count === 1)
    warn(
      '1 member: when its machine is lost, so is the cluster; 3 members survive the loss of any one',
      'members',
    )
  else if (count === 2)
    warn('2 members: if either fails the cluster stops, so two are worse than one; use 3', 'members')
  else if (count > 7)
    error(`${count} members: every write waits for ${majority} of them; use at most 7`, 'members')
  else if (count % 2 === 0)
    warn(
      `${count} members survive ${count === 4 ? '1 failure' : '2 failures'}, no more than ${count - 1} do, and need ${majority} to agree; use ${count - 1} or ${count + 1}`,
      'members',
    )
}

const mixedFamilies: Rule = ({ members }, { warn }) => {
  const addresses = members.filter(member => /^[\d.]+$|:/.test(member.peerAddress))
  const ipv6 = addresses.find(member => isIPv6(member.peerAddress))
  if (ipv6 && !addresses.every(member => isIPv6(member.peerAddress)))
    warn(
      `${ipv6.name} has an IPv6 address and others have IPv4; every member must be able to dial every other`,
      `members.${ipv6.name}.address`,
    )
}

const version: Rule = ({ etcd }, { error, keyError, warn }) => {
  const { refuse, warn: warning } = checkVersion(etcd.version)
  if (refuse) return error(`etcd.version: ${refuse}`, 'etcd.version')
  if (warning) warn(`etcd.version: ${warning}`, 'etcd.version')
  for (const { key, problem } of configProblems(etcd))
    keyError(`etcd.config: \`${key}\` ${problem}`, `etcd.config.${key}`)
}

/** The keys that only one discovery method reads. */
const DISCOVERY = {
  srv: ['discoveryDomain', 'discoverySrvName'],
  token: ['discoveryUrl', 'discoveryEndpoints', 'discoveryTls'],
}

const discovery: Rule = ({ etcd }, { has, error, keyError, warn }) => {
  const { discovery: method, discoveryUrl, discoveryEndpoints: endpoints, discoveryTls: tls } = etcd
  const about = (key: string, message: string) => keyError(`etcd.${key} ${message}`, `etcd.${key}`)
  const missing = (key: string) =>
    error(`etcd.discovery is ${method}, but etcd.${key}; add it`, 'etcd.discovery')
  for (const [other, keys] of Object.entries(DISCOVERY))
    for (const key of keys.filter(key => method !== other && has(`etcd.${key}`)))
      about(key, `belongs to discovery: ${other}, but it is ${method}; remove it, or choose ${other}`)
  if (method === 'srv' && !etcd.discoveryDomain) missing('discoveryDomain is missing, and so is domain')
  if (method !== 'token') return

  const release = minor(etcd.version)
  const newer = supports(etcd.version, 'v3Discovery')
  const secure = endpoints.filter(one => one.startsWith('https:')).length
  if (!discoveryUrl && !endpoints.length)
    missing(`${newer ? 'discoveryEndpoints' : 'discoveryUrl'} is missing`)
  if (discoveryUrl && endpoints.length)
    about('discoveryEndpoints', 'and etcd.discoveryUrl are two registries; remove one of them')
  if (discoveryUrl && supports(etcd.version, 'onlyV3Discovery'))
    about(
      'discoveryUrl',
      `is ignored by etcd ${release}, and each member would start a cluster of its own; use etcd.discoveryEndpoints, or leave discovery out if the cluster has formed`,
    )
  if (endpoints.length && !newer)
    about(
      'discoveryEndpoints',
      `needs etcd 3.6; ${release} knows only the older protocol: use etcd.discoveryUrl`,
    )
  if (secure && secure < endpoints.length)
    about('discoveryEndpoints', 'mixes http and https, and a member speaks one of them; use https for all')
  if (tls && !secure) about('discoveryTls', 'is for https endpoints, of which there are none; remove it')
  if (tls && !tls.certificate !== !tls.key)
    about('discoveryTls', 'has a certificate or a key without the other; add it')
  if (discoveryUrl && newer)
    warn(
      `etcd.discoveryUrl: etcd ${release} still speaks the older protocol, but a later release will not: use etcd.discoveryEndpoints with an etcd 3.6 as registry`,
      'etcd.discoveryUrl',
    )
}

/** Old backups and releases are deleted, so their directories must not overlap with the data. */
const directories: Rule = ({ etcd, backup, install }, { error }) => {
  const others = { 'backup.directory': backup.directory, 'install.directory': install.directory }
  for (const [key, directory] of Object.entries(others))
    for (const home of ['dataBase', 'walBase'] as const) {
      const data = etcd[home]
      if (data && (isInDirectory(data, directory) || isInDirectory(directory, data)))
        error(
          `${key} ${directory} and etcd.${home} ${data} lie in each other; choose two separate directories`,
          key,
          `etcd.${home}`,
        )
    }
}

const install: Rule = ({ etcd, install }, { has, error, warn }) => {
  const { from, packageVersion, directory } = install
  if (from === 'mirror' && !has('install.url'))
    error('install.from is mirror, but install.url is missing; add it', 'install.from')
  if (from !== 'package') return
  const packaged = packageVersion && releaseOf(packageVersion)
  if (packaged && packaged !== etcd.version)
    error(
      `install.packageVersion ${packageVersion} is etcd ${packaged}, but etcd.version is ${etcd.version}; make them agree`,
      'install.packageVersion',
    )
  if (has('install.directory'))
    warn(
      `install.directory: packages bring etcd to /usr/bin; only the backup program goes to ${directory}`,
      'install.directory',
    )
}

const cas: Rule = ({ pki }, { error }) => {
  for (const name of ['clientCa', 'peerCa'] as const)
    if (pki[name] && !pki[name].key && !pki.from)
      error(
        `pki.${name} has no \`key\`, so nothing can be issued with it; add its private key, or set pki.from to the directory with certificates it has issued`,
        `pki.${name}`,
      )
  // A certificate is not valid after its CA expires (RFC 5280 section 6.1.3).
  if (pki.leafDays >= pki.caDays)
    error(
      `pki.leafDays is ${pki.leafDays}, but the authority lives only ${pki.caDays} days (pki.caDays); make it less`,
      'pki.leafDays',
      'pki.caDays',
    )
}

/** A host's key in the file. */
const keyOf = (host: HostSpec): string => `${host.role}s.${host.name}`

const addresses: Rule = (cluster, { error, keyError }, all) => {
  for (const [at, host] of hostsOf(cluster).entries()) {
    const key = keyOf(host)
    const earlier = hostsOf(cluster).slice(0, at)
    const sameRole = earlier.filter(({ role }) => role === host.role)
    const isSame = (part: 'address' | 'peerAddress') => (other: HostSpec) => other[part] === host[part]
    const part = sameRole.some(isSame('address')) ? 'address' : 'peerAddress'
    const same = sameRole.find(isSame(part))
    // A member and a load balancer on one machine share one ssh session.
    const shared = earlier.find(({ address, role }) => address === host.address && role !== host.role)
    if (earlier.some(({ name }) => name === host.name))
      keyError(
        `${host.name} is a member already; give the load balancer another name, even on the same machine`,
        key,
      )
    if (same)
      error(
        `${host.name} has the ${part === 'address' ? '' : 'peer '}address of ${same.name}, ${host[part]}; each needs its own`,
        `${key}.${part}`,
      )
    if (shared && !isDeepStrictEqual(host.ssh, shared.ssh))
      keyError(
        `${host.name} and ${shared.name} are one machine (${host.address}); give both the same \`ssh\``,
        `${key}.ssh`,
      )
    for (const other of all.slice(0, all.indexOf(cluster)))
      for (const { name } of hostsOf(other).filter(({ address }) => address === host.address))
        error(
          `${host.name} has the address of ${name} in cluster ${other.name}, ${host.address}; a machine can be in one cluster only`,
          `${key}.address`,
        )
  }
}

type Port = [key: string, port: number]
/** The ports of etcd or HAProxy on a host, with their inventory keys. */
export const portsOf = (
  { etcd, haproxy }: Pick<ClusterSpec, 'etcd' | 'haproxy'>,
  { role }: HostSpec,
): Port[] =>
  role === 'member'
    ? (['clientPort', 'peerPort', 'metricsPort'] as const).map(key => [`etcd.${key}`, etcd[key]])
    : (['port', 'statsPort'] as const).map(key => [`haproxy.${key}`, haproxy[key]])

/** No two programs on a machine share a port, including sshd. */
const distinctPorts: Rule = (cluster, { error }) => {
  const hosts = hostsOf(cluster)
  for (const { address, ssh } of hosts) {
    const here = hosts.filter(host => host.address === address)
    const ports: Port[] = [['ssh.port', ssh.port ?? 22], ...here.flatMap(host => portsOf(cluster, host))]
    const free = [12_379, 12_380, 12_381, 12_382, 12_383].find(port => !ports.some(([, one]) => one === port))
    const where = here.length > 1 ? ` on the machine of ${listed(here.map(({ name }) => name))}` : ''
    for (const [key, port] of ports) {
      const [first = key] = ports.find(([, other]) => other === port) ?? []
      // Port 0 disables the statistics page.
      if (first !== key && port)
        error(
          `${key} and ${first} are both ${port}${where}; set ${key} to another, such as ${free}`,
          key,
          first,
          `${keyOf(here.at(-1)!)}.ssh.port`,
        )
    }
  }
}

/** A virtual IP and its VRRP id must be unique. VRRP needs a single address family. */
const virtualAddress: Rule = (cluster, { error, warn }, all) => {
  const { virtualAddress: virtual, loadBalancers } = cluster
  if (!virtual) return
  const { address, prefix, routerId } = virtual
  const addressError = (message: string) =>
    error(`virtualAddress ${address} ${message}`, 'virtualAddress.address')
  for (const other of all) {
    const where = other === cluster ? '' : ` in cluster ${other.name}`
    const owner = hostsOf(other).find(host => [host.address, host.peerAddress].includes(address))
    if (owner) return addressError(`is the address of ${owner.name}${where}; choose one no host has`)
    // A conflict between two clusters is reported for the later cluster.
    const otherVirtual = all.indexOf(other) < all.indexOf(cluster) && other.virtualAddress
    if (!otherVirtual) continue
    if (otherVirtual.address === address)
      return addressError(`is also that of cluster ${other.name}; each cluster needs its own`)
    // The inventory does not describe networks, so assume at least a /24 or a /64.
    const bits = Math.min(prefix, otherVirtual.prefix, isIPv6(address) ? 64 : 24)
    if (otherVirtual.routerId === routerId && isInNetwork(address, `${otherVirtual.address}/${bits}`))
      error(
        `virtualAddress ${address} and that of cluster ${other.name} both have the VRRP id ${routerId}; set virtualAddress.routerId of one to another`,
        'virtualAddress.routerId',
      )
  }

  const family = (address: string) => (isIPv6(address) ? 'IPv6' : 'IPv4')
  const mismatched = loadBalancers.find(host => isIP(host.address) !== isIP(address))
  if (!loadBalancers.length)
    addressError('is for load balancers, and there are none; add loadBalancers, or remove it')
  else if (!isIPv6(address) && prefix > 32)
    error(`virtualAddress.prefix ${prefix} is too long for IPv4; write 1 to 32`, 'virtualAddress.prefix')
  else if (mismatched)
    error(
      isIP(mismatched.address)
        ? `${mismatched.name} has an ${family(mismatched.address)} address, and virtualAddress is ${family(address)}: VRRP needs one family; change either`
        : `${mismatched.name} is given by name, and virtualAddress needs the load balancers’ IP addresses, which VRRP is spoken between; write ${mismatched.name}’s`,
      `${keyOf(mismatched)}.address`,
    )
  else if (loadBalancers.length === 1)
    warn(
      `virtualAddress ${address} has one load balancer only, so nothing takes it over when that fails; add a second`,
      'loadBalancers',
    )
}

const firewall: Rule = (cluster, { error, keyError }) => {
  const { tool, ssh } = cluster.firewall
  if (tool === 'off' && cluster.monitoring.from.length)
    error(
      'monitoring.from opens a port that asks nobody who they are, and without a firewall it would be open to all; add `firewall: nftables`, which guards the ports of etcd and HAProxy alone',
      'monitoring.from',
    )
  if (tool === 'off') return
  for (const host of hostsOf(cluster).filter(host => !ipAddressesOf(host).length))
    error(
      `${host.name} is known only as ${host.address}, and a firewall’s rules hold addresses; add its IP address to ${host.name}.addresses`,
      `${keyOf(host)}.address`,
    )
  if (tool === 'nftables' && ssh.length)
    keyError(
      'firewall.ssh is for ufw; with nftables only the ports of etcd and HAProxy are guarded. Remove it, or use ufw',
      'firewall.ssh',
    )
}

const RULES: Rule[] = [
  memberCount,
  mixedFamilies,
  version,
  discovery,
  directories,
  install,
  cas,
  addresses,
  distinctPorts,
  virtualAddress,
  firewall,
]

/** Records conflicts between keys: errors in `source`, warnings in the clusters. */
export const checkConsistency = (clusters: ClusterSpec[], source: Source): void => {
  for (const cluster of clusters)
    for (const rule of RULES) rule(cluster, reporterFor(cluster, source), clusters)
}
