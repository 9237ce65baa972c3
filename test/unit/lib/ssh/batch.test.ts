import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { batch } from '../../../../lib/ssh/batch.ts'
import { shellFunctions } from '../../simulation/sandbox.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

const HERE = new URL(import.meta.url).pathname

const ask = (queries: string[], stubs: string) => {
  const { script, read } = batch(queries)
  const input = [shellFunctions(), stubs, script].join('\n')
  const env = { ...process.env, LC_ALL: 'C', SESSION: temporaryFolder() }
  return { ...spawnSync('sh', { input, env, encoding: 'utf8' }), read }
}

test('one script answers all queries, and truncated output is not an answer', () => {
  const questions = [
    'file /etc/passwd',
    'unit none.service',
    'file /etc/none',
    'output echo "a  b"; echo',
    'file /etc',
    'unit some.service',
    'text /etc/none',
    `text ${HERE}`,
    'text /etc/passwd',
    'output (exit 3) || read_failed test 2 3',
    'file /dev/stdin',
  ]
  const systemctl = "systemctl() { printf 'ActiveState=inactive\\n\\nActiveState=active\\n'; }\n"
  // The stat of uutils ignores QUOTING_STYLE.
  const stat = 'stat() { env -u QUOTING_STYLE stat "$@"; }'
  const { stdout: printed, read } = ask(questions, systemctl + stat)
  const answers = read(printed)
  const [passwd, none, noFile, output, etc, some, noText, here, text, failed, link] = questions.map(
    question => answers.get(question),
  )
  assert.match(JSON.stringify(passwd), /"type":"file","mode":"0644","owner":"root".*"sha256":"[0-9a-f]{64}"/)
  assert.match(JSON.stringify(etc), /"type":"directory"/)
  assert.match(JSON.stringify(link), /"type":"link".*"target":"\/proc/)
  assert.deepEqual([noFile, noText, failed, output], [undefined, undefined, undefined, 'a  b'])
  assert.deepEqual(
    [here, text],
    [HERE, '/etc/passwd'].map(path => readFileSync(path, 'utf8')),
  )
  assert.deepEqual(
    [none, some].map(unit => (unit as { ActiveState: string }).ActiveState),
    ['inactive', 'active'],
  )
  assert.ok(!read(printed.slice(0, -10)).has('unit some.service'))
})

for (const [query, stubs, error] of [
  ['file /etc/passwd', 'stat() { echo "stat: Stale file handle" >&2; return 1; }', /Stale file handle/],
  ['file /etc/passwd', 'find() { return 137; }', /find failed/],
  ['file /proc/self/mem', '', /sha256sum: .*Input\/output error/],
  ['text /proc/self/mem', '', /cat: .*Input\/output error/],
  [`text /${'x'.repeat(300)}`, '', /too long/],
  ["output exec sh -c 'kill -KILL $$'", '', /Killed/],
  ['output getent passwd x || read_failed getent 2', 'getent() { return 1; }', /getent exited with code 1/],
  ['output connected 2379 || read_failed ss', 'ss() { return 255; }', /ss exited with code 255/],
] as const)
  test(`a failed read does not count as missing or different: ${error.source}`, () => {
    const { stdout, stderr, read } = ask([query, 'output echo other'], stubs)
    assert.deepEqual([...read(stdout)], [['output echo other', 'other']])
    assert.match(stderr, error)
  })
