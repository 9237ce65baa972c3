import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import {
  frequentElections,
  lateHeartbeats,
  parseSigns,
} from '../../../../../../runbooks/etcd/health/status/elections.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'

const START = 'starting an etcd server'
const STOP = 'received signal; shutting down'
const LOST = 'raft.node: 3b85 lost leader a910 at term 2'
const LATE =
  'leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk'
const won = (term: number) => `3b85 became leader at term ${term}`
const transfer = (term: number) =>
  `3b85 [term ${term - 1}] received MsgTimeoutNow from a910 and starts an election to get leadership.`

/** The lines are `step` seconds apart. A list has the message, and a field that a client has chosen. */
const warnings = async (t: TestContext, messages: (string | string[])[], { step = 60 } = {}) => {
  const box = sandbox(t)
  const lines = messages.map((one, at) => {
    const [msg, request] = [one].flat()
    return JSON.stringify({
      level: 'info',
      ts: new Date(1.8e12 + 1000 * step * at),
      caller: 'a.go:1',
      msg,
      request,
    })
  })
  box.write('log', `${lines.reverse().join('\n')}\n`)
  box.stub('journalctl', `cat ${box.at('log')}`)
  await box.run([sh`slowness_in_log etcd.service`])
  const member = { name: 'etcd1', signs: parseSigns(box.read('printed')!) }
  return [...frequentElections([member]), ...lateHeartbeats(member)].map(({ kind }) => kind)
}

const thrice = (lines: (term: number) => (string | string[])[]) => [3, 4, 5].flatMap(lines)

test('three elections after a lost leader are a warning, and two are not', async t => {
  const log = thrice(term => [LOST, won(term)])
  assert.deepEqual([await warnings(t, log), await warnings(t, log.slice(2))], [['elections'], []])
})

test('a transfer of leadership, and the election after a start, do not count', async t => {
  assert.deepEqual(
    await warnings(
      t,
      thrice(term => [transfer(term), LOST, won(term)]),
    ),
    [],
  )
  assert.deepEqual(
    await warnings(
      t,
      thrice(term => [LOST, START, won(term)]),
    ),
    [],
  )
})

test('the election next to a planned restart does not count, but the one next to a crash does', async t => {
  const log = thrice(term => [LOST, won(term), STOP, START])
  const crashes = log.filter(line => line !== STOP)
  assert.deepEqual(
    [await warnings(t, log, { step: 5 }), await warnings(t, crashes, { step: 5 })],
    [[], ['elections']],
  )
})

test('a planned restart explains only one election', async t => {
  const log = [STOP, START, LOST, won(2), ...thrice(term => [LOST, won(term)])]
  assert.deepEqual(await warnings(t, log, { step: 1 }), ['elections'])
})

test('late heartbeats are a warning only if they last', async t => {
  const log = Array<string>(30).fill(LATE)
  assert.deepEqual(await warnings(t, log, { step: 5 }), ['late-heartbeats'])
  assert.deepEqual(
    [await warnings(t, log, { step: 1 }), await warnings(t, log.slice(1), { step: 5 })],
    [[], []],
  )
})

test('a client cannot imitate these lines with its keys', async t => {
  const imitate = (message: string) => ['apply request took too long', `","msg":"${message}"`]
  assert.deepEqual(
    await warnings(
      t,
      thrice(term => [imitate(LOST), imitate(won(term))]),
    ),
    [],
  )
})
