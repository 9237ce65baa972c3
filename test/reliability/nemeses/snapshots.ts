import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { clusterOf } from '../../lab/paths.ts'
import { mustRun } from '../run.ts'
import type { Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

const FOLDER = join(tmpdir(), `reliability-snapshots-${process.pid}`)
const BAD = join(FOLDER, 'snapshot.db')
/** Next to a snapshot. */
export const manifest = (snapshot: string) => snapshot.replace(/db$/, 'json')

/** Fetches a snapshot, once for each lab. */
export const snapshotOf = async ({ lab }: Testbed): Promise<string> => {
  const folder = join(dirname(lab.inventory), 'backups', clusterOf(lab.name))
  const newest = () => {
    try {
      return (
        readdirSync(folder)
          .filter(name => name.endsWith('.db'))
          // Sort by the time, which follows the member's name.
          .sort((a, b) => a.slice(-19).localeCompare(b.slice(-19)))
          .at(-1)
      )
    } catch {
      return undefined
    }
  }
  if (!newest()) {
    await mustRun(lab, '08-backup', ['--now', '--yes', '--wait', '2m'])
  }
  return join(folder, newest()!)
}

const offset = (bytes: Buffer): Buffer => {
  const other = Buffer.from(bytes)
  other[Math.floor(other.length / 3)]! ^= 4
  return other
}

const SNAPSHOTS: [id: string, title: string, bad: (good: Buffer) => Buffer, says: RegExp][] = [
  ['N33', 'one bit is flipped', offset, /sha256|checksum|trailer|changed/i],
  [
    'N33 · truncated',
    'half of it is missing',
    good => good.subarray(0, good.length / 2),
    /truncated|not a snapshot|size/i,
  ],
  [
    'N33 · copied',
    'its checksum is missing',
    good => good.subarray(0, good.length - 32),
    /checksum|copied|hash/i,
  ],
  ['N33 · empty', 'it is empty', () => Buffer.alloc(0), /empty/i],
  [
    'N33 · other',
    'the file is not a snapshot',
    () => Buffer.from('#!/bin/sh\necho hello\n'.repeat(500)),
    /snapshot/i,
  ],
  ['N33 · gz', 'it is compressed', good => gzipSync(good), /gz|compressed|snapshot/i],
  ['N34', 'it is of another cluster', good => good, /of the cluster prod/],
]

/** The manifest to test with. */
const manifestOf = (id: string, text: string): string =>
  id === 'N34' ? text.replace(/"cluster": ?"[^"]*"/, '"cluster":"prod"') : text

/** N33, N34: a bad snapshot is refused before any member stops. */
export const snapshots = (cluster: string): Nemesis[] =>
  SNAPSHOTS.map(([id, title, bad, says]) => ({
    id,
    title: `A restore starts, and ${title}`,
    run: { book: '09-restore', flags: ['--snapshot', BAD, '--confirm-cluster', cluster] },
    again: { book: 'status' },
    when: 'before',
    prepare: async testbed => {
      const good = await snapshotOf(testbed)
      mkdirSync(FOLDER, { recursive: true, mode: 0o700 })
      copyFileSync(good, BAD)
      writeFileSync(manifest(BAD), manifestOf(id, readFileSync(manifest(good), 'utf8')))
    },
    inject: async () => writeFileSync(BAD, bad(readFileSync(BAD))),
    heal: async () => rmSync(FOLDER, { recursive: true, force: true }),
    exits: [2],
    says: [says],
    gapMs: 5000,
  }))
