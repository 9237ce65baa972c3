import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { fetchBackup } from '../../../../../runbooks/etcd/backup/fetch.ts'
import { type Manifest, parseManifest } from '../../../../../runbooks/etcd/backup/manifest.ts'
import { manifestAt, withChecksum } from '../../../../simulation/backups.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../../simulation/fake-hosts.ts'
import { modeOf, temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const root = temporaryFolder()

const bytes = withChecksum(randomBytes(4096))
const manifest = manifestAt('06:25', {}, bytes)
const FILE = manifest.file

/** Fetches from a host that has this content. */
const fetch = async (fetchTo: string, of: Manifest, content: Buffer, asked: string[] = []) => {
  const spec = cluster()
  spec.backup.fetchTo = fetchTo
  const { members } = await fakeCluster(spec, () => script => {
    asked.push(script)
    return content.toString('latin1')
  })
  return (await fetchBackup(members[0]!, of, () => {})).path
}

test('a snapshot arrives whole, with its manifest, for its owner alone', async () => {
  const directory = join(root, 'good', 'demo')
  const path = await fetch(directory, manifest, bytes)
  assert.ok(readFileSync(path).equals(bytes))
  assert.deepEqual(parseManifest(readFileSync(path.replace(/db$/, 'json'), 'utf8')), manifest)
  assert.equal(modeOf(directory), '700')
  assert.equal(modeOf(path), '600')
  assert.deepEqual(readdirSync(directory).sort(), ['.gitignore', FILE, FILE.replace(/db$/, 'json')])
})

test('a truncated or changed copy leaves nothing behind', async () => {
  const flipped = Buffer.from(bytes)
  flipped[7]! ^= 1
  for (const [name, sent] of [
    ['cut', bytes.subarray(0, -1)],
    ['another', withChecksum(randomBytes(4096))],
    ['longer', Buffer.concat([bytes, bytes])],
    ['flipped', flipped],
  ] as const) {
    const directory = join(root, name)
    await assert.rejects(fetch(directory, manifest, sent), /is damaged/)
    assert.deepEqual(readdirSync(directory), ['.gitignore'])
  }
})

test('the partial copy of a killed run is replaced', async () => {
  const directory = temporaryFolder()
  writeFileSync(join(directory, `${FILE}.part`), 'half')
  const path = await fetch(directory, manifest, bytes)
  assert.ok(readFileSync(path).equals(bytes))
  assert.ok(!readdirSync(directory).includes(`${FILE}.part`))
})

test('a snapshot that does not fit is refused before anything is sent', async () => {
  const big = { ...manifest, size: Number.MAX_SAFE_INTEGER }
  const sent: string[] = []
  await assert.rejects(fetch(join(root, 'full'), big, bytes, sent), /has no room/)
  assert.deepEqual(sent, [])
})

test('a local backup is never replaced by another file with its name', async () => {
  const directory = temporaryFolder()
  const path = await fetch(directory, manifest, bytes)
  const forged = withChecksum(randomBytes(4096))
  await assert.rejects(fetch(directory, manifestAt('06:25', {}, forged), forged), { exit: 5 })
  assert.ok(readFileSync(path).equals(bytes))
  assert.equal(await fetch(directory, manifest, bytes), path)
})

test('a fetch stops at the size in the manifest', async () => {
  await assert.rejects(fetch(temporaryFolder(), manifest, Buffer.alloc(1e6)), ({ details }: Problem) =>
    /larger than the 4128 bytes/.test(details.because!),
  )
})
