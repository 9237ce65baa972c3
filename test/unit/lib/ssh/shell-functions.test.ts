import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeCall } from '../../../../lib/ssh/shell-functions.ts'
import { SHELL_FILES } from '../../../../runbooks/etcd/launcher/shell-files.ts'

const text = `# Shown as: write $1 ($2)
put() { :; }

# Shown as: check with $*
check() { :; }

put_more() { :; }
`
const describe = (command: string) =>
  describeCall({ files: new Map([['a.sh', text]]), variables: {} }, command)

test('a call is described by the comment above its function, with its words', () => {
  assert.deepEqual(["put '/a b' 0644 upload0", "put '$2 $&'", "check a 'it'\\''s; b'"].map(describe), [
    'write /a b (0644)',
    'write $2 $& ()',
    "check with a it's; b",
  ])
})

test('a description never hides another command, a redirection or an expansion', () => {
  for (const command of [
    'put_more a',
    'systemctl put',
    'put a; reboot',
    'put a || b',
    'put a >b',
    'put "$(b)"',
    '',
  ])
    assert.equal(describe(command), undefined, command)
})

test('each description stands directly above a function', () => {
  for (const [path, text] of SHELL_FILES) assert.doesNotMatch(text, /^# Shown as: .*\n(?!\w+\(\))/m, path)
})
