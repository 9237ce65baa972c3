import assert from 'node:assert/strict'
import { test } from 'node:test'
import { filesIn, textOf } from './docs/files.ts'

// dash's echo expands backslashes, so a value could add lines to a file or to a program's input.
// A function cannot know where its output goes. So echo gets only fixed text.

const ECHO_WITH_VALUE = /(?<![\w-])echo (?:'[^'\n]*'|"[^"$\n]*"|[^'"$;&|>)`\n])*(?:"[^"$\n]*)?\$.*/g

/** These lines cannot use printf. Their values are from the operator's machine. */
const EXCEPTIONS = [
  'lib/ssh/sudo.ts', // a random word, for login shells that allow no backslash
  'runbooks/etcd/launcher/secrets-in-git.ts', // advice with a local file name
]

test('the check finds a value in any argument of echo', () => {
  for (const script of ['echo "$a" >b', 'echo a$1 | b', `{ echo 'a' "b $(c)"; } >d`, 'sh`echo -a $b`'])
    assert.match(script, new RegExp(ECHO_WITH_VALUE.source))
  for (const script of ['echo a >"$b"', `echo '$a'`, 'echo "a" && b "$c"', '$(echo a)$b'])
    assert.doesNotMatch(script, new RegExp(ECHO_WITH_VALUE.source))
})

test('no shell code passes a value through echo', () => {
  const found = ['examples', 'lib', 'runbooks']
    .flatMap(folder => filesIn(folder, /\.(ts|sh|service|ya?ml|md|env)$/))
    .filter(path => !EXCEPTIONS.includes(path))
    .flatMap(path => (textOf(path).match(ECHO_WITH_VALUE) ?? []).map(line => `${path}: ${line}`))
  assert.deepEqual(found, [], String.raw`use printf '%s\n'`)
})
