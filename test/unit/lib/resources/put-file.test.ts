import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { test } from 'node:test'
import { block, sha256 } from '../../../../lib/resources/files.ts'
import { describeCall } from '../../../../lib/ssh/shell-functions.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { render } from '../../../../lib/steps/script.ts'
import { SHELL_FILES } from '../../../../runbooks/etcd/launcher/shell-files.ts'
import { call, mine, sandbox } from '../../../simulation/sandbox.ts'

const put = (path: string, text: string, mode = '0640') =>
  call(['put_file', path, ...mine(mode), sha256(text)], text)

test('a file is written with its mode, and no temporary file is left', async t => {
  const { run, at, read } = sandbox(t)
  const { code, stderr } = await run([put(at('work/a'), 'line\n'), put(at("work/it's $HOME"), 'odd')])
  assert.equal(code, 0, stderr)
  assert.equal(read('work/a'), 'line\n')
  assert.equal(statSync(at('work/a')).mode & 0o7777, 0o640)
  assert.deepEqual(readdirSync(at('work')).sort(), ['a', "it's $HOME"])
})

test('a file that is killed anywhere while it is written is the old one or the new one, whole', async t => {
  const { killedAnywhere, at, read, write, run } = sandbox(t)
  const seen = new Set<string | undefined>()
  const calls = [put(at('work/a'), 'new\n')]
  const times = await killedAnywhere(
    () => write('work/a', 'old\n'),
    calls,
    () => {
      seen.add(read('work/a'))
    },
  )
  assert.ok(times >= 5, `only ${times} boundaries`)
  assert.deepEqual([...seen].sort(), ['new\n', 'old\n'])
  // Temporary files of killed runs must not block it.
  assert.equal((await run(calls)).code, 0)
  assert.equal(read('work/a'), 'new\n')
})

test('a payload that has a wrong checksum is refused and the old file stays', async t => {
  const { run, at, read, write } = sandbox(t)
  write('work/a', 'old\n')
  const { code, stderr } = await run([
    call(['put_file', at('work/a'), ...mine('0644'), sha256('whole')], 'who'),
    put(at('work/after'), 'never'),
  ])
  assert.equal(code, 1)
  assert.match(stderr, /work\/a has a wrong checksum/)
  assert.equal(read('work/a'), 'old\n')
  assert.equal(read('work/after'), undefined)
})

test('a file that fails validation is not installed, and the validator’s error is shown', async t => {
  const { run, at, read, write, stub } = sandbox(t)
  stub('checker', 'grep -q good "$2" || { echo "line 1: bad word" >&2; exit 3; }')
  write('work/a', 'old good\n')
  const check = call(['checked_by', 'checker', '-c'])
  const refused = await run([check, put(at('work/a'), 'worse\n')])
  assert.equal(refused.code, 1)
  assert.match(refused.stderr, /line 1: bad word/)
  assert.match(refused.stderr, /failed validation \(checker -c\)\. The old file is unchanged/)
  assert.equal(read('work/a'), 'old good\n')
  assert.deepEqual(readdirSync(at('work')), ['a'])
  // The check is for one file only: the second here would not pass it.
  assert.equal((await run([check, put(at('work/a'), 'good\n'), put(at('work/b'), 'any\n')])).code, 0)
  assert.equal(read('work/a'), 'good\n')
  assert.equal(read('work/b'), 'any\n')
})

test('new parent directories are accessible to all users, with any umask', async t => {
  const { run, at, stub } = sandbox(t)
  stub('install', 'mkdir -p -m "$3" "$8"') // like Rust's coreutils
  const wanted = call(['make_directory', at('work/x/y/z'), ...mine('0700')])
  const before = process.umask(0o077)
  try {
    assert.equal((await run([wanted])).code, 0)
  } finally {
    process.umask(before)
  }
  assert.equal(statSync(at('work/x/y')).mode & 0o777, 0o755)
  assert.equal(statSync(at('work/x/y/z')).mode & 0o777, 0o700)
})

test('an adopted file is kept as .before, and a second adoption keeps the first copy', async t => {
  const { run, at, read, write } = sandbox(t)
  const adopt = (text: string) => [call(['keep_before', at('work/a')]), put(at('work/a'), text)]
  write('work/a', 'theirs\n')
  assert.equal((await run(adopt('ours\n'))).code, 0)
  assert.equal(read('work/a.before'), 'theirs\n')
  write('work/a', 'theirs again\n')
  assert.equal((await run(adopt('ours\n'))).code, 0)
  assert.equal(read('work/a.before'), 'theirs again\n')
  assert.equal(read('work/a.before.~1~'), 'theirs\n')
})

test('a block appears once in an unmanaged file, and the rest is unchanged', async t => {
  const { run, at, read, write } = sandbox(t)
  const path = at('work/hosts')
  const ours = (line: string) => `# BEGIN demo\n${line}\n# END demo\n`
  const host = { file: () => ({ type: 'file' }), text: () => read('work/hosts') } as unknown as Host
  const change = (line: string) => block(path, 'demo', [line])(host)
  // The script is made before the file gets its content.
  const { script } = (await change('new'))!
  for (const [before, after] of [
    ['', ours('new')],
    ['theirs', `theirs\n${ours('new')}`],
    [`a\n${ours('old')}b`, `a\n${ours('new')}b`],
    [`# BEGIN demo\na\n${ours('old')}`, `# BEGIN demo\na\n${ours('new')}`],
    ['# BEGIN demo\na\n', `# BEGIN demo\na\n${ours('new')}`],
    ['# END demo\n # BEGIN demo\n', `# END demo\n # BEGIN demo\n${ours('new')}`],
  ] as const) {
    write('work/hosts', before)
    const { code, stderr } = await run([script!])
    assert.equal(code, 0, stderr)
    assert.equal(read('work/hosts'), after)
    assert.equal(await change('new'), undefined)
  }
})

test('a block is removed, and the record shows a removal', async t => {
  const { run, at, read, write } = sandbox(t)
  write('work/hosts', 'a\n# BEGIN demo\nours\n# END demo\nb\n')
  const host = { file: () => ({ type: 'file' }), text: () => read('work/hosts') } as unknown as Host
  const { script } = (await block(at('work/hosts'), 'demo', [])(host))!
  const shown = describeCall({ files: SHELL_FILES, variables: {} }, render(script!).text)
  assert.equal(shown, `remove the block "# BEGIN demo" from ${at('work/hosts')}`)
  assert.equal((await run([script!])).code, 0)
  assert.equal(read('work/hosts'), 'a\nb\n')
})

test('a file gets the SELinux label of its own name, not that of the staged copy', async t => {
  const { run, at, read, stub } = sandbox(t)
  stub('restorecon', `cat "$1" >${at('labelled')}; exit 1`)
  assert.equal((await run([put(at('work/hosts'), 'new\n')])).code, 0)
  assert.equal(read('labelled'), 'new\n')
})
