import assert from 'node:assert/strict'
import { test } from 'node:test'
import { filesIn, textOf } from './files.ts'

test('Every runbook error that docs/troubleshooting.md quotes is in the code', () => {
  const code = [...filesIn('lib', /\.(ts|sh)$/), ...filesIn('runbooks', /\.ts$/)]
    .flatMap(file => textOf(file).split('\n'))
    .filter(line => !/^\s*(\/\/|\/?\*|#)/.test(line))
    .join('\n')
    .replace(/\$\{[\w.()]+\}/g, '…')
  const [, section = ''] = textOf('docs/troubleshooting.md').split('\n## Errors from the runbooks\n')
  const headings = section.match(/^### .*/gm) ?? []
  const quoted = [...headings.join('\n').matchAll(/`(.+?)`/g)].map(([, text]) => text!)

  assert.ok(quoted.length)
  assert.deepEqual(
    quoted.filter(text => !code.includes(text)),
    [],
  )
})
