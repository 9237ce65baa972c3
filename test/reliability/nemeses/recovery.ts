import { mustRun } from '../run.ts'
import { eventually, shell, type Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

const LOST = 'etcd2'
const REJOIN = { book: '11-members', flags: ['--yes', '--wait', '2m'] }
const DATA = `/var/lib/etcd/${LOST}.etcd/member`

/** Changes bytes in a member's file while it is stopped, and starts it again: it does not come up. */
const spoil = async (testbed: Testbed, file: string): Promise<void> => {
  await shell(
    testbed,
    LOST,
    `systemctl stop etcd
     for file in ${DATA}/${file}; do dd if=/dev/urandom of="$file" bs=4096 count=4 conv=notrunc 2>/dev/null; done
     systemctl start --no-block etcd`,
  )
  await eventually(`${LOST} does not come up`, async () => {
    const state = await testbed.inside(LOST, 'systemctl', 'show', '-p', 'SubState,NRestarts', 'etcd')
    return !/NRestarts=0/.test(state) || /failed|auto-restart/.test(state)
  })
}

/** As docs/restore.md has it: under another name its data is out of the way. */
const putAside = (testbed: Testbed) =>
  shell(testbed, LOST, `systemctl stop etcd; mv /var/lib/etcd/${LOST}.etcd /var/lib/etcd/${LOST}.spoiled.$$`)

/** Data that is of no use any more. */
const lose = async (testbed: Testbed, file: string): Promise<void> => {
  await spoil(testbed, file)
  await putAside(testbed)
}

/** A line for each member that the cluster lists. */
const listed = async ({ inside }: Testbed): Promise<string[]> =>
  (await inside('etcd1', '/opt/etcd/bin/etcdctls', 'member', 'list')).trim().split('\n')

/** @throws Error unless all members vote, and no others are listed */
const allVote = async (testbed: Testbed): Promise<undefined> => {
  const lines = await listed(testbed)
  if (lines.length !== testbed.members.length || !lines.every(line => /, started, .*, false$/.test(line)))
    throw new Error(`not every member votes: ${lines.join('\n')}`)
  return undefined
}

const BLOCKED = ['INPUT', 'OUTPUT'].map(chain => [chain, '-p', 'tcp', '--dport', '2380', '-j', 'REJECT'])

/** N27, N28: a member whose data is spoiled, and one that comes back but never gets to its peers. */
export const recovery: Nemesis[] = [
  {
    id: 'N27 · status',
    title: 'The database of a member is spoiled, and somebody looks at the cluster; then it is brought back',
    run: { book: 'status' },
    when: 'before',
    inject: testbed => spoil(testbed, 'snap/db'),
    heal: async testbed => {
      await putAside(testbed)
      await mustRun(testbed.lab, REJOIN.book, REJOIN.flags)
    },
    exits: [1],
    says: [new RegExp(`${LOST} cannot start: it has a corrupt database`), /next: /],
    gapMs: 10_000,
  },
  {
    id: 'N27',
    title: 'The write-ahead log of a member is spoiled, and it is brought back as the runbook says',
    run: REJOIN,
    when: 'before',
    inject: testbed => lose(testbed, 'wal/*.wal'),
    check: allVote,
    exits: [0],
    gapMs: 10_000,
  },
  {
    id: 'N28',
    title: 'A member is to come back, and can’t reach its peers',
    run: REJOIN,
    when: 'before',
    inject: async testbed => {
      await lose(testbed, 'snap/db')
      for (const rule of BLOCKED) await testbed.network(LOST, 'iptables', '-I', ...rule)
    },
    check: async testbed => {
      const lines = await listed(testbed)
      if (lines.filter(line => line.endsWith(', false')).length !== 2)
        throw new Error(`the quorum grew for a member that is not there: ${lines.join('\n')}`)
      return undefined
    },
    heal: async ({ network }) => {
      for (const rule of BLOCKED) await network(LOST, 'iptables', '-D', ...rule)
    },
    exits: [1, 5],
    says: [new RegExp(LOST)],
    gapMs: 10_000,
  },
]
