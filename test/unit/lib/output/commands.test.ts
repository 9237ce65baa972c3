import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import fc from 'fast-check'
import { wrapKeepingCommands } from '../../../../lib/output/commands.ts'
import { type Event, emitter, type Target } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { commandLine, quote } from '../../../../lib/util/quote.ts'
import { installed } from '../ssh/far-shell.ts'

const shells = installed('dash', 'bash --posix', 'bash', 'busybox sh')
/** The arguments that a shell passes on, separated by NUL. */
const heard = ([program = '', ...options]: string[], text: string): Buffer => {
  // From node's pipes bash takes itself for a login over the network, and reads ~/.bashrc each time.
  const { stdout, stderr, status } = spawnSync(program, [...options, '-c', text], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  assert.equal(status, 0, stderr.toString())
  return stdout
}
const bytes = (words: string[]) => Buffer.concat(words.map(word => Buffer.from(`${word}\0`)))
const nasty = fc
  .array(fc.constantFrom(...'\'"\\\n\r\t$`!~*?[#-= \x01\x1b\x7fé💥a'))
  .map(parts => parts.join(''))
const any = fc.string({ unit: 'binary', maxLength: 40 }).map(text => text.replaceAll('\0', ''))
const words = fc.array(fc.oneof(any, nasty), { minLength: 1, maxLength: 40 })

for (const shell of shells)
  test(`any words reach the far side of ${shell.join(' ')} byte for byte, also in an assignment`, () => {
    fc.assert(
      fc.property(words, list => {
        assert.deepEqual(heard(shell, commandLine(['printf', '%s\\0', ...list])), bytes(list))
        const text = list.map(word => `x=${quote(word)}; printf '%s\\0' "$x"`).join('\n')
        assert.deepEqual(heard(shell, text), bytes(list))
      }),
      { numRuns: 40 },
    )
  })

test('every code unit below 0x3000 survives dash, and shell syntax stays literal', () => {
  const list = Array.from({ length: 0x2fff }, (_, index) => String.fromCodePoint(index + 1))
  const known = ['-n', '=ls', '~root', '#no', 'if', 'a=b', '']
  for (const some of [list, known])
    assert.deepEqual(heard(['dash'], commandLine(['printf', '%s\\0', ...some])), bytes(some))
})

test('plain words stay readable in what --verbose shows', () => {
  const plain = 'put_file /etc/etcd/etcd.yaml 0640 root --x=1,2'
  assert.equal(commandLine(plain.split(' ')), plain)
  assert.equal(quote("it's"), "'it'\\''s'")
})

test('NUL is refused, since no argument can carry it', () => {
  assert.throws(() => commandLine(['echo', '\0']), TypeError)
})

/** What sinks get of these events. */
const told = (about: Target | undefined, ...events: Event[]): Event[] => {
  const got: Event[] = []
  const emit = emitter([({ at, ...event }) => got.push(event)], about)
  for (const event of events) emit(event)
  return got
}
const end = { exit: 0, changed: 0, failed: 0, ok: 0, hosts: 0, ms: 0 } as const
const next = 'zx runbooks/05-pki.ts issues it anew, then: zx runbooks/06-tls.ts --yes'
const events: Event[] = [
  { event: 'error', exit: 5, message: 'No', details: { next } },
  {
    event: 'status',
    health: 'degraded',
    summary: '',
    members: [],
    loadBalancers: [],
    findings: [{ level: 'fail', kind: 'x', message: 'm', next }],
  },
  { event: 'warning', message: next },
  { event: 'note', message: next },
  { event: 'end', ...end, next: ['zx runbooks/status.ts', 'docs/onboarding.md'] },
]

test('every printed command has the run’s inventory and cluster', () => {
  const text = JSON.stringify(told({ hosts: 'my lab/hosts.yaml', cluster: 'demo' }, ...events))
  const commands =
    text.match(/zx runbooks\/[\w-]+\.ts( --hosts 'my lab\/hosts\.yaml' --cluster demo)?/g) ?? []
  assert.equal(commands.length, 9)
  for (const command of commands) assert.match(command, / --cluster demo$/)
  assert.match(text, /06-tls\.ts --hosts 'my lab\/hosts\.yaml' --cluster demo --yes/)
})

test('where hosts.yaml and its only cluster are meant anyway, commands stay short', () => {
  assert.deepEqual(told({ hosts: 'hosts.yaml' }, ...events), events)
  assert.deepEqual(told(undefined, ...events), events)
})

test('the run’s own command and the hosts’ file contents are not rewritten', () => {
  const said: Event = { event: 'output', host: 'etcd1', line: 'zx runbooks/all.ts' }
  assert.deepEqual(told({ hosts: 'lab.yaml' }, said), [said])
})

const folded: [sentence: string, text: string, width: number, lines: string[]][] = [
  [
    'a runbook’s command with its options stays whole, the words around it fold',
    'bring etcd3 back first: zx runbooks/status.ts --hosts lab.yaml --limit etcd3 shows why it is down',
    60,
    [
      'bring etcd3 back first:',
      'zx runbooks/status.ts --hosts lab.yaml --limit etcd3 shows',
      'why it is down',
    ],
  ],
  [
    'so does any other command, up to where the sentence goes on',
    'if nobody needs it: systemctl disable --now etcd.service   # on etcd1, its data stays where it is',
    50,
    ['if nobody needs it:', 'systemctl disable --now etcd.service # on etcd1,', 'its data stays where it is'],
  ],
  [
    'a command longer than the window is left to the terminal, which copies it whole',
    'curl -fsSL https://example.org/SHA256SUMS | grep etcd-v3.5.98-linux-amd64.tar.gz',
    40,
    ['curl -fsSL https://example.org/SHA256SUMS | grep etcd-v3.5.98-linux-amd64.tar.gz'],
  ],
  [
    'a sentence without any folds like one',
    'give the two roles of that machine different directories',
    30,
    ['give the two roles of that', 'machine different directories'],
  ],
]
for (const [sentence, text, width, lines] of folded)
  test(sentence, () => assert.deepEqual(wrapKeepingCommands(text, width), lines))

const linesAt80 = (...events: Event[]): string[] => {
  const parts: string[] = []
  const stream = { write: (text: string) => parts.push(text), isTTY: true, isHeld: true, columns: 80 }
  events.forEach(emitter([terminal({ stream, color: false })]))
  return parts.join('').split('\n')
}

test('a warning fits the window', () => {
  const lines = linesAt80(
    { event: 'runbook', number: '00', title: 'Preflight' },
    { event: 'warning', message: 'a '.repeat(99) },
  )
  assert.equal(Math.max(...lines.map(line => line.length)), 79)
})

test('the exit code is not appended to a command on its own line', () => {
  const lines = linesAt80({ event: 'error', exit: 2, message: 'm', details: { next: 'run:\nnpm ci' } })
  assert.deepEqual(lines.slice(-3), ['npm ci', '(exit 2)', ''])
})
