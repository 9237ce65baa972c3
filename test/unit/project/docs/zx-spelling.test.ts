import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import { filesIn, textOf } from './files.ts'

/** The ways in which a file starts a runbook, such as `zx`, `npx zx` and `bin/zx`. */
const spellingsIn = (file: string) => [
  ...new Set(textOf(file).match(/\bnpx zx\b|[\w./-]*\bzx(?= ("|-|runbooks\/))/g)),
]

test('Every page writes zx without npx and without a path', () => {
  const pages = [...readdirSync(ROOT).filter(file => file.endsWith('.md')), ...filesIn('docs', /\.(md|svg)$/)]
  assert.deepEqual(
    pages.filter(page => spellingsIn(page).some(spelling => spelling !== 'zx')),
    [],
  )
})

// systemd and cron do not have the operator's PATH, so an example may need a path.
test('Each example has one spelling of zx', () => {
  assert.deepEqual(
    filesIn('examples', /\./).filter(file => spellingsIn(file).length > 1),
    [],
  )
})
