import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import type { Manifest } from '../../../../../runbooks/etcd/backup/manifest.ts'
import { requireSameCluster, snapshotAt, snapshotHash } from '../../../../../runbooks/etcd/backup/snapshot.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { manifestAt } from '../../../../simulation/backups.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { needs } from '../../../../simulation/needs.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const place = temporaryFolder()

const database = Buffer.alloc(3 * 4096, 'etcd')
const valid = Buffer.concat([database, createHash('sha256').update(database).digest()])
const manifest = manifestAt('06:00', {}, valid)

/** Writes a snapshot and its optional manifest, and reads them. */
const read = (content: Buffer, change?: Partial<Manifest>) => {
  const base = join(temporaryFolder(), 'snapshot')
  writeFileSync(`${base}.db`, content)
  if (change) writeFileSync(`${base}.json`, JSON.stringify({ ...manifest, ...change }))
  return snapshotAt(`${base}.db`)
}
const refuses = (work: () => unknown, words = /./) =>
  assert.throws(
    work,
    (error: Problem) => error.exit === 2 && words.test(error + JSON.stringify(error.details)),
  )

test('a valid snapshot is read with or without a manifest', () => {
  const found = read(valid, {})
  assert.deepEqual([found.size, found.sha256, found.manifest], [valid.length, manifest.sha256, manifest])
  assert.equal(read(valid).manifest, undefined)
})

test('any flipped bit and any truncation is detected', slowTest(), async () => {
  const isDetected = (at: number, bit: number) => {
    const flipped = Buffer.from(valid)
    flipped[at]! ^= 1 << bit
    refuses(() => read(flipped))
    refuses(() => read(valid.subarray(0, at)))
  }
  await fc.assert(fc.property(fc.nat(valid.length - 1), fc.nat(7), isDetected), { numRuns: 50 })
})

test('a chunk may end anywhere, also inside the checksum', () => {
  for (const length of [1, 7, 4096, valid.length - 1]) {
    const hash = snapshotHash(valid.length)
    for (let at = 0; at < valid.length; at += length) hash.update(valid.subarray(at, at + length))
    assert.equal(hash.digest(), manifest.sha256)
  }
})

test('the error names what is wrong with a snapshot', () => {
  refuses(() => read(Buffer.alloc(0)), /it is empty/)
  refuses(() => read(valid.subarray(0, -7)), /not a valid size/)
  refuses(() => read(Buffer.concat([valid, Buffer.alloc(512)])), /checksum does not match/)
  refuses(() => read(database), /no checksum at its end/)
  refuses(() => read(gzipSync(valid)), /compressed with gzip. Unpack it first/)
  refuses(() => read(valid, { sha256: '0'.repeat(64) }), /expects 0{64}/)
  refuses(() => snapshotAt(join(place, 'missing')), /There is no file/)
  refuses(() => snapshotAt(place), /is not a file/)
})

test('a snapshot of another or an unknown cluster needs --foreign', () => {
  for (const snapshot of [read(valid, { cluster: 'prod' }), read(valid)]) {
    refuses(() => requireSameCluster(snapshot, cluster(), false), /--foreign/)
    requireSameCluster(snapshot, cluster(), true)
  }
  requireSameCluster(read(valid, {}), cluster(), false)
})

test('the printed command turns a copied database file into a snapshot', needs('openssl'), () => {
  const path = join(place, 'copied db')
  writeFileSync(path, database)
  assert.throws(
    () => snapshotAt(path),
    ({ details }: Problem) => {
      execSync(/^openssl .*/m.exec(adviceText(details.next))![0])
      return true
    },
  )
  assert.equal(snapshotAt(`${path}.snapshot`).sha256, manifest.sha256)
})
