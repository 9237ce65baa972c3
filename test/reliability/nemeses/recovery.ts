import { mustRun } from '../run.ts'
import { eventually, shell, type Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

const LOST = 'etcd2'
const REJOIN = { book: '11-members', flags: ['--yes', '--wait', '2m'] }
const DATA = `/var/lib/etcd/${LOST}.etcd/member`

/** Stops a member, corrupts a file, and tries to start it. */
const spoil = async (testbed: Testbed, file: string): Promise<void> => {
  await shell(
    testbed,
    LOST,
    `systemctl stop etcd
     for file in ${DATA}/${file}; do dd if=/dev/urandom of="$file" bs=4096 count=4 conv=notrunc 2>/dev/null; done
     systemctl start etcd --no-block`,
  )
  await eventually(`${LOST} does not come up`, async () => {
    const state = await testbed.inside(LOST, 'systemctl', 'show', '-p', 'SubState,NRestarts', 'etcd')
    return !/NRestarts=0/.test(state) || /failed|auto-restart/.test(state)
  })
}

/** Renames the member's data directory. */
const putAside = (testbed: Testbed) =>
  shell(testbed, LOST, `systemctl stop etcd; mv /var/lib/etcd/${LOST}.etcd /var/lib/etcd/${LOST}.spoiled.$$`)

/** Data that is no longer needed. */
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

/** N27, N28: corrupt data, and a joining member that cannot reach its peers. */
export const recovery: Nemesis[] = [
  {
    id: 'N27 · status',
    title: 'The database of a member is corrupt. After status, the member is replaced',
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
    title: 'The write-ahead log of a member is corrupt, and the printed advice recovers it',
    run: REJOIN,
    when: 'before',
    inject: testbed => lose(testbed, 'wal/*.wal'),
    check: allVote,
    exits: [0],
    gapMs: 10_000,
  },
  {
    id: 'N28',
    title: 'A joining member cannot reach its peers',
    run: REJOIN,
    prepare: testbed => lose(testbed, 'snap/db'),
    // Before the removal of the old member, the run refuses a blocked port.
    when: event => event.event === 'mutation' && event.phase === 'end' && event.step.endsWith('as a learner'),
    inject: async testbed => {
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
    exits: [1],
    says: [new RegExp(LOST)],
    gapMs: 10_000,
  },
]
