import assert from 'node:assert/strict'
import fs, { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { relative } from 'node:path'
import { type TestContext, test } from 'node:test'
import { disk } from '../../../../lib/store/disk.ts'
import { createStore, READ_ONLY_STORE, type Store } from '../../../../lib/store/store.ts'
import { filesAndTimes } from '../../../simulation/plan.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const site = (obstacle?: Error) => {
  const root = temporaryFolder()
  mkdirSync(`${root}/web/old`, { recursive: true, mode: 0o750 })
  for (const name of ['serials', 'web/key', 'web/old/key']) writeFileSync(`${root}/${name}`, name)
  const cache = new Map<string, unknown>()
  const store = createStore(
    disk,
    () => obstacle,
    () => cache,
  )
  return { root, store }
}

const CHANGES: Record<string, (store: Store, root: string) => void> = {
  'replace a file': (store, root) => store.write(`${root}/serials`, 'new'),
  'create a file and its directories': (store, root) => store.writeOnce(`${root}/a/b/c`, 'new', 0o400),
  'remove a file': (store, root) => store.remove(`${root}/web/key`),
  'move a file over another': (store, root) => store.move(`${root}/web/key`, `${root}/serials`),
  'move a directory': (store, root) => store.move(`${root}/web`, `${root}/revoked/web`),
  'create a removed directory again': (store, root) => {
    store.remove(`${root}/web`)
    store.write(`${root}/web/old/password`, 'new')
  },
  'swap a directory': (store, root) => {
    store.makeUntracked(`${root}/.part`)
    store.move(`${root}/web`, `${root}/web.before`)
    store.move(`${root}/.part`, `${root}/web`)
  },
  'change a mode': (store, root) => store.makePrivate(`${root}/web`),
}

/** Each path with its mode, and each file with its text. */
const contentOf = (store: Store, directory: string): unknown[] =>
  store
    .list(directory)
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map(({ name, type }) => {
      const path = `${directory}/${name}`
      return [
        name,
        store.stat(path)!.mode,
        type === 'directory' ? contentOf(store, path) : store.textOf(path),
      ]
    })

for (const [name, change] of Object.entries(CHANGES)) {
  test(`${name}: a draft reads like the disk afterwards, and leaves the disk alone`, () => {
    const { root, store } = site()
    const [before, draft] = [filesAndTimes(root), store.draft().draft()]
    change(draft, root)
    const planned = contentOf(draft, root)
    assert.deepEqual(filesAndTimes(root), before)
    assert.notDeepEqual(contentOf(store, root), planned)
    change(store, root)
    assert.deepEqual(contentOf(store, root), planned)
  })

  test(`${name}: it needs the lock`, () => {
    const { root, store } = site(new Error('locked'))
    const before = contentOf(store, root)
    assert.throws(() => change(store, root), /locked/)
    assert.throws(() => change(READ_ONLY_STORE, root), /the lock/)
    assert.deepEqual([store.isWritable(), contentOf(store, root)], [false, before])
  })

  test(`${name}: it ends the cache`, () => {
    const { root, store } = site()
    let reads = 0
    const read = () => store.cached('reads', () => ++reads)
    assert.deepEqual([read(), read()], [1, 1])
    change(store, root)
    assert.equal(read(), 2)
  })
}

test('a call that changes nothing needs no lock', () => {
  const { root, store } = site(new Error('locked'))
  writeFileSync(`${root}/.gitignore`, 'own')
  store.remove(`${root}/missing`)
  store.writeOnce(`${root}/serials`, 'new')
  store.makeUntracked(root)
})

test('new files and directories are private, and git ignores an untracked directory', () => {
  const { root, store } = site()
  store.makeUntracked(`${root}/pki/demo`)
  const modeOf = (name: string) => statSync(`${root}/${name}`).mode & 0o777
  assert.deepEqual(['pki', 'pki/demo', 'pki/demo/.gitignore'].map(modeOf), [0o700, 0o700, 0o600])
  assert.equal(readFileSync(`${root}/pki/demo/.gitignore`, 'utf8'), '*\n')
})

test('the list of all files follows a link to a directory, and a removal does not', () => {
  const { root, store } = site()
  symlinkSync(`${root}/web/old`, `${root}/linked`)
  symlinkSync(`${root}/serials`, `${root}/alias`)
  const all = store.filesBelow(root).map(({ name, type }) => `${name} ${type}`)
  assert.deepEqual(all.sort(), [
    'alias link',
    'linked/key file',
    'serials file',
    'web/key file',
    'web/old/key file',
  ])
  store.remove(`${root}/linked`)
  assert.deepEqual(readdirSync(`${root}/web/old`), ['key'])
})

/** The paths below `root` that `work` passes to fsync(2). */
const syncedBy = (t: TestContext, root: string, work: () => void): string[] => {
  const synced: string[] = []
  const { mock } = t.mock.method(fs, 'fsyncSync', (handle: number) => {
    synced.push(relative(root, fs.readlinkSync(`/proc/self/fd/${handle}`)).replace(/\.\w+\.part$/, '') || '.')
  })
  syncBuiltinESMExports()
  work()
  mock.restore()
  syncBuiltinESMExports()
  return synced
}

test('each change syncs all directories that it changes', t => {
  const { root, store } = site()
  const synced = (name: string) => syncedBy(t, root, () => CHANGES[name]!(store, root))
  assert.deepEqual(synced('create a file and its directories'), ['.', 'a', 'a/b/.c', 'a/b'])
  assert.deepEqual(synced('remove a file'), ['web'])
  assert.deepEqual(synced('change a mode'), ['web'])
  assert.deepEqual(synced('move a directory'), ['.', 'revoked', '.'])
})
