import assert from 'node:assert/strict'
import { test } from 'node:test'
import { logLine } from '../../../../lib/output/lines.ts'
import { layout } from '../../../../lib/output/screen.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { render, type Script } from '../../../../lib/steps/script.ts'
import { journalReader, parseJournal, parseSince } from '../../../../runbooks/tasks/logs/journal.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

const etcd = (second: number, level: string, msg: string, more = {}) =>
  `${1_800_000_000 + second}.000001 etcd[7]: ${JSON.stringify({ level, ts: 'x', caller: 'a.go:1', msg, ...more })}`

test('--since takes an age, a time of day and a date', () => {
  for (const text of ['30m', '-30min', '30 minutes ago', '1800s']) assert.equal(parseSince(text), '-1800s')
  assert.equal(parseSince('2026-01-09T03:15Z'), '@1767928500')
  assert.equal(parseSince('2026-01-09 03:15'), `@${new Date(2026, 0, 9, 3, 15).getTime() / 1000}`)
  assert.equal(parseSince('00:00'), `@${new Date().setHours(0, 0, 0, 0) / 1000}`)
  for (const text of ['soon', '30', '500ms', '2026-13-01', '9999-01-01', '1h; id'])
    assert.throws(() => parseSince(text), { exit: 2 }, text)
})

test('the default has warnings, errors, elections and the lines of systemd, and each line comes once', async t => {
  const box = sandbox(t)
  const log = [
    etcd(1, 'info', 'storing new hash', { key: '"msg":"3b85 became leader' }),
    etcd(2, 'info', '3b85 became leader at term 2'),
    etcd(3, 'warn', 'apply request took too long'),
    '1800000004.000001 etcd[7]: panic: tocommit is out of range',
    '1800000005.000001 systemd[1]: etcd.service: Failed with result exit-code.',
  ]
  const output = async (script: Script) => {
    box.write('log', `${log.toReversed().join('\n')}\n`)
    box.stub('journalctl', `cat ${box.at('log')}`)
    await box.run([{ parts: [render(script).text] }])
    return box.read('printed')
  }
  const reader = (showsAll: boolean) => {
    const read = journalReader({ name: 'etcd1', output } as Host, '-3600s', showsAll)
    return async () => (await read()).lines.map(({ level, message }) => `${level} ${message.split(' ')[0]}`)
  }
  const next = reader(false)
  assert.deepEqual(await next(), ['info 3b85', 'warn apply', 'error panic:', 'error systemd:'])
  log.push(etcd(6, 'error', 'later'))
  assert.deepEqual([await next(), await next()], [['error later'], []])
  assert.equal((await reader(true)()).length, 6)
})

test('a line is readable, and the text of a client stays on it', () => {
  const text = `1\n${etcd(1, 'warn', 'slow\nline', { took: '120ms', request: 'key:"\x1b[2Ja\r\nb"', sizes: [1] })}`
  const [line] = parseJournal('etcd1', text).lines
  assert.match(
    logLine(layout(80, false, false), { event: 'log', at: '', ...line! }),
    /^2027-01-1\d \d\d:\d\d:01\.000 etcd1 warn {2}slow line {2}took=120ms {2}request=key:"a b" {2}sizes=\[1\]$/,
  )
})
