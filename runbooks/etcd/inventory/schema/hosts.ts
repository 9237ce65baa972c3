import { isIP } from 'node:net'
import {
  address,
  addressRule,
  anyAddress,
  dnsName,
  ipAddress,
  LOGIN,
  localPath,
  nameRule,
  peerAddress,
  port,
  seconds,
} from '../formats.ts'
import { integer, list, mapOf, section, shorthand, text, type Validator } from '../value-types.ts'

const networkInterface = text('an interface name such as eth1', /^[A-Za-z0-9][A-Za-z0-9_.:-]{0,14}$/)

// ProxyJump from ssh_config(5), limited to characters that are safe in an ssh argument.
const jumpRule: Validator = value =>
  value.split(',').every(hop => {
    const [, user, host = ''] = /^(?:(.*)@)?(\[[^\]]*\]|[^:]*)(?::\d{1,5})?$/.exec(hop) ?? []
    return (user === undefined || LOGIN.test(user)) && !addressRule(host.replace(/^\[(.*)\]$/, '$1'))
  })
    ? undefined
    : 'is not a jump host. Write [user@]host[:port], separated by commas'

// For ssh, `none` switches off a jump host from its configuration.
const jump = text('a jump host', jumpRule)
const jumpOrNone: typeof jump = {
  ...jump,
  read: (value, at) => (value === 'none' ? value : jump.read(value, at)),
}

// An account from a directory service has a domain after its @.
const loginRule: Validator = login => {
  const [user, host = ''] = login.split('@')
  if (isIP(host)) return `includes an address. Write only ${user}`
  return LOGIN.test(login) ? undefined : 'is not a login name'
}

export const ssh = section({
  user: {
    about: 'Login user. A user other than root needs sudo. Default: from your ssh configuration.',
    type: { ...text('a login name', loginRule), json: text('a login name', LOGIN).json },
    example: 'root',
  },
  port: { about: 'Port of sshd. Default: from your ssh configuration, or 22.', type: port, example: 22 },
  identityFile: {
    about: 'Private key for the login, in addition to the keys of your ssh agent.',
    type: localPath,
    example: '~/.ssh/id_ed25519',
  },
  knownHostsFile: {
    about: 'Host keys to trust instead of ~/.ssh/known_hosts. Host keys are always checked.',
    type: localPath,
    example: 'known_hosts',
  },
  proxyJump: {
    about: 'Jump hosts as for ssh -J: [user@]host[:port], separated by commas.',
    type: jumpOrNone,
    example: 'admin@bastion.example.com',
  },
  persist: {
    about: 'Seconds to keep connections open after a run. Useful with hardware keys. Default: none.',
    type: seconds(0, 86_400),
    example: 600,
  },
})

export const host = section({
  address: {
    about: 'IP address or DNS name for ssh and etcd clients. Write IPv6 without brackets.',
    type: address,
    required: true,
    example: '10.0.0.13',
  },
  peerAddress: {
    about: 'Address for traffic between members. Default: `address`. A single member can use 127.0.0.1.',
    type: peerAddress,
    example: '10.1.0.13',
  },
  interface: {
    about:
      'Network interface that must have the address. It is only checked, and has no effect on a running cluster.',
    type: networkInterface,
    example: 'eth1',
  },
  addresses: {
    about:
      'Additional IP addresses and DNS names for the host’s certificates. List a source address here if the member connects to its peers from it.',
    type: list(anyAddress),
    default: [],
    example: ['192.0.2.13', 'etcd3.example.com'],
  },
  hostname: {
    about: 'Host name that 00-preflight sets and the certificates include. Default: unchanged.',
    type: text('a host name of up to 64 characters', dnsName(64)),
    example: 'etcd3',
  },
  ssh: {
    about:
      'Overrides of the cluster’s `ssh` options for this host. A change has no effect on a running cluster.',
    type: ssh,
    example: { user: 'admin', port: 2222 },
  },
})
export const hosts = mapOf('host', nameRule, shorthand('address', host))

export const virtualAddress = section({
  address: {
    about: 'Virtual IP, in the address family of the load balancers.',
    type: ipAddress,
    required: true,
  },
  prefix: {
    about: 'Prefix length of its network. Default: 32 or 128.',
    type: integer('a prefix length', 1, 128),
  },
  interface: { about: 'Network interface, the same on every load balancer.', type: networkInterface },
  routerId: {
    about: 'VRRP virtual_router_id. It must be unique in the network.',
    type: integer('a VRRP router id', 1, 255),
  },
})
