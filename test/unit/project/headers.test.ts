import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parse } from 'yaml'
import { read } from '../../../runbooks/etcd/inventory/load.ts'
import { DEFAULT_VERSION } from '../../../runbooks/etcd/inventory/releases.ts'
import { filesIn, textOf } from './docs/files.ts'

// The pages in docs/runbooks have the files of a real run. Another test fails if a template has changed since then.

const SCRIPTS = filesIn('runbooks', /^0[0-8]-[a-z]+\.ts$/).sort()
const pageOf = (script: string) => `docs/${script.replace(/ts$/, 'md')}`
const headerOf = (script: string) => /^(\/\/.*\n)*/.exec(textOf(script))![0].replace(/^\/\/ ?/gm, '')
const coreOf = (script: string) => /^The core of .*\n((?: {2}.*\n)+)/m.exec(headerOf(script))![1]!

const clusterWith = (line: string) => {
  const demo = { members: { etcd1: '10.0.0.11' }, ...parse(line) }
  return JSON.parse(JSON.stringify(read(JSON.stringify({ clusters: { demo } }), '/hosts.yaml')))
}

test('each header names its page', () => {
  assert.equal(SCRIPTS.length, 9)
  for (const script of SCRIPTS) assert.ok(headerOf(script).includes(pageOf(script)), script)
})

const valuesOf = (line: string) => ({ ...clusterWith(line)[0], hasDefaultVersion: undefined })

test('the inventory defaults in a header are those of the schema', () => {
  for (const script of SCRIPTS.filter(script => !script.includes('06-tls'))) {
    const [defaults] = /^Inventory defaults: `.*/m.exec(headerOf(script))!
    for (const [, line] of defaults.matchAll(/`(\w+: .*?)`/g))
      assert.deepEqual(valuesOf(line!), valuesOf(''), `${script}: ${line}`)
  }
})

test('the inventory accepts the example for more names', () => {
  const [, line] = /`(members: .*)`/.exec(headerOf('runbooks/05-pki.ts'))!
  assert.deepEqual(clusterWith(line!)[0].members[0].addresses, ['db.example.com'])
})

test('each line that a header shows of a file is in that file', () => {
  for (const name of ['02-unit', '04-cluster', '07-haproxy', '08-backup']) {
    const script = `runbooks/${name}.ts`
    const page = textOf(pageOf(script)).replace(/(?<=\/opt\/etcd\/)[\d.]+(?=\/)/g, DEFAULT_VERSION)
    const written = page.split('\n').map(line => line.trim())
    for (const line of coreOf(script)
      .replace(/\n {4}/g, ' ')
      .trim()
      .split(/\n */)) {
      const matches = (one: string) => (line.endsWith('…') ? one.startsWith(line.slice(0, -1)) : one === line)
      assert.ok(written.some(matches), `${script}: ${line}`)
    }
  }
})

test('the TLS sections in the header of 06-tls are those of etcd.yaml', () => {
  const file = parse(/```yaml\n(.*?)```/s.exec(textOf('docs/runbooks/04-cluster.md'))![1]!)
  const sections = Object.entries(file).filter(([key]) => key.endsWith('-transport-security'))
  assert.deepEqual(parse(coreOf('runbooks/06-tls.ts')), Object.fromEntries(sections))
})

test('the headers show only the default version of etcd', () => {
  for (const script of SCRIPTS)
    for (const [version] of headerOf(script).matchAll(/(?<![\d.])3\.\d\.\d+/g))
      assert.equal(version, DEFAULT_VERSION, script)
})
