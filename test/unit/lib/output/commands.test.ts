import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type Event, emitter } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { commandLine, quote } from '../../../../lib/util/quote.ts'
import { anyCodePoint } from '../../../simulation/code-points.ts'
import { installed } from '../../../simulation/needs.ts'
import { slowTest } from '../../../simulation/slow.ts'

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
const any = fc.string({ unit: anyCodePoint, maxLength: 40 }).map(text => text.replaceAll('\0', ''))
const words = fc.array(fc.oneof(any, nasty), { minLength: 1, maxLength: 40 })

for (const shell of shells)
  test(
    `any words reach the far side of ${shell.join(' ')} byte for byte, also in an assignment`,
    slowTest(),
    async () => {
      await fc.assert(
        fc.property(words, list => {
          assert.deepEqual(heard(shell, commandLine(['printf', '%s\\0', ...list])), bytes(list))
          const text = list.map(word => `x=${quote(word)}; printf '%s\\0' "$x"`).join('\n')
          assert.deepEqual(heard(shell, text), bytes(list))
        }),
        { numRuns: 40 },
      )
    },
  )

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

test('unchanged steps are silent, except tests and the checks after a change', () => {
  const step = (title: string, hosts: string[], status: 'ok' | 'changed', ...inside: Event[]): Event[] => {
    const about = { runbook: '04', n: 1, title, hosts }
    return [
      { event: 'step-start', ...about },
      ...inside,
      { event: 'step-end', ...about, status, changes: [], ms: 0 },
    ]
  }
  const lines = linesAt80(
    { event: 'runbook', number: '', title: 'Cluster' },
    ...step('Precondition', [], 'ok'),
    ...step('Change', ['a'], 'changed'),
    ...step('Unchanged', ['a'], 'ok'),
    ...step('Test', ['a'], 'ok', { event: 'mutation', phase: 'begin', host: 'a', step: 'Test', what: [] }),
    ...step('Check', [], 'ok'),
  )
  assert.deepEqual(lines.join().match(/[●✓] \w+/g), ['● Change', '✓ Test', '✓ Check'])
})
