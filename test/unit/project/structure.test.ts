import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { definedIn } from '../../../lib/ssh/shell-functions.ts'
import { SHELL_FILES } from '../../../runbooks/etcd/launcher/shell-files.ts'
import { ROOT } from '../../lab/paths.ts'
import { shellFunctions } from '../../simulation/sandbox.ts'

const typeScriptIn = (folder: string) =>
  readdirSync(ROOT + folder, { recursive: true })
    .map(path => `${folder}/${path}`)
    .filter(path => path.endsWith('.ts'))

const sources = new Map(
  ['lib', 'runbooks'].flatMap(typeScriptIn).map(path => [path, readFileSync(ROOT + path, 'utf8')]),
)
const importsOf = (path: string) =>
  [...sources.get(path)!.matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(([, to]) => join(dirname(path), to!))

test('no files import each other in a circle, not even for types', () => {
  const done = new Set<string>()
  const visit = (path: string, trail: string[]) => {
    assert.ok(!trail.includes(path), [...trail, path].join(' → '))
    if (!done.has(path)) for (const next of importsOf(path)) visit(next, [...trail, path])
    done.add(path)
  }
  for (const path of sources.keys()) visit(path, [])
})

/** The folders from the bottom to the top. */
const LAYERS = [
  'lib/',
  ...'inventory pki config cluster install backup network clients health service launcher'
    .split(' ')
    .map(folder => `runbooks/etcd/${folder}/`),
  'runbooks/etcd/index.ts',
  'runbooks/',
]
const layerOf = (path: string) => LAYERS.findIndex(layer => path.startsWith(layer))
/** `09-restore` for that script and for its tasks. */
const runbookOf = (path: string) => /^runbooks\/(?:tasks\/)?([^/.]+)/.exec(path)?.[1]

const mayUse = (from: string, to: string) =>
  layerOf(to) <= layerOf(from) && (!to.startsWith('runbooks/tasks/') || runbookOf(from) === runbookOf(to))

test('a file imports only from its own layer and from lower layers, and from no tasks of another runbook', () => {
  const paths = [...sources.keys()]
  const withoutLayer = paths.filter(
    path => path.startsWith('runbooks/etcd/') && LAYERS[layerOf(path)] === 'runbooks/',
  )
  const wrong = paths.flatMap(from =>
    importsOf(from).flatMap(to => (mayUse(from, to) ? [] : `${from} → ${to}`)),
  )
  assert.deepEqual([...withoutLayer, ...wrong], [])
})

test('the unit tests of each file are in the folder that architecture.md names', () => {
  const tested = new Set(
    typeScriptIn('test/unit').flatMap(path => (path.endsWith('.test.ts') ? dirname(path) : [])),
  )
  const folderOf = (path: string) => {
    const isScript = /^runbooks\/(tasks\/|[^/]+$)/.test(path)
    return `test/unit/${isScript ? `runbooks/${runbookOf(path)}` : dirname(path)}`
  }
  // That file only exports the names of other files.
  const wanted = new Set(
    sources.keys().flatMap(path => (path === 'runbooks/etcd/index.ts' ? [] : [folderOf(path)])),
  )
  assert.deepEqual([...wanted.difference(tested)], [])
})

test('the unit tests and the reliability suite share only the simulation', () => {
  const imports = (folder: string, pattern: RegExp) =>
    typeScriptIn(folder).filter(path => pattern.test(readFileSync(ROOT + path, 'utf8')))
  const testsOfTools = /^test\/unit\/(test-tools|project)\//
  assert.deepEqual(
    [
      ...imports('test/simulation', /from '[./]+(unit|reliability)\//),
      ...imports('test/reliability', /from '[./]+unit\//),
      ...imports('test/unit', /from '[./]+reliability\//).filter(path => !testsOfTools.test(path)),
    ],
    [],
  )
})

/** The files that change local files without the store of a run, and what they change. Nothing of that is in pki/. */
const OTHER_WRITERS = {
  'lib/output/run-record.ts': 'the records of runs',
  'lib/ssh/key-files.ts': 'the copy of a pasted key in a scratch directory',
  'lib/store/disk.ts': 'what the store names',
  'lib/util/durable.ts': 'what its callers name',
  'lib/util/scratch.ts': 'a temporary directory',
  'lib/util/untracked.ts': 'what its callers name',
  'runbooks/etcd/backup/fetch.ts': 'fetched backups',
  'runbooks/etcd/backup/restic/new-files.ts': 'the files of init, and known hosts',
  'runbooks/etcd/cluster/bootstrap-record.ts': 'the marker file next to the fetched backups',
  'runbooks/etcd/network/monitoring-files.ts': 'the files for Prometheus',
  'runbooks/tasks/17-adopt/from.ts': 'the inventory',
  'runbooks/tasks/init/secrets.ts': 'a password in a scratch directory',
}
const WRITES =
  /\b(write|writeFile|appendFile|mkdir|rm|rmdir|unlink|rename|cp|copyFile|chmod|chown|link|symlink|truncate|utimes)Sync\b|(?<!\.)\b(replaceFile|writeOnce|makeUntracked)\(|createWriteStream|node:fs\/promises|\bfs\.\w+\(/

const filesWith = (pattern: RegExp) =>
  [...sources].flatMap(([path, text]) => (pattern.test(text) ? path : [])).sort()

test('only the store of a run changes pki/', () => {
  const writers = filesWith(WRITES).filter(path => path !== 'lib/store/store.ts')
  assert.deepEqual(writers, Object.keys(OTHER_WRITERS))
  assert.deepEqual(filesWith(/\bcreateStore\(/), ['lib/steps/open-run.ts', 'lib/store/store.ts'])
})

test('only the fetch of pki/ and 17-adopt --from work without the lock', () => {
  assert.deepEqual(filesWith(/\bwithoutLock\(/), [
    'runbooks/17-adopt.ts',
    'runbooks/etcd/backup/restic/pki.ts',
  ])
})

test('only the runbooks of operators import etcd/index.ts', () => {
  const importers = [...sources.keys()].filter(path => importsOf(path).includes('runbooks/etcd/index.ts'))
  assert.deepEqual(
    importers.filter(path => !/^runbooks\/[2-9]\d-/.test(path)),
    [],
  )
})

test('shell functions are called in the same direction', () => {
  const definitions = [...SHELL_FILES].flatMap(([path, text]) =>
    // Names without an underscore are also ordinary words.
    definedIn(text).flatMap(name => (name.includes('_') ? [{ name, path }] : [])),
  )
  const wrong = [...sources, ...SHELL_FILES].flatMap(([caller, text]) => {
    const words = new Set(text.replace(/^ *(\/\/|\/?\*).*/gm, '').match(/\w+/g))
    return definitions.flatMap(({ name, path }) =>
      words.has(name) && !mayUse(caller, path) ? `${caller} → ${name} in ${path}` : [],
    )
  })
  assert.deepEqual(wrong, [])
})

test('no two files define the same shell function: the later would silently take its place', () => {
  const names = [...shellFunctions().matchAll(/^(\w+)\(\)/gm)].map(([, name]) => name)
  assert.ok(names.length > 50)
  assert.deepEqual(
    names.filter((name, at) => names.indexOf(name) !== at),
    [],
  )
})

test('the guide has each name that etcd/index.ts exports', async () => {
  const guide = readFileSync(`${ROOT}docs/own-runbook.md`, 'utf8')
  const code = guide
    .match(/(`+).+?\1/gs)!
    .join(' ')
    .match(/\w+/g)!
  const names = Object.keys(await import('../../../runbooks/etcd/index.ts'))
  assert.deepEqual(
    names.filter(name => !code.includes(name)),
    [],
  )
})

/** The lines of the product that match, each with its file. */
const linesWith = (pattern: RegExp) =>
  [...sources].flatMap(([path, text]) =>
    text.split('\n').flatMap(line => (pattern.test(line) ? `${path}: ${line.trim()}` : [])),
  )

test('only messages use the name of the running runbook: a condition asks for a trait', () => {
  const outsideOfMessage = /(?<!\$\{[^}]*)\brun\.name\b/
  const destructured = /\{[^{}]*(?<![.\w])name\b[^{}]*\}(: \w*Run\b| = run$)/
  const compared = /\bname [!=]== '\d\d-|\d\]-.*\.test\(name\)/
  assert.deepEqual([outsideOfMessage, destructured, compared].flatMap(linesWith), [])
})

test('only all.ts includes the whole of 06-tls and 07-haproxy, which migrate and revoke', () => {
  const includers = [...sources].flatMap(([path, text]) =>
    /include\((tls|haproxy)\b/.test(text) ? path : [],
  )
  assert.deepEqual(
    includers.filter(path => !/^runbooks\/[2-9]\d-/.test(path)),
    ['runbooks/all.ts'],
  )
})
