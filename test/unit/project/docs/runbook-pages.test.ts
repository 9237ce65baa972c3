import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { markdownTable } from '../../../docs/markdown.ts'
import { collectPages, PAGES, prose } from '../../../docs/runbook-pages.ts'

const STALE = 'run: npm run docs'

test('docs/runbooks say what the runbooks say today', async () => {
  for (const [name, text] of await collectPages()) {
    const file = new URL(name, PAGES)
    assert.ok(existsSync(file), `${name}: ${STALE}`)
    assert.equal(readFileSync(file, 'utf8'), text, `${name}: ${STALE}`)
  }
})

test('Every runbook has a page, and no page is left of one that is gone', () => {
  const scripts = readdirSync(new URL('../../runbooks/', PAGES))
    .filter(file => file.endsWith('.ts'))
    .map(file => file.replace(/\.ts$/, '.md'))
  assert.deepEqual(readdirSync(PAGES).sort(), scripts.sort())
})

test('A page lists the steps of local functions, of imported functions and of included runbooks, and links to its neighbours', () => {
  const page = (name: string) => readFileSync(new URL(`${name}.md`, PAGES), 'utf8')
  assert.match(
    page('04-cluster'),
    /`--plaintext`.*\n1\. Check that the members.*\. Start etcd\n.*Before: \[03 .*Next: \[05 /s,
  )
  assert.match(page('all'), /Run \[05-pki\].*\n6\. Run \[04-cluster\]/)
})

test('A placeholder is shown as code, with the path around it and without the full stop behind it', () => {
  assert.equal(
    prose('In <dataBase>/<name>.etcd, or pki/<cluster>.'),
    'In `<dataBase>/<name>.etcd`, or `pki/<cluster>`.',
  )
})

test('Indented lines stay lines of their own', () => {
  assert.equal(
    prose('Three times:\n\n  first   one\n  then    two\n\nDone.'),
    'Three times:\n\n```\nfirst   one\nthen    two\n```\n\nDone.',
  )
})

test('Indented lines at the very end are closed, too', () => {
  assert.equal(prose('Twice:\n\n  one'), 'Twice:\n\n```\none\n```')
})

test('A bar in a cell does not end the cell', () => {
  assert.equal(markdownTable(['a'], [['x | y']]), '| a |\n| --- |\n| x \\| y |')
})
