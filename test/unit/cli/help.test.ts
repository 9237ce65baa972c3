import assert from 'node:assert/strict'
import { test } from 'node:test'
import { help } from '../../../lib/cli/help.ts'
import { parseOptions, unsupportedOptions } from '../../../lib/cli/options.ts'
import { runbooks } from '../../runbook-pages.ts'

const optionsIn = (text: string) => [...text.matchAll(/^ {2}--([\w-]+)/gm)].map(([, name]) => name!)

test('--help shows an option exactly where it is taken', async () => {
  for (const book of await runbooks()) {
    const shown = optionsIn(help(book))
    const read = (option: string) => parseOptions([`--${option}=1`], book)
    for (const option of shown) assert.doesNotThrow(() => read(option), `${book.name} --${option}`)
    for (const option of Object.keys(unsupportedOptions(book))) {
      assert.ok(!shown.includes(option), `${book.name} --${option}`)
      assert.throws(() => read(option), { exit: 2 }, `${book.name} --${option}`)
    }
  }
})

test('who only wants to look is offered nothing that changes or risks anything', async () => {
  const status = (await runbooks()).find(({ name }) => name === 'status')!
  const shown = optionsIn(help(status))
  for (const option of ['yes', 'confirm', 'adopt', 'allow-downtime', 'wait', 'dry-run'])
    assert.ok(!shown.includes(option), option)
  assert.throws(() => parseOptions(['-y'], status), {
    message: '--yes means nothing to this runbook: it changes no host',
  })
})

test('--help folds at the width of the window, between words, and leaves a gap behind every option', async () => {
  const books = await runbooks()
  for (const columns of [60, 80, 100, 120])
    for (const book of books)
      for (const line of help(book, columns).split('\n')) {
        const typed = /^(\$| {2}[a-z]|[^ ]+$)/.test(line)
        assert.ok(typed || line.length <= columns, `${book.name} in ${columns} columns: ${line}`)
        assert.match(line, /^(?! {2}--)|^ {2}--[\w-]+( [^ ]+)? {2}/, book.name)
      }
})
