import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

const cwd = fileURLToPath(new URL('../../../', import.meta.url))
const zx = (words: string[], input = '') => {
  const { status, stdout, stderr } = spawnSync('bin/zx', words, { cwd, input, encoding: 'utf8' })
  return { status, stdout, stderr }
}
const names = readdirSync(`${cwd}/runbooks`).filter(name => name.endsWith('.ts'))

test('zx alone and zx --help list every runbook, a line each: the command, and what it is for', () => {
  const { status, stdout } = zx([])
  assert.equal(status, 0)
  const lines = stdout.split('\n').filter(line => line.startsWith('zx '))
  assert.equal(lines.length, names.length)
  for (const [i, name] of names.entries())
    assert.match(lines[i]!, new RegExp(`^zx runbooks/${name} {2,}\\w.{20,}`))
  assert.deepEqual(zx(['--help']), { status, stdout, stderr: '' })
})

test('a script that does not exist is exit 2 with the one that was meant, and the list', () => {
  for (const wrong of ['runbooks/04-clustr.ts', 'cluster']) {
    const { status, stderr } = zx([wrong, '--yes'])
    assert.equal(status, 2)
    const [first, , ...rest] = stderr.split('\n')
    assert.equal(first, `There is no script ${wrong}; did you mean: zx runbooks/04-cluster.ts (exit 2)`)
    assert.equal(rest.filter(line => line.startsWith('zx ')).length, names.length)
  }
})

test('scripts of one’s own run as ever, by standard input and as words, too', () => {
  assert.equal(zx([], 'console.log(await $`echo hello`.text())').stdout, 'hello\n\n')
  assert.equal(zx(['-e', 'console.log(argv._)', 'a']).stdout, "[ 'a' ]\n")
  assert.match(zx(['--version']).stdout, /^\d+\.\d+\.\d+\n$/)
})
