import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { recording } from '../../../docs/recorded-commands.ts'
import { recordedFile, templateSha256 } from '../../../docs/recorded-files.ts'
import { collectPages, PAGES } from '../../../docs/runbook-pages.ts'
import { filesIn, textOf } from './files.ts'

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

test('A page has the options of its runbook, and links to the next page', () => {
  assert.match(textOf('docs/runbooks/04-cluster.md'), /`--plaintext`.*Next: \[05 /s)
})

test('Each recorded command is still in the source', async () => {
  const source = ['lib', 'runbooks'].flatMap(folder => filesIn(folder, /\.(ts|sh)$/).map(textOf)).join()
  const lines = recording().runs.flatMap(({ steps }) => steps.flatMap(step => step.lines))
  const verbs = lines.join('\n').match(/(?<=\$ )(systemctl [a-z-]+|[a-z_]+ (?=[^=]))/g)!
  for (const verb of new Set(verbs)) assert.ok(source.includes(verb), `${verb}: run npm run docs:record`)
})

test('The pages of 01 to 08 show the files of a real run', () => {
  for (const page of filesIn('docs/runbooks', /^0[1-8]/))
    assert.match(textOf(page), /^## What it writes$/m, page)
  assert.match(textOf('docs/runbooks/04-cluster.md'), /^listen-peer-urls: https:/m)
})

test('No template has changed since its file was recorded', () => {
  for (const { template, templateSha256: recorded } of recording().files)
    if (template) assert.equal(templateSha256(template), recorded, `${template}: run npm run docs:record`)
})

test('A private key is not recorded', () => {
  const lines = ['-----BEGIN EC PRIVATE KEY-----']
  assert.throws(
    () => recordedFile({ runbook: '05-pki', title: 'tls.pem', host: 'lb1', lines }),
    /has a private key/,
  )
})
