import { isIP, isIPv6 } from 'node:net'
import { notice, type Problems, refused, warning } from '../../../../lib/errors/problem.ts'
import { addressesOf, interfaceWith, listeners, sourceTowards } from '../../../../lib/resources/network.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { asWord } from '../../../../lib/steps/answers.ts'
import { except, type Host, hostsWhere, onAll, reachable } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf, oneLine } from '../../../../lib/util/text.ts'
import { isMember, type Member } from '../../cluster/state.ts'
import { hostsOf, portsOf } from '../../inventory/cluster.ts'
import { closedPorts } from '../../network/closed-ports.ts'
import { otherFirewalls } from '../../network/firewall/firewall.ts'
import { installedRules } from '../../network/firewall/in-use.ts'
import { hasHaproxy, runsHaproxy } from '../../network/haproxy.ts'
import { BUILT_BY_HAND } from '../../pki/old-directory.ts'

/** Checks that the host is the machine in the inventory, that its ports are free, and that it reaches the members. */
export const networkProblems = (host: Host): Problems => [
  wrongAddresses(host),
  [otherHostname, portsInUse, otherFirewalls, duplicateMachine, dnsProblems].map(check => check(host)),
  isMember(host) && [missingRoutes(host), filteredPorts(host)],
]

/** The host lacks an address of the inventory, or another program has one of its ports. */
export const cannotListen = (host: Host): Problems => [wrongAddresses(host), portsInUse(host)]

const wrongAddresses = (host: Host): Problems => [
  wrongAddress(host, 'address', host.interface),
  isMember(host) && host.peerAddress !== host.address && wrongAddress(host, 'peerAddress'),
]

const otherMembers = (host: Host) => host.cluster.members.filter(({ machine }) => machine !== host.machine)

/** `10.0.0.1 on eth0`, without loopback and link-local addresses. */
const describeAddresses = async (host: Host): Promise<string> =>
  (await addressesOf(host))
    .filter(({ address }) => !/^(127\.|::1$|fe80:)/i.test(address))
    .map(known => `${known.address} on ${known.interface}`)
    .join(', ') || 'no address'

const wrongAddress = async (host: Host, key: 'address' | 'peerAddress', expectedInterface?: string) => {
  const address = host[key]
  if (!isIP(address)) return
  const found = await interfaceWith(host, address)
  if (!found)
    return refused(`it does not have ${address}, its ${key}`, {
      because: `it has ${await describeAddresses(host)}, and can listen only on its own addresses`,
      next: `correct ${key} of ${host.name} in the inventory. Behind NAT, use a DNS name for the public address. If only ssh needs that address, put it into your ssh configuration (HostName)`,
    })
  if (!expectedInterface || found === expectedInterface) return
  return refused(`${address} is not on ${expectedInterface}`, {
    because: `it has ${await describeAddresses(host)}`,
    next: `correct interface or address of ${host.name} in the inventory`,
  })
}

const otherHostname = async (host: Host) => {
  const current = (await host.text('/proc/sys/kernel/hostname'))?.trim()
  if (!current || host.hostname || current === host.name) return
  return notice(`its host name is ${asWord(current)}`, {
    because: `the runbooks use ${host.name}, its name in the inventory`,
    next: `to change it, set hostname of ${host.name} in the inventory`,
  })
}

const missingRoutes = (member: Member) =>
  otherMembers(member).map(async ({ name, peerAddress }) => {
    if (!isIP(peerAddress) || (await sourceTowards(member, peerAddress))) return
    return refused(`no route to ${name} (${peerAddress})`, {
      because: 'members must be able to connect to each other',
      next: [
        `add the route, or correct peerAddress of ${name} in the inventory:`,
        onHost(member, `ip route get ${peerAddress}`),
      ],
    })
  })

const duplicateMachine = async (host: Host) => {
  const [first] = await hostsWhere(reachable(hostsOf(host.cluster)), async other => {
    const [id, otherId] = await onAll([host, other], one => one.text('/etc/machine-id'))
    return id?.trim() && id.trim() === otherId?.trim()
  })
  if (!first || first.machine === host.machine) return
  if ((await describeAddresses(first)) === (await describeAddresses(host)))
    return refused(`it is the same machine as ${first.name}`, {
      because: 'machine-id and addresses are the same, so one failure would stop both',
      next: `give ${host.name} its own machine in the inventory`,
    })
  return warning(`it has the machine-id of ${first.name}`, {
    because: 'journals and DHCP leases can confuse the two machines',
    next: ['create a new ID, then reboot:', onHost(host, 'rm /etc/machine-id && systemd-machine-id-setup')],
  })
}

/** Long enough for the third name server: each gets 5 s (resolv.conf(5)). */
export const DNS_TIMEOUT = 12

/** Leaves out the host's own name, which Debian resolves to 127.0.1.1. */
const namesOfOthers = (host: Host) => {
  const addresses = new Set(otherMembers(host).flatMap(({ address, peerAddress }) => [address, peerAddress]))
  return [...addresses].filter(address => !isIP(address))
}

/** `addresses` is empty unless `name` is another member's DNS name, and the host resolves it. */
const resolve = async (host: Host, name: string) => {
  const names = namesOfOthers(host)
  const output = names.includes(name) ? await host.output(sh`resolve_names ${DNS_TIMEOUT} ${names}`) : ''
  const answers = linesOf(output).flatMap(line => (line.startsWith(`${name} `) ? line.split(' ')[1] : []))
  const timedOut = answers.includes('timeout')
  return { host, timedOut, addresses: timedOut ? '' : answers.join(', ') }
}

const dnsProblems = (host: Host) => namesOfOthers(host).map(name => wrongResolution(host, name))

const wrongResolution = async (host: Host, name: string) => {
  const all = await onAll(reachable(hostsOf(host.cluster)), other => resolve(other, name))
  const own = await resolve(host, name)
  const next = [
    "correct its resolver, or write the member's IP address in the inventory. To test it:",
    onHost(host, `getent ahosts ${name}`),
  ]
  if (!own.addresses)
    return refused(`it can't resolve ${name}`, {
      because: own.timedOut
        ? `DNS did not answer within ${DNS_TIMEOUT} s`
        : 'hosts connect to a member by this name',
      next,
    })
  const votes = (addresses: string) => all.filter(other => addresses && other.addresses === addresses).length
  const [usual = own] = all.toSorted((a, b) => votes(b.addresses) - votes(a.addresses))
  if (own.addresses === usual.addresses) return
  return refused(`it resolves ${name} to ${own.addresses}`, {
    because: `${usual.host.name} resolves it to ${usual.addresses}`,
    next,
  })
}

const isNew = async (host: Host) => (isMember(host) ? !host.hasData : !(await hasHaproxy(host)))

/** Only from and to new hosts: status checks the others. Managed firewall rules are verified when they are loaded. */
const filteredPorts = async (member: Member) => {
  const { firewall, members, loadBalancers } = member.cluster
  if (firewall.tool === 'ufw') return
  const others = member.hasData
    ? await hostsWhere(reachable([...members, ...loadBalancers]), isNew)
    : [...members, ...reachable(loadBalancers)]
  // The managed table of nftables cannot open a port that another table blocks.
  const guarded =
    firewall.tool === 'off'
      ? []
      : await hostsWhere(others, async host => host.unreachable || installedRules(host))
  const closed = await closedPorts(member, except(others, guarded))
  // A wrong name would look like a firewall.
  if ((await Promise.all(dnsProblems(member))).some(Boolean)) return
  // Otherwise one of the two members may be down.
  const isCertain = member.status || !members.some(({ hasData }) => hasData)
  return closed.map(({ to, ports, next }) => {
    const isPeer = to.role === 'member'
    const problem = isPeer && isCertain ? refused : warning
    return problem(`no answer from ${to.name}, port ${ports.join(' and ')}`, {
      because: isPeer
        ? 'members must be able to connect to each other'
        : '07-haproxy tests each load balancer from a member',
      next,
    })
  })
}

/** Whether a socket on `listening` is in the way of the port with this inventory key. */
const overlaps = ({ address, peerAddress }: Host, key: string, listening: string): boolean => {
  const local = '127.0.0.1'
  const needed = { 'etcd.clientPort': [address, local], 'etcd.peerPort': [peerAddress] }[key] ?? [local]
  const taken = listening.replace(/^\[|\]$|%.*/g, '').replace(/^::ffff:(?=\d+\.)/, '')
  // HAProxy listens on all addresses. So does a member that has a DNS name.
  if (key === 'haproxy.port' || !needed.every(isIP)) return true
  return needed.some(own => [own, '*', isIPv6(own) ? '::' : '0.0.0.0'].includes(taken))
}

/** The process that may have the host's ports. An unmanaged etcd is reported by another check. */
const expectedProcess = async (host: Host) => {
  if (host.role === 'member') return 'etcd'
  const [isManaged, isRunning] = await Promise.all([hasHaproxy(host), runsHaproxy(host)])
  return isManaged && isRunning ? 'haproxy' : undefined
}

const portsInUse = (host: Host) =>
  portsOf(host.cluster, host).map(async ([key, port]) => {
    const [sockets, expected] = await Promise.all([listeners(host), expectedProcess(host)])
    const socket = sockets.find(
      one => one.port === port && one.name !== expected && overlaps(host, key, one.address),
    )
    if (!socket) return
    const { name, pid } = socket
    return refused(`port ${port} is taken by ${name ? `${name} (pid ${pid})` : 'an unknown process'}`, {
      because: `${host.role === 'member' ? 'etcd' : 'HAProxy'} needs it (${key})`,
      next: [
        `stop it, or choose another ${key}:`,
        onHost(host, pid ? `systemctl status ${pid}` : `ss -ltnp sport = :${port}`),
        name === 'haproxy' && BUILT_BY_HAND,
      ],
    })
  })

/** A member that needs the release cannot connect to any download site. Only a warning: the download waits longer. */
export const downloadProblem = async ({ cluster: { install }, isInstalled, output }: Member) => {
  if (isInstalled || install.from === 'push' || install.from === 'package') return
  const error = await output(sh`unreachable_sites ${install.url ?? []} ${install.fallbackUrl ?? []}`)
  if (!error) return
  return warning('it cannot download etcd', {
    because: oneLine(error),
    next: 'check its network and proxy, or set install.from to push, mirror or package',
  })
}
