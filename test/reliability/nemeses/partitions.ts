import { setTimeout as sleep } from 'node:timers/promises'
import { eventually, shell, type Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

const CHANGE = 'a configuration change'
const PEERS = ['-p', 'tcp', '-m', 'multiport', '--ports', '2379,2380']

/** Drops packets between members with these iptables arguments. */
const drop = (
  testbed: Testbed,
  host: string,
  chain: 'INPUT' | 'OUTPUT',
  ...words: string[]
): Promise<string> => testbed.network(host, 'iptables', '-I', chain, ...PEERS, ...words, '-j', 'DROP')

const from = ({ address }: Testbed, host: string) => ['-s', address(host)]
const to = ({ address }: Testbed, host: string) => ['-d', address(host)]

const open = async ({ members, network, lab }: Testbed): Promise<void> => {
  for (const host of members) {
    await lab.faults.heal(host)
    await network(host, 'iptables', '-F')
  }
}

/** The highest count of leader changes on any member. */
const leaderChanges = async ({ members, network }: Testbed): Promise<number> => {
  const terms = await Promise.all(
    members.map(async host => {
      const page = await network(host, 'curl', '-s', '-m', '2', 'http://127.0.0.1:2381/metrics')
      return Number(/^etcd_server_leader_changes_seen_total (\d+)/m.exec(page)?.[1] ?? 0)
    }),
  )
  return Math.max(...terms)
}

let before = 0

/** N8, N9, N13: partitions and packet loss. */
export const partitions: Nemesis[] = [
  {
    id: 'N8',
    title: 'The leader is cut off from the other members',
    run: { book: 'status' },
    when: 'before',
    inject: async testbed => {
      const cut = await testbed.leader()
      await testbed.lab.faults.cut(cut)
      await eventually('another member leads', async () => (await testbed.leader()) !== cut)
    },
    heal: open,
    exits: [1],
    says: [/etcd\d/, /next: /],
    gapMs: 5000,
  },
  {
    id: 'N8 change',
    title: `The leader is cut off from the other members before ${CHANGE}`,
    when: 'before',
    inject: async testbed => {
      const cut = await testbed.leader()
      await testbed.lab.faults.cut(cut)
      await eventually('another member leads', async () => (await testbed.leader()) !== cut)
    },
    heal: open,
    exits: [1, 5],
    says: [/etcd\d/],
    gapMs: 5000,
  },
  {
    id: 'N9',
    title: `The leader receives no peer traffic during ${CHANGE}, for eight seconds`,
    inject: async testbed => {
      before = await leaderChanges(testbed)
      const leader = await testbed.leader()
      for (const other of testbed.members.filter(host => host !== leader))
        await drop(testbed, leader, 'INPUT', ...from(testbed, other))
      await sleep(8000)
      await open(testbed)
    },
    heal: open,
    // The isolated member and the restarting member are a majority. The run refuses if it detects that in time.
    exits: [0, 5],
    says: [/only 1 of 3 members would be left/],
    check: async testbed => `${(await leaderChanges(testbed)) - before} changes of the leader`,
    gapMs: 20_000,
  },
  {
    id: 'N9 ring',
    title: `Two members cannot connect to each other, before and during ${CHANGE}`,
    when: 'before',
    inject: async testbed => {
      await drop(testbed, 'etcd1', 'INPUT', ...from(testbed, 'etcd3'))
      await drop(testbed, 'etcd1', 'OUTPUT', ...to(testbed, 'etcd3'))
      await sleep(8000)
    },
    heal: open,
    exits: [1, 5],
    says: [/etcd\d/],
    gapMs: 5000,
    // A member that is cut off from the leader cannot join, so its restart and its rollback both time out.
    withinMs: 600_000,
  },
  {
    id: 'N13',
    title: `30 % of the packets between members are lost during ${CHANGE}`,
    inject: async testbed => {
      const randomly = ['-m', 'statistic', '--mode', 'random', '--probability', '0.3']
      for (const host of testbed.members)
        for (const other of testbed.members.filter(other => other !== host))
          await drop(testbed, host, 'INPUT', ...from(testbed, other), ...randomly)
    },
    heal: async testbed => {
      await open(testbed)
      // TCP has backed off, so the connections recover only after a while.
      const etcdctl = (words: string) => shell(testbed, 'etcd1', `/opt/etcd/bin/etcdctls ${words} 2>&1`)
      await eventually('all members are healthy', () => etcdctl('endpoint health --cluster'), 120)
      const list = await etcdctl('member list')
      if (list.trim().split('\n').length !== 3) throw new Error(`a member is gone: ${list}`)
    },
    exits: [0, 1, 5],
    says: [/etcd\d/],
    gapMs: 20_000,
    // Each member's health check can take its full timeout, and so can the peers' check.
    withinMs: 900_000,
  },
]
