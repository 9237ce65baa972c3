import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { NotDone } from '../../../../reliability/load/gateway.ts'
import { framed, grpc } from '../../../../reliability/load/grpc.ts'
import { put } from '../../../../reliability/load/kv.ts'

/** Starts a server with this handler, until the test ends. */
const serving = async (t: TestContext, answer: (stream: ServerHttp2Stream) => void) => {
  const sessions: ServerHttp2Session[] = []
  const server = createServer()
    .on('session', session => sessions.push(session))
    .on('stream', (stream: ServerHttp2Stream) => answer(stream.on('error', () => {}).resume()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const stop = () => {
    server.close()
    for (const session of sessions) session.destroy()
  }
  t.after(stop)
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const call = grpc()
  const write = (timeout = 60_000) => call(endpoint, ...put('key', 'value'), { timeout })
  return { sessions, stop, endpoint, call, write }
}

/** A message that has only a header with this revision. */
const revision = (number: number) => framed(Buffer.from([0x0a, 2, 0x18, number]))

const answering =
  (...chunks: Buffer[]) =>
  (stream: ServerHttp2Stream) => {
    stream.respond({}, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
    for (const chunk of chunks) stream.write(chunk)
    stream.end()
  }

const failing = (code: number) => (stream: ServerHttp2Stream) =>
  stream.respond({ 'grpc-status': `${code}` }, { endStream: true })

const mayBeDone = (error: unknown) => error instanceof Error && !(error instanceof NotDone)

test('an answer has the form of the gateway, and the next call uses the same connection', async t => {
  const { write, sessions } = await serving(t, answering(revision(7)))
  for (const _ of [1, 2]) assert.deepEqual(await write(), { header: { revision: '7' } })
  assert.equal(sessions.length, 1)
})

test('a call after the server has closed the connection opens another', async t => {
  const { write, sessions } = await serving(t, answering(revision(7)))
  await write()
  sessions[0]!.close()
  await once(sessions[0]!, 'close')
  assert.ok(await write())
})

test('a rejected request, and a request that never connected, are not applied', async t => {
  await assert.rejects((await serving(t, failing(7))).write(), NotDone)
  const { stop, write } = await serving(t, () => {})
  stop()
  await assert.rejects(write(), NotDone)
})

test('an unavailable member, a timeout, a closed connection and a truncated answer have an unknown outcome', async t => {
  await assert.rejects((await serving(t, () => {})).write(50), mayBeDone)
  for (const answer of [
    failing(14),
    (stream: ServerHttp2Stream) => stream.session!.destroy(),
    answering(revision(7).subarray(0, -1)),
  ])
    await assert.rejects((await serving(t, answer)).write(), mayBeDone)
})

test('a stream gives each message, wherever its chunks end', async t => {
  const bytes = Buffer.concat([1, 2, 3].map(revision))
  for (let at = 1; at < bytes.length; at++) {
    const { call, endpoint } = await serving(t, stream => {
      stream.respond()
      stream.write(bytes.subarray(0, at), () => stream.end(bytes.subarray(at)))
    })
    const lines: unknown[] = []
    await assert.rejects(
      call(endpoint, '/v3/watch', {}, { timeout: 60_000, onLine: line => lines.push(line) }),
    )
    assert.deepEqual(
      lines,
      ['1', '2', '3'].map(revision => ({ result: { header: { revision } } })),
    )
  }
})
