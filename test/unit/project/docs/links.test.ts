import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import { filesIn, textOf } from './files.ts'
import { brokenLinks } from './links.ts'

const pages = [
  ...readdirSync(ROOT).filter(file => file.endsWith('.md')),
  ...filesIn('docs', /\.md$/),
  ...['bench', 'e2e', 'matrix', 'reliability'].map(suite => `test/${suite}/README.md`),
]

for (const page of pages)
  test(`Every relative link in ${page} leads somewhere`, () => assert.deepEqual(brokenLinks(ROOT + page), []))

test('Every test that a page names by its path exists', () => {
  for (const page of pages.filter(page => page !== 'CHANGELOG.md'))
    for (const [, path] of textOf(page).matchAll(/`(test\/[\w./-]+\.(?:ts|bats|sh|md))`/g))
      assert.ok(existsSync(ROOT + path), `${page}: ${path}`)
})

test('Every script and npm command that the pages name exists', () => {
  const { scripts } = JSON.parse(textOf('package.json')) as { scripts: Record<string, string> }
  // One page names example runbooks that the reader creates.
  for (const page of pages) {
    for (const [, script] of textOf(page).matchAll(/\bzx (runbooks\/[\w-]+\.ts)/g))
      assert.ok(page === 'docs/own-runbook.md' || existsSync(ROOT + script), `${page}: ${script}`)
    for (const [, name] of textOf(page).matchAll(/\bnpm run (?:-s )?([\w:]+)/g))
      assert.ok(scripts[name!], `${page}: npm run ${name}`)
  }
})
