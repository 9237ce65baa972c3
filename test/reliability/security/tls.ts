import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { isIPv4 } from 'node:net'
import { connect, type SecureVersion } from 'node:tls'
import { ends } from '../../lab/addresses.ts'
import { diskOf } from '../../lab/disk.ts'
import { existing, hostOf } from '../../lab/state.ts'
import type { Case } from '../case.ts'
import type { TestLab } from '../lab.ts'

/** A certificate with its key, PEM. */
type Pair = { cert: string; key: string }

/** A pair that a host has. */
const pairOf = (lab: TestLab, host: string, kind: 'client' | 'peer'): Pair => {
  const at = (name: string) =>
    readFileSync(`${diskOf(lab.name, host).root}/etc/etcd/ssl/${kind}/${name}`, 'utf8')
  return { cert: at('tls.crt'), key: at('tls.key') }
}

/** What a port answers to a `GET /version`: its status, or why there is none. */
const asked = (host: string, port: number, pair: Partial<Pair>): Promise<number | string> =>
  new Promise(resolve => {
    const asking = request(
      { host, port, path: '/version', rejectUnauthorized: false, agent: false, timeout: 5000, ...pair },
      answer => {
        answer.resume()
        resolve(answer.statusCode ?? 'no status')
      },
    )
    asking.on('error', error => resolve(error.message))
    asking.on('timeout', () => asking.destroy(new Error('no answer')))
    asking.end()
  })

/** Offers one TLS version, and returns the negotiated version or the error. */
const offered = (host: string, port: number, version: SecureVersion, pair: Partial<Pair>): Promise<string> =>
  new Promise(resolve => {
    const socket = connect(
      {
        host,
        port,
        minVersion: version,
        maxVersion: version,
        // OpenSSL disables old versions by default.
        ciphers: 'DEFAULT:@SECLEVEL=0',
        rejectUnauthorized: false,
        ...pair,
      },
      () => {
        resolve(socket.getProtocol() ?? 'none')
        socket.destroy()
      },
    )
    socket.on('error', error => resolve(error.message))
    socket.setTimeout(5000, () => socket.destroy(new Error('no answer')))
  })

const isLoopback = (address: string): boolean =>
  isIPv4(address) ? address.startsWith('127.') : address === '[::1]'

/** The listeners outside loopback in `ss -Hltn`, except ssh. */
export const reachablePorts = (sockets: string): number[] => {
  const open = [...sockets.matchAll(/^LISTEN +\d+ +\d+ +(\S+):(\d+) /gm)].flatMap(([, address = '', port]) =>
    isLoopback(address.replace(/%.*$/, '')) ? [] : [Number(port)],
  )
  return [...new Set(open)].filter(port => port !== 22).sort((a, b) => a - b)
}

const addressOf = (lab: TestLab, host: string): string => {
  const now = existing(lab.name)
  return ends(now.slot, hostOf(now, host).number).address
}

/** Each public port, and the certificate that it accepts. */
const PORTS: [host: string, port: number, whose: 'client' | 'peer'][] = [
  ['etcd1', 2379, 'client'],
  ['etcd2', 2380, 'peer'],
  ['lb1', 2379, 'client'],
]

/** @throws Error if the expectation fails */
const must = (so: boolean, sentence: string): void => {
  if (!so) throw new Error(sentence)
}

/** @throws Error unless each port actively rejects the pair */
const refuse = async (lab: TestLab, who: string, ports: typeof PORTS, pair: Partial<Pair>): Promise<void> => {
  for (const [host, port] of ports) {
    const answer = await asked(addressOf(lab, host), port, pair)
    must(/alert|certificate|reset|hang up/.test(String(answer)), `${host}:${port} says to ${who}: ${answer}`)
  }
}

/** Tests the TLS ports from outside. */
export const tlsCases = (lab: TestLab): Case[] => [
  {
    part: 'security',
    id: 'S5',
    title: 'Every port accepts TLS 1.2 and 1.3, and refuses 1.1 and 1.0',
    run: async () => {
      for (const [host, port, whose] of PORTS)
        for (const version of ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const) {
          const spoken = await offered(addressOf(lab, host), port, version, pairOf(lab, 'etcd1', whose))
          const expected = /1\.[23]$/.test(version) ? spoken === version : /alert.*version/.test(spoken)
          must(expected, `${host}:${port} says to ${version}: ${spoken}`)
        }
      return undefined
    },
  },
  {
    part: 'security',
    id: 'S6',
    title: 'No port answers without a certificate, and nothing else listens beyond loopback',
    run: async () => {
      await refuse(lab, 'no certificate', PORTS, {})
      for (const host of ['etcd1', 'etcd2', 'etcd3', 'lb1']) {
        const open = reachablePorts(await lab.on(host, ['ss', '-Hltn'])).join()
        must(open === (host === 'lb1' ? '2379' : '2379,2380'), `${host} listens on ${open}`)
      }
      return undefined
    },
  },
  {
    part: 'security',
    id: 'S7',
    title: "Clients' ports refuse a peer's certificate, and peers' ports a client's",
    run: async () => {
      for (const [host, port, whose] of PORTS) {
        const answer = await asked(addressOf(lab, host), port, pairOf(lab, 'etcd1', whose))
        // A peer certificate is valid only from its host's address (etcd docs, "Transport security model").
        const welcome = whose === 'peer' ? !/alert|certificate/.test(String(answer)) : answer === 200
        must(welcome, `${host}:${port} says to a good certificate: ${answer}`)
      }
      const [clients, peers] = (['client', 'peer'] as const).map(kind =>
        PORTS.filter(([, , whose]) => whose === kind),
      )
      await refuse(lab, "a peer's certificate", clients!, pairOf(lab, 'etcd1', 'peer'))
      await refuse(lab, "a client's certificate", peers!, pairOf(lab, 'etcd1', 'client'))
      return undefined
    },
  },
]
