import { connect } from 'node:net'
import { eventually, type Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

/** An unused address in the lab's network. */
const virtualIn = (text: string): string =>
  `${/^ {6}lb1: (\d+\.\d+\.\d+)\./m.exec(text)?.[1] ?? 'no load balancer'}.100`

/** The inventory of a lab with a virtual address for its load balancers. */
export const withVirtualAddress = (text: string): string =>
  text.replace(/^ {4}loadBalancers:\n/m, `    virtualAddress: ${virtualIn(text)}\n$&`)

const virtualOf = ({ address, balancers }: Testbed): string => address(balancers[0]!).replace(/\d+$/, '100')

const accepts = (host: string): Promise<boolean> =>
  new Promise(resolve => {
    const socket = connect({ host, port: 2379, timeout: 200 })
    const end = (result: boolean) => {
      socket.destroy()
      resolve(result)
    }
    socket.once('connect', () => end(true))
    socket.once('timeout', () => end(false))
    socket.once('error', () => end(false))
  })

const holder = (testbed: Testbed): Promise<string> =>
  eventually('one load balancer holds the virtual address', async () => {
    for (const host of testbed.balancers)
      if (await testbed.network(host, 'ip', '-o', 'addr', 'show', 'to', virtualOf(testbed))) return host
    return undefined
  })

/** Three missed advertisements plus the skew time (RFC 9568, 6.1), on a busy machine. */
const TAKEOVER_MS = 6000

let lost = ''
let took = 0

/** N47: the holder of the virtual IP fails. */
export const takeover: Nemesis[] = [
  {
    id: 'N47',
    title: 'The load balancer that holds the virtual IP loses power, and clients have no other endpoint',
    run: { book: 'status' },
    when: 'before',
    load: testbed => ({ only: [virtualOf(testbed)] }),
    inject: async testbed => {
      lost = await holder(testbed)
      await testbed.lab.faults.off(lost)
      const from = performance.now()
      await eventually('the virtual address answers again', () => accepts(virtualOf(testbed)))
      took = Math.round(performance.now() - from)
    },
    check: async () => {
      if (took > TAKEOVER_MS) throw new Error(`the virtual address was away for ${took} ms`)
      return `taken over within ${took} ms`
    },
    heal: ({ lab }) => lab.faults.boot(lost),
    exits: [1],
    says: [/lb\d.*(reach|answer)/i, /next: /],
    gapMs: 10_000,
  },
]
