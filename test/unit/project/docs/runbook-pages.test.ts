import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { recordedRuns, withCommands } from '../../../docs/recorded-commands.ts'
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
  assert.deepEqual(
    readdirSync(PAGES)
      .filter(file => file.endsWith('.md'))
      .sort(),
    scripts.sort(),
  )
})

test('A page has the options of its runbook, and links to its neighbours', () => {
  assert.match(textOf('docs/runbooks/04-cluster.md'), /`--plaintext`.*Before: \[03 .*Next: \[05 /s)
})

test('Every runbook shows what it runs, and each recorded command is still in the source', async () => {
  for (const [file, text] of await collectPages()) assert.match(text, /^## What it runs$/m, file)
  const source = ['lib', 'runbooks'].flatMap(folder => filesIn(folder, /\.(ts|sh)$/).map(textOf)).join()
  const lines = recordedRuns().flatMap(({ steps }) => steps.flatMap(step => step.lines))
  const verbs = lines.join('\n').match(/(?<=\$ )(systemctl [a-z-]+|[a-z_]+ (?=[^=]))/g)!
  for (const verb of new Set(verbs)) assert.ok(source.includes(verb), `${verb}: run npm run docs:record`)
  assert.equal(withCommands(textOf('docs/onboarding.md')), textOf('docs/onboarding.md'), 'run: npm run docs')
})
