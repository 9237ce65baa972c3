import { existsSync, readFileSync, statfsSync } from 'node:fs'
import { $ } from 'zx'
import { ends, network } from './addresses.ts'
import { startSlowLink, stopSlowLink } from './delay.ts'
import type { Lab, LabHost } from './state.ts'

/** Runs `ip` commands in one process, for speed. */
const ip = async (commands: string[], namespace?: string): Promise<void> => {
  if (commands.length === 0) return
  await $({ input: `${commands.join('\n')}\n` })`ip ${namespace ? ['-n', namespace] : []} -batch -`
}

const isLink = (name: string): boolean => existsSync(`/sys/class/net/${name}`)

/** NSFS_MAGIC of linux/magic.h: after a reboot a file may be left where the namespace was mounted. */
const isNamespace = (name: string): boolean => {
  try {
    return statfsSync(`/run/netns/${name}`).type === 0x6e736673
  } catch {
    return false
  }
}

/** Creates the lab's bridges. This machine has the first address on each. */
export const ensureBridges = async ({ slot, settings }: Lab): Promise<void> => {
  const { bridge, gateway, secondBridge, secondGateway } = network(slot)
  const wanted = [[bridge, gateway], ...(settings.secondNic ? [[secondBridge, secondGateway]] : [])]
  for (const [name, address] of wanted) {
    if (isLink(name!)) continue
    await ip([`link add ${name} type bridge`, `addr add ${address}/24 dev ${name}`, `link set ${name} up`])
    if (filtersBridges()) await $`iptables -I FORWARD -i ${name} -o ${name} -j ACCEPT`
  }
}

/** Docker loads br_netfilter, which would apply this machine's firewall to traffic between hosts. */
const filtersBridges = (): boolean => {
  try {
    return readFileSync('/proc/sys/net/bridge/bridge-nf-call-iptables', 'utf8').trim() === '1'
  } catch {
    return false
  }
}

/** Creates a host's network namespace, with a link to the bridge. */
export const ensureEnds = async (lab: Lab, { number }: LabHost): Promise<void> => {
  const { slot, settings } = lab
  const { namespace, port, secondPort } = ends(slot, number)
  const { bridge, secondBridge } = network(slot)
  if (isNamespace(namespace) && isLink(port)) return
  await removeEnds(lab, number)
  await ip([`netns add ${namespace}`])
  const connect = async (near: string, far: string, at: string) => {
    if (settings.roundTrip) await startSlowLink(lab, near, `${near}t`)
    await ip([
      settings.roundTrip
        ? `link set ${near}t netns ${namespace} name ${far}`
        : `link add ${near} type veth peer name ${far} netns ${namespace}`,
      `link set ${near} master ${at}`,
    ])
  }
  await connect(port, 'eth0', bridge)
  if (settings.secondNic) await connect(secondPort, 'eth1', secondBridge)
}

/** Connects a host before it boots. Resets its addresses, because the namespace survives a reboot. */
export const plugIn = async ({ slot, settings }: Lab, { number }: LabHost): Promise<void> => {
  const { namespace, address, secondAddress } = ends(slot, number)
  const end = (name: string, own: string) => [
    `link set ${name} down`,
    `addr flush dev ${name}`,
    `addr add ${own}/24 dev ${name}`,
    `link set ${name} up`,
  ]
  await ip(
    ['link set lo up', ...end('eth0', address), ...(settings.secondNic ? end('eth1', secondAddress) : [])],
    namespace,
  )
  await ip(portsOf(slot, number).map(port => `link set ${port} up`))
}

/** Disconnects a host, so that its kernel cannot answer or close connections. */
export const unplug = ({ slot }: Lab, { number }: LabHost): Promise<void> =>
  ip(portsOf(slot, number).map(port => `link set ${port} down`))

const portsOf = (slot: number, number: number): string[] => {
  const { port, secondPort } = ends(slot, number)
  return [port, secondPort].filter(isLink)
}

/** Removes the lab's network. Ignores missing parts. */
export const removeNetwork = async (lab: Lab): Promise<void> => {
  const { slot, hosts } = lab
  await Promise.all(hosts.map(({ number }) => removeEnds(lab, number)))
  const { bridge, secondBridge } = network(slot)
  for (const name of [bridge, secondBridge].filter(isLink)) {
    await ip([`link del ${name}`])
    if (filtersBridges()) await $({ nothrow: true })`iptables -D FORWARD -i ${name} -o ${name} -j ACCEPT`
  }
}

const removeEnds = async (lab: Lab, number: number): Promise<void> => {
  const { namespace, port, secondPort } = ends(lab.slot, number)
  for (const link of [port, secondPort]) await stopSlowLink(lab, link)
  await ip(portsOf(lab.slot, number).map(port => `link del ${port}`))
  if (existsSync(`/run/netns/${namespace}`)) await ip([`netns del ${namespace}`])
}
