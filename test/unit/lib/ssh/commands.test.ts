import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { splitCommands, withExitCodes, wordsOf } from '../../../../lib/ssh/commands.ts'
import type { Session } from '../../../../lib/ssh/session.ts'
import { commandLine } from '../../../../lib/util/quote.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

/** bash reads its rc files if its input is a socket, unless it is a nested shell. */
const start = (shell: string, text: string) =>
  spawn(shell, ['-euc', text], { env: { ...process.env, SHLVL: '2' } })

const SPLITS: [what: string, ...commands: string[]][] = [
  ['lines', 'a 1', 'b; c && d', 'for_each x', 'until_ok if done'],
  ['quoted newlines and keywords', "a 'one\n if (two'", 'b "it\'s \\"\n{"', 'c \\( \\\n  d', 'e'],
  ['continued lists', 'a ||\n  b &&\n  c |\n  d', 'e &', 'f'],
  [
    'blocks',
    'if a; then\n  if ! b; then c; fi\nelif d; then\n  e\nelse\n  f\nfi',
    'for x in y; do\n  z\ndone',
    'g',
  ],
  [
    'groups and substitutions',
    'a || {\n  b\n}',
    '(\n  c\n)',
    'x=$(\n  d\n)',
    `echo \${#x} $((1 + (2)))`,
    'e',
  ],
  ['comments', "a && # it's an if (\n  b", 'c'],
]
for (const [what, ...commands] of SPLITS)
  test(`a script is split between its top-level commands: ${what}`, () =>
    assert.deepEqual(splitCommands(commands.join('\n\n    ')), commands))

test('indentation becomes even, and a comment is not a command', () =>
  assert.deepEqual(splitCommands('  # first\n      if a; then\nb\n      fi\n'), ['if a; then\n  b\nfi']))

const HERE_DOCUMENT = 'echo a\ncat <<END\n  b\nfi\nEND\necho c'
const CASE = 'echo a\nif true; then\ncase b in\nb) echo "  b"\necho fi ;;\nesac\nfi\necho c'

test('a script with a here-document or with case stays whole', () => {
  for (const script of [HERE_DOCUMENT, CASE]) assert.deepEqual(splitCommands(script), [script])
})

test('the words of a simple command lose their quotes, and other commands have no words', () => {
  const words = ['put', 'a b', "it's; $x", '', '\n']
  assert.deepEqual(wordsOf(commandLine(words)), words)
  for (const command of ['a; b', 'a | b', 'a >b', 'a "$b"', 'a `b`', 'a\nb'])
    assert.equal(wordsOf(command), undefined)
})

/** Runs scripts like a session. Complete lines arrive early, unless `isLate`. */
const sessionIn =
  (shell: string, isLate = false): Session['run'] =>
  async ({ text, onOutput }) => {
    const child = start(shell, text)
    const printed = { stdout: '', stderr: '' }
    let shown = 0
    child.stderr.on('data', chunk => (printed.stderr += chunk))
    child.stdout.on('data', chunk => {
      printed.stdout += chunk
      const end = printed.stdout.lastIndexOf('\n')
      if (isLate || end < shown) return
      onOutput?.(printed.stdout.slice(shown, end))
      shown = end + 1
    })
    const [code] = await once(child, 'close')
    return { code, ...printed }
  }

const RUNS: [what: string, script: string, exits: number[], stdout: string][] = [
  ['each command has its exit code', 'echo a\nfalse && :\n! true\ntrue', [0, 1, 1, 0], 'a\n'],
  ['$? stays', '(exit 7) && :\necho $?\necho $?', [7, 0, 0], '7\n0\n'],
  ['a failure ends the script', 'echo a\n(exit 3)\necho never', [0, 3], 'a\n'],
  ['exit ends the script', 'true\nexit 0\necho never', [0, 0], ''],
  [
    'output keeps its newlines',
    "printf a\nprintf 'b\\n\\n'\ntrue\necho\nprintf c",
    [0, 0, 0, 0, 0],
    'ab\n\n\nc',
  ],
  ['variables and traps stay', "code=5\ntrap 'echo $code' EXIT\nfalse", [0, 0, 1], '5\n'],
  ['a here-document is unchanged', HERE_DOCUMENT, [0], 'a\n  b\nfi\nc\n'],
  ['case works', CASE, [0], 'a\n  b\nfi\nc\n'],
]

for (const shell of ['dash', 'bash']) {
  for (const [what, script, expected, stdout] of RUNS)
    test(`${shell}: ${what}`, async () => {
      for (const isLate of [false, true]) {
        const exits: number[] = []
        let shown = ''
        const run = withExitCodes(sessionIn(shell, isLate), splitCommands(script), code => exits.push(code))
        const result = await run({ text: script, deadline: 9, onOutput: lines => (shown += lines) })
        assert.deepEqual([exits, result], [expected, { code: expected.at(-1), stdout, stderr: '' }])
        assert.doesNotMatch(shown, /@/)
      }
    })

  test(`${shell}: an exit code arrives while the next command runs`, async () => {
    const folder = temporaryFolder()
    const commands = ['true', `timeout 9 sh -c 'until [ -e ${folder}/seen ]; do sleep 0.01; done'`]
    const run = withExitCodes(sessionIn(shell), commands, () => writeFileSync(`${folder}/seen`, ''))
    assert.equal((await run({ text: '', deadline: 9 })).code, 0)
  })

  test(`${shell}: a lost connection does not end the script between two commands`, async () => {
    const started = `${temporaryFolder()}/started`
    const withoutReader: Session['run'] = async ({ text }) => {
      const child = start(shell, text)
      child.stdout.destroy()
      child.stdin.end('closed\n')
      return { code: (await once(child, 'exit'))[0], stdout: '', stderr: '' }
    }
    const run = withExitCodes(withoutReader, ['read -r _', 'true', `: >${started}`], () => {})
    assert.deepEqual([(await run({ text: '', deadline: 9 })).code, existsSync(started)], [0, true])
  })
}
