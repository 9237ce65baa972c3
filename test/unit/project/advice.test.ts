import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { filesIn, textOf } from './docs/files.ts'

/** Comments, and the texts of --help and of the runbook pages. */
const DOCUMENTATION = /\/\*\*.*?\*\/|^ *\/\/[^\n]*|examples: \[.*?\],$|`Usage: [^\n]*/gms
const sources = ['lib', 'runbooks']
  .flatMap(folder => filesIn(folder, /\.ts$/))
  .map(file => [file, textOf(file).replace(DOCUMENTATION, '')] as const)
const matches = (pattern: RegExp) =>
  sources.flatMap(([file, text]) => [...text.matchAll(pattern)].map(match => ({ file, found: match.at(-1) })))

test('no text has a runbook command or a comment that names a host, because only runbookCommand() and onHost() work as printed', () => {
  assert.deepEqual(matches(/zx runbooks\/.*|\S {2,}# on .*/g), [])
})

test('advice names only runbooks that exist', () => {
  const named = matches(/\brunbookCommand\(\s*'([^']+)'/g)
  assert.ok(named.length > 100)
  const isMissing = (name?: string) => !existsSync(new URL(`../../../runbooks/${name}.ts`, import.meta.url))
  assert.deepEqual(
    named.filter(({ found }) => isMissing(found)),
    [],
  )
})
