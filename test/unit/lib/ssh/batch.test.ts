import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { batch } from '../../../../lib/ssh/batch.ts'
import { shellFunctions } from '../../../simulation/sandbox.ts'
import { withConfig } from '../../../simulation/started.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const HERE = new URL(import.meta.url).pathname

const ask = (queries: string[], stubs: string, shell = 'sh') => {
  const { script, read } = batch(withConfig().members[0]!, queries)
  const SESSION = `${temporaryFolder()}/session.1`
  mkdirSync(SESSION)
  writeFileSync(`${SESSION}/functions`, shellFunctions())
  writeFileSync(`${SESSION}/run`, ['. "$SESSION/functions"', stubs, script].join('\n'))
  const env = { ...process.env, LC_ALL: 'C', SESSION }
  return { ...spawnSync(shell, [`${SESSION}/run`], { env, encoding: 'utf8' }), read }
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
    'test [ -e /etc/none ]',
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
  assert.deepEqual([noFile, noText, failed, output], [undefined, undefined, false, 'a  b'])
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
] as const)
  test(`a failed read does not count as missing or different: ${error.source}`, () => {
    const { stdout, stderr, read } = ask([query, 'output echo other'], stubs)
    assert.deepEqual([...read(stdout)], [['output echo other', 'other']])
    assert.match(stderr, error)
  })

test('an old journal file that cannot be opened does not fail a read of the journal', () => {
  const warning =
    'An error was encountered while opening journal file or directory /a, ignoring file: Input/output error'
  const { stdout, read } = ask(
    ['output last_errors a'],
    `journalctl() { echo '${warning}' >&2; echo MESSAGE=b; }`,
  )
  assert.deepEqual([...read(stdout).values()], ['b'])
})

for (const shell of ['dash', 'bash'])
  for (const [query, stubs, because] of [
    ["output exec sh -c 'kill -KILL $$'", '', 'exec exited with code 137'],
    ['output getent passwd x || [ $? = 2 ]', 'getent() { return 1; }', 'getent exited with code 1'],
    ['output connected 2379', 'ss() { return 255; }', 'connected exited with code 255'],
    ['test if true; then exit 2; fi', '', 'a command exited with code 2'],
    ['test PATH=/none; listening 2379', 'grep() { /bin/grep "$@"; }', 'ss is not installed'],
    ['output timeout 5 nonesuch | cut -b 1', '', 'nonesuch is not installed'],
    [
      'output probe_ports 127.0.0.1/1',
      'timeout() { command timeout 1 no-bash; }',
      'no-bash is not installed',
    ],
    ['output cat /proc/self/mem | sort', '', 'cat: /proc/self/mem: Input/output error'],
  ] as const)
    test(`in ${shell}, a script that fails has its cause as its answer: ${because}`, () => {
      const { stdout, read } = ask([query, 'output echo "key: not found" >&2; echo other'], stubs, shell)
      const [failure, other] = read(stdout).values()
      assert.deepEqual([(failure as Problem).details.because, other], [because, 'other'])
    })
