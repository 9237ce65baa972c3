import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Advice, paste, runbookCommand } from '../../../../lib/errors/advice.ts'
import { type Event, emitter, type Of, type Target } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { command } from '../../../../lib/util/quote.ts'
import { displayWidth, plain } from '../../../../lib/util/text.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

/** Every event that has advice. */
const eventsWith = (next: Advice): Event[] => {
  const findings = [{ level: 'fail', kind: 'member-down', message: 'm', next } as const]
  const status = {
    event: 'status',
    health: 'down',
    summary: '',
    members: [],
    loadBalancers: [],
  } satisfies Partial<Event>
  return [
    { event: 'error', exit: 5, message: 'm', details: { next } },
    { event: 'error', exit: 5, message: 'm', details: { host: 'etcd1', next } },
    { ...status, findings },
    { ...status, findings, watched: { changed: true } },
    { event: 'warning', message: 'm', next },
    { event: 'note', message: 'm', next },
    { event: 'end', exit: 0, changed: 0, failed: 0, ok: 0, hosts: 0, ms: 0, next },
  ]
}

const emitted = (event: Event, target?: Target) => {
  let json = ''
  emitter([stamped => (json = JSON.stringify(stamped))], target)(event)
  return JSON.parse(json)
}

const printed = (event: Event, columns: number): string[] => {
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY: true, columns }
  emitter([terminal({ stream, color: false, rewrites: true })])(event)
  return text.split('\n')
}

test('every event has its advice as a flat list, with the inventory and the cluster of the run', () => {
  const next: Advice = [
    'first:',
    false,
    [runbookCommand('05-pki', undefined, ['--limit', 'etcd1']), [paste('a: b')]],
  ]
  for (const event of eventsWith(next)) {
    const found = emitted(event, { hosts: 'my lab/hosts.yaml', cluster: 'demo' })
    assert.deepEqual((found.details ?? found.findings?.[0] ?? found).next, [
      { text: 'first:' },
      {
        command: "zx runbooks/05-pki.ts --hosts 'my lab/hosts.yaml' --cluster demo --limit etcd1",
        runbook: '05-pki',
        args: ['--limit', 'etcd1'],
      },
      { paste: 'a: b' },
    ])
  }
})

test('a command gets --hosts and --cluster only where it needs them', () => {
  const prod = { hosts: 'prod.yaml', cluster: 'blue' }
  for (const [target, own, complete] of [
    [prod, '--from 10.0.0.11 --hosts new.yaml', '--from 10.0.0.11 --hosts new.yaml'],
    [prod, '--cluster red', '--hosts prod.yaml --cluster red'],
    [{ hosts: 'hosts.yaml' }, '--yes', '--yes'],
  ] as const) {
    const { next } = emitted(
      { event: 'note', message: '', next: runbookCommand('17-adopt', own.split(' ')) },
      target,
    )
    assert.equal(next[0].command, `zx runbooks/17-adopt.ts ${complete}`)
  }
})

test('a message that looks like a command is not rewritten', () => {
  const message = 'zx runbooks/all.ts'
  assert.equal(emitted({ event: 'warning', message }, { hosts: 'lab.yaml' }).message, message)
})

test('a narrow window wraps sentences, but no command and no line for a file', () => {
  const long = 'with many words, that  do not fit; into a narrow window: at all'
  const whole = [`echo ${long}`, `key: ${long}`, `zx runbooks/09-restore.ts --keys '${long}'`]
  const next = [long, command(whole[0]!), paste(whole[1]!), runbookCommand('09-restore', '--keys', long)]
  for (const columns of [20, 40, 60])
    for (const event of eventsWith(next)) {
      const lines = printed(event, columns).filter(line => line.length > Math.max(40, columns))
      assert.deepEqual(
        lines.map(line => line.trim()),
        whole,
        `${event.event} in ${columns} columns`,
      )
    }
})

test('the exit code is not on the line of a command', () => {
  const lines = (next: Advice) => printed({ event: 'error', exit: 2, message: 'm', details: { next } }, 80)
  assert.deepEqual(lines(command('npm ci')), ['m', 'Next: npm ci', '(exit 2)', ''])
  assert.deepEqual(lines('see --help'), ['m', 'Next: see --help (exit 2)', ''])
})

test('the error of a failed step keeps its labels after the including runbook continues', () => {
  let text = ''
  const emit = emitter([terminal({ stream: { write: part => (text += part) }, color: false })])
  emit({ event: 'runbook', number: '05', title: 'PKI' })
  emit({
    event: 'step-end',
    runbook: '05-pki',
    n: 1,
    title: 'Check',
    status: 'failed',
    hosts: [],
    changes: [],
    ms: 0,
  })
  emit({ event: 'runbook', number: '', title: 'All' })
  emit({ event: 'error', exit: 5, message: 'm', details: { next: 'copy it' } })
  assert.match(text, /^ {6}next +copy it$/m)
})

test('a script for a host arrives unchanged, and all of it runs as root', () => {
  const folder = temporaryFolder()
  const program = (name: string, text: string) => writeFileSync(join(folder, name), text, { mode: 0o755 })
  // Like ssh, this joins its words, and passes them to a shell.
  program('ssh', '#!/bin/sh\n[ "$1" != -t ] || shift\nshift\nWHERE=host exec sh -c "$*"')
  program('sudo', '#!/bin/sh\nexport WHO=root\nexec "$@"')
  const env = { ...process.env, PATH: `${folder}:${process.env.PATH}` }
  const host = { name: 'etcd1', role: 'member', address: '', machine: '' }
  for (const [login, who] of [
    [{ ssh: { host: 'h' } }, ''],
    [{ ssh: { host: 'h', user: 'admin' } }, 'root'],
    [{ ssh: { host: 'h' }, sudoLogs: {} }, 'root'],
  ] as const)
    for (const [script, expected] of [
      ['printenv WHERE', 'host'],
      ["true && echo 'a  b' && printenv WHERE", 'a  b\nhost'],
      [`true && echo "it's $WHO!"`, `it's ${who}!`],
    ] as const) {
      const typed = onHost({ ...host, ...login }, script).command
      assert.equal(execFileSync('sh', ['-c', typed], { env, encoding: 'utf8' }), `${expected}\n`, typed)
    }
})

test('the summary of status --watch fits the terminal', () => {
  const summary = 'Degraded: 2 of 3 members serve, and no more may fail. The newest backup is 3 days old.'
  const lines = printed({ ...(eventsWith([])[3] as Of<'status'>), summary }, 60)
  assert.match(lines.join(' '), /days old/)
  assert.deepEqual(
    lines.filter(line => displayWidth(plain(line)) > 60),
    [],
  )
})
