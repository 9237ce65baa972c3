import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { program } from '../lab.ts'
import { errorOf, mustRun, outputOf, runToEnd } from '../run.ts'
import { eventually, putMegabytes, shell, type Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

const FULL = 'etcd2'
const DATA = `/var/lib/etcd/${FULL}.etcd`

/** Moves a member's data to a small file system. */
const ontoSmallDisk = (testbed: Testbed) =>
  shell(
    testbed,
    FULL,
    `systemctl stop etcd; cp -a ${DATA} /root/kept
     mount -t tmpfs -o size=200m,mode=0700,uid=$(id -u etcd),gid=$(id -g etcd) tmpfs ${DATA}
     cp -a /root/kept/. ${DATA}/; systemctl start etcd`,
  )

/** A restart of etcd can free space, so the filler keeps growing. */
const keepDiskFull = (testbed: Testbed) => {
  const fill = `cat /dev/zero >>${DATA}/filler 2>/dev/null || :`
  return shell(testbed, FULL, `${fill}; systemd-run --unit filler sh -c 'while sleep 0.1; do ${fill}; done'`)
}

const backToItsDisk = (testbed: Testbed) =>
  shell(
    testbed,
    FULL,
    `mountpoint -q ${DATA} || exit 0
     systemctl stop filler || :
     rm -f ${DATA}/filler; systemctl stop etcd; rm -rf /root/kept; cp -a ${DATA} /root/kept; umount ${DATA}
     mv ${DATA} ${DATA}.before; mv /root/kept ${DATA}; rm -rf ${DATA}.before; systemctl start etcd`,
  )

const restartsOf = async ({ inside }: Testbed, host: string): Promise<number> =>
  Number(await inside(host, 'systemctl', 'show', '-p', 'NRestarts', '--value', 'etcd'))

const serves = ({ inside }: Testbed, host: string) =>
  eventually(
    `${host} is healthy again`,
    async () => {
      const address = '--endpoints=https://127.0.0.1:2379'
      return !!(await inside(host, '/opt/etcd/bin/etcdctls', address, 'endpoint', 'health'))
    },
    60,
  )

/** The lab's backup.fetchTo. */
const folderOf = ({ lab }: Testbed) => join(dirname(lab.inventory), 'backups', lab.name)
const BACKUP = { book: '08-backup', flags: ['--now', '--yes', '--wait', '2m'] }

/** Names of what was fetched, each with its SHA-256. */
const fetched = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile() && !['filler', '.gitignore'].includes(entry.name))
    .map(
      ({ parentPath, name }) =>
        `${name} ${createHash('sha256')
          .update(readFileSync(`${parentPath}/${name}`))
          .digest('hex')}`,
    )
    .sort()

let before: string[] = []

/** N14, N16: a full disk on a member, and on the operator's machine. */
export const disks: Nemesis[] = [
  {
    id: 'N14',
    title: 'The disk of a member is full during status and a configuration change',
    run: { book: 'status' },
    when: 'before',
    prepare: async testbed => {
      await ontoSmallDisk(testbed)
      await serves(testbed, FULL)
    },
    inject: async testbed => {
      const before = await restartsOf(testbed, FULL)
      await keepDiskFull(testbed)
      // The WAL has preallocated space, but the database can reuse only free pages.
      await putMegabytes(testbed, 24)
      await eventually('etcd fails on it', async () => (await restartsOf(testbed, FULL)) > before, 90)
    },
    check: async testbed => {
      testbed.change()
      const run = await runToEnd('04-cluster', testbed.lab.inventory, ['--yes'])
      const text = outputOf(run)
      if (run.exit !== 1 && run.exit !== 5) throw new Error(`a change ended with ${run.exit}: ${text}`)
      if (!text.includes(FULL)) throw new Error(`the change does not name ${FULL}: ${text}`)
      return `a change then: exit ${run.exit}, ${errorOf(run)}`
    },
    heal: async testbed => {
      await backToItsDisk(testbed)
      await serves(testbed, FULL)
      await runToEnd('04-cluster', testbed.lab.inventory, ['--yes'])
    },
    exits: [1],
    says: [/etcd2/, /100 %|no space left/],
    // The member may be the leader when it fails.
    gapMs: 15_000,
  },
  {
    id: 'N16',
    title: 'The operator’s disk is full while a backup is fetched',
    run: BACKUP,
    when: 'before',
    prepare: async testbed => {
      const folder = folderOf(testbed)
      mkdirSync(folder, { recursive: true })
      await program('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', folder])
      await mustRun(testbed.lab, BACKUP.book, BACKUP.flags)
      before = fetched(folder)
      if (before.length !== 2) throw new Error(`a snapshot and its manifest were expected: ${before}`)
    },
    inject: async testbed => {
      try {
        writeFileSync(`${folderOf(testbed)}/filler`, Buffer.alloc(70_000_000))
      } catch {
        // That is what it is for.
      }
    },
    check: async testbed => {
      const now = fetched(folderOf(testbed))
      if (`${now}` !== `${before}`) throw new Error(`before: ${before}; now: ${now}`)
    },
    heal: testbed => program('umount', [folderOf(testbed)]).then(() => undefined),
    exits: [1],
    says: [/no room|no space left/, /free|make room/],
    gapMs: 3000,
  },
]
