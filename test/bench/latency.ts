import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { createServer, Socket } from 'node:net'
import { ends } from '../lab/addresses.ts'
import { existing } from '../lab/state.ts'
import type { BenchCluster } from './lab.ts'

/** A proxy that adds latency. */
type Delayed = { port: number; close: () => Promise<void> }

/** Forwards each chunk after `delay` ms, but not before `there`. */
const carry = (from: Socket, to: Socket, delay: number, there: Promise<void>): void => {
  // Keep the order, even if timers fire out of order.
  let before = there
  const later = (act: () => void) => {
    const now = before
    before = new Promise<void>(resolve => setTimeout(resolve, delay)).then(() => now).then(act)
  }
  from.on('data', data => later(() => void (to.destroyed || to.write(data))))
  from.on('end', () => later(() => void to.end()))
  from.on('close', () => later(() => void to.destroy()))
  // A close event follows, and is forwarded.
  from.on('error', () => {})
}

/**
 * Proxies a loopback port to a host, and adds `roundTrip` ms. Connecting takes 1.5 round trips (RFC 9293, section 3.5).
 */
export const delayed = async (host: string, port: number, roundTrip: number): Promise<Delayed> => {
  const open = new Set<Socket>()
  const server = createServer({ noDelay: true, allowHalfOpen: true }, near => {
    const far = new Socket({ allowHalfOpen: true, noDelay: true })
    for (const socket of [near, far]) {
      open.add(socket)
      socket.on('close', () => open.delete(socket))
    }
    const connected = new Promise<void>(resolve => {
      for (const event of ['connect', 'error']) far.once(event, () => resolve())
    })
    setTimeout(() => far.connect({ host, port }), 1.5 * roundTrip)
    carry(near, far, roundTrip / 2, connected)
    carry(far, near, roundTrip / 2, Promise.resolve())
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('the proxy listens nowhere')
  return {
    port: address.port,
    close: async () => {
      for (const socket of open) socket.destroy()
      await new Promise(resolve => server.close(resolve))
    },
  }
}

/** Hosts that are farther away: an ssh configuration for them, and an environment in which `ssh` uses it. */
type Distance = { sshConfig: string; env: NodeJS.ProcessEnv; close: () => Promise<void> }

/** The same hosts behind proxies that delay, by `roundTrip` ms; addresses of etcd and HAProxy stay as they are. */
export const atDistance = async (setting: BenchCluster, roundTrip: number): Promise<Distance> => {
  const { lab, scratch } = setting
  const { slot, hosts } = existing(lab.name)
  const ways = await Promise.all(
    hosts.map(async ({ name, number }) => {
      const { address } = ends(slot, number)
      return { name, address, proxy: await delayed(address, 22, roundTrip) }
    }),
  )
  const directory = `${scratch}/distance-${roundTrip}`
  await mkdir(directory, { recursive: true })
  const sshConfig = `${directory}/config`
  const entries = ways.map(({ name, address, proxy }) =>
    [`Host ${name} ${address}`, 'HostName 127.0.0.1', `Port ${proxy.port}`, `HostKeyAlias ${address}`].join(
      '\n  ',
    ),
  )
  // The first value counts (ssh_config(5)), so these go before what the lab has for the same hosts.
  await writeFile(sshConfig, `${entries.join('\n')}\n${await readFile(setting.sshConfig, 'utf8')}`)
  // The runbooks use the operator's ssh configuration, so replace it.
  await writeFile(`${directory}/ssh`, `#!/bin/sh\nexec /usr/bin/ssh -F ${sshConfig} "$@"\n`, { mode: 0o755 })
  return {
    sshConfig,
    env: { PATH: `${directory}:${process.env['PATH']}` },
    close: async () => {
      await Promise.all(ways.map(({ proxy }) => proxy.close()))
    },
  }
}
