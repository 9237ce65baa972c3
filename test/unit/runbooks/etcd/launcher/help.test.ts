import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { GROUPS, optionsOf, parseOptions, unsupportedOptions } from '../../../../../lib/cli/options.ts'
import { locateHelp } from '../../../../../runbooks/etcd/launcher/command-name.ts'
import { help } from '../../../../../runbooks/etcd/launcher/help.ts'
import { main } from '../../../../../runbooks/etcd/launcher/main.ts'
import status from '../../../../../runbooks/status.ts'
import { runbooks } from '../../../../docs/runbook-pages.ts'

test('--help of every runbook explains each own option, and has all its parts in 80 columns', async () => {
  for (const book of await runbooks()) {
    const text = help(book)
    const own = Object.entries(book.options ?? {})
    for (const [option, about] of own)
      assert.ok(text.replace(/\s+/g, ' ').includes(`--${option} ${about}`), option)
    assert.ok(text.split('\n').length <= Math.max(24, 17 + 2 * own.length), text)
    assert.doesNotMatch(text, /.{81}/)
    assert.match(
      text,
      /^Usage: zx .+\n[A-Z].+\.\n\nExamples:\n( {2}.+\n){2,}\nOptions:\n(.+\n)+\nExit: (0|etcdctl's) /,
    )
    assert.ok(text.endsWith(`docs/runbooks/${book.name}.md`), text)
  }
})

test("--help of an operator's own runbook names no missing docs page", () => {
  assert.doesNotMatch(help({ ...status, name: '20-ours' }), /docs\//)
})

test('--help and the docs page name exactly the options that a runbook takes', async () => {
  for (const book of await runbooks()) {
    const page = readFileSync(`docs/runbooks/${book.name}.md`, 'utf8')
    const taken = optionsOf(book).map(([option]) => option.split(' ')[0])
    assert.deepEqual(help(book).match(/(?<=(?: {2}|: |-\w, )--)[\w-]+/g), taken)
    const listed = (page + readFileSync('docs/options.md', 'utf8')).match(/(?<=^\| `(?:-\w, )?--)[\w-]+/gm)!
    const [exceptions] = /^It takes the \[common options.*/m.exec(page)!
    assert.deepEqual(
      listed.filter(option => !exceptions.includes(`\`--${option}\``)),
      taken,
    )
    const parse = (option: string) =>
      parseOptions(`--${option}`.replace(/ .*/, ' 1').split(' '), { ...book, requires: {} })
    for (const [option] of optionsOf(book).filter(([option]) => option !== 'version'))
      assert.doesNotThrow(() => parse(option), `${book.name} --${option}`)
    const common = Object.values(GROUPS).flatMap(Object.keys)
    for (const option of common.filter(option => option.split(' ')[0]! in unsupportedOptions(book)))
      assert.throws(() => parse(option), /does not apply/, `${book.name} --${option}`)
  }
})

test('every example has valid options', async () => {
  for (const book of await runbooks())
    for (const example of book.examples.filter(example => example.startsWith('zx '))) {
      const words = example
        .replace(/ +[#|] .*/, '')
        .split(' ')
        .slice(1)
      const at = book.wraps ? words.indexOf(`runbooks/${book.name}.ts`) : 0
      assert.equal(words[at], `runbooks/${book.name}.ts`)
      assert.doesNotThrow(() => parseOptions(book.wraps ? words.slice(0, at) : words.slice(1), book), example)
    }
})

test('status offers no option that is about changes', () => {
  assert.doesNotMatch(help(status), /--(yes|confirm|adopt|allow-downtime|wait|dry-run)/)
  assert.throws(() => parseOptions(['-y'], status), {
    message: '--yes does not apply to this runbook: it changes no host',
  })
})

test('--help wins over invalid arguments, and the changelog has the version', async t => {
  const { mock } = t.mock.method(console, 'log', () => {})
  const [, newest] = /^## (\d\S+)/m.exec(readFileSync('CHANGELOG.md', 'utf8')) ?? []
  for (const [words, expected] of [
    ['--help --frobnicate', locateHelp(help(status))],
    ['etcd1 --hosts -yh', locateHelp(help(status))],
    ['--version --help', locateHelp(help(status))],
    ['--version', `etcd-runbooks ${newest}`],
  ] as const) {
    assert.equal(await main(status, words.split(' ')), 0)
    assert.equal(mock.calls.at(-1)?.arguments[0], expected)
  }
})
