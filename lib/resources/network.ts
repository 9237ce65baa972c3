import { asName, validAddresses } from '../steps/answers.ts'
import type { Host } from '../steps/host.ts'
import { sh } from '../steps/script.ts'

/** All IP addresses of a host. Empty if ip(8) is missing. */
export const addressesOf = async (host: Host) => {
  const lines = (await host.output('ip -o addr show || read_failed ip 127')) ?? ''
  return [...lines.matchAll(/^\d+: (\S+)\s+inet6? ([^/\s]+)\/?(\d*)/gm)].flatMap(
    ([, name = '', word = '', prefix = '']) =>
      validAddresses([word]).map(address => ({ interface: asName(name), address, prefix })),
  )
}

/** The name of the network interface that has this address. */
export const interfaceWith = async (host: Host, address: string): Promise<string | undefined> =>
  (await addressesOf(host)).find(known => known.address === address)?.interface

/** The listening TCP sockets of a host, or of one port. `name` and `pid` are empty if the process is unknown. */
export const listeners = async (host: Host, onlyPort?: number) => {
  const filter = onlyPort ? `sport = :${onlyPort} ` : ''
  const lines = (await host.output(`ss -Hltnp ${filter}|| read_failed ss 127`)) ?? ''
  return [...lines.matchAll(/^LISTEN +\d+ +\d+ +(\S+):(\d+) (?:.*?"([^"]+)",pid=(\d+))?/gm)].map(
    ([, address = '', port, name = '', pid = '']) => ({
      address,
      port: Number(port),
      name: asName(name),
      pid,
    }),
  )
}

/** The source address of a connection from this host to `address`. Undefined without a route. */
export const sourceTowards = async (host: Host, address: string): Promise<string | undefined> =>
  validAddresses((await host.output(sh`ip -o route get ${address}`))?.match(/(?<= src )\S+/g))[0]
