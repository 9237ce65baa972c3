import { asName, validAddresses } from '../steps/answers.ts'
import type { Host } from '../steps/host.ts'
import { sh } from '../steps/script.ts'

/** All IP addresses of a host. */
export const addressesOf = async (host: Host) => {
  const lines = await host.output('ip -o addr show')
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
  const lines = await host.output(sh`ss -Hltnp ${onlyPort ? `sport = :${onlyPort}` : []}`)
  return [...lines.matchAll(/^LISTEN +\d+ +\d+ +(\S+):(\d+) (?:.*?"([^"]+)",pid=(\d+))?/gm)].map(
    ([, address = '', port, name = '', pid = '']) => ({
      address,
      port: Number(port),
      name: asName(name),
      pid,
    }),
  )
}

/** The source address of a connection from this host to `address`. Undefined for a name (exit code 1), and without a route (2). */
export const sourceTowards = async (host: Host, address: string): Promise<string | undefined> =>
  validAddresses(
    (await host.output(sh`ip -o route get ${address} || [ $? -le 2 ]`)).match(/(?<= src )\S+/g),
  )[0]
