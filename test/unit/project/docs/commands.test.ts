import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import { runbooks } from '../../../docs/runbook-pages.ts'
import { filesIn, textOf } from './files.ts'

const byName = new Map((await runbooks()).map(runbook => [runbook.name, runbook]))

/** `zx runbooks/all.ts …`, or the short form `all.ts --…` in inline code. */
const COMMAND = /(?:\bzx runbooks\/|`(?=(?:\d\d-[\w-]+|all|status)(?:\.ts)? --))(\w[\w-]*)(?:\.ts)?/gm
/** The end of inline code, a shell operator, a comment, or the next column of a transcript. */
const END = /[`|;&#·)\n]|\d?[<>]| {2}/

/** The commands in a text that the option parser rejects, each with the reason. */
const rejectedIn = (text: string): string[] =>
  [...text.matchAll(COMMAND)].flatMap(({ 0: start, 1: name = '', index }) => {
    if (byName.get(name)?.wraps) return []
    const [options = ''] = text
      .slice(index + start.length)
      .replace(/ *\\\n */g, ' ')
      .replace(/"[^"\n]*"|'[^'\n]*'|<[\w-]+>/g, 'VALUE')
      .split(END, 1)
    try {
      parseOptions(options.match(/\S+/g) ?? [], byName.get(name) ?? assert.fail('no such runbook'))
      return []
    } catch (error) {
      return `${name}${options}: ${(error as Error).message}`
    }
  })

test('Every runbook command in the README, the docs and the examples has valid options', () => {
  // The reader creates the runbooks of own-runbook.md.
  const pages = filesIn('docs', /\.md$/).filter(page => page !== 'docs/own-runbook.md')
  const files = ['README.md', ...pages, ...filesIn('examples', /\./)]
  assert.deepEqual(
    files.flatMap(file => rejectedIn(textOf(file)).map(reason => `${file}: ${reason}`)),
    [],
  )
})

test('A wrong command is found in every form that the docs use', () => {
  for (const text of [
    'zx runbooks/all.ts --dry-rum   # a comment',
    'zx runbooks/all.ts --hosts "my hosts.yaml" \\\n  --now',
    'Run `zx runbooks/all.ts`, then `zx runbooks/status.ts --yes`.',
    '| `09-restore.ts --snapshot` | restores |',
    'zx runbooks/14-maintenance.ts --limit etcd1',
    'zx runbooks/99-missing.ts',
  ])
    assert.equal(rejectedIn(text).length, 1, text)
})
