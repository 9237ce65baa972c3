import assert from 'node:assert/strict'
import { test } from 'node:test'
import { render } from '../../../lib/core/script.ts'
import { keyPair } from '../../../lib/pki/host-certificates.ts'
import { newKey } from '../../../lib/pki/keys.ts'
import { cluster, memberWith, uploadsOf } from './fixtures.ts'

const DIRECTORY = '/etc/etcd/ssl/server'
const demo = cluster('/tmp')
let issued = 0
const pair = (joined = false) =>
  keyPair(
    DIRECTORY,
    {
      why: installed =>
        installed?.includes('good') ? undefined : installed ? 'it expires in 9 days' : 'there is none',
      make: async () => {
        issued++
        return { certificate: `certificate ${issued}\n`, key: await newKey('ecdsa-p256') }
      },
    },
    { joined, group: 'etcd', mode: '0640' },
  )

const installed = (certificate: string, { sha256 = 'b', mode = '0640', key = 'tls.key' } = {}) =>
  memberWith(demo, {
    [`text ${DIRECTORY}/tls.crt`]: certificate,
    [`text ${DIRECTORY}/.sums`]: `a  tls.crt\nb  ${key}\n`,
    [`file ${DIRECTORY}/tls.crt`]: { sha256: 'a' },
    [`file ${DIRECTORY}/${key}`]: { sha256, mode, owner: 'root', group: 'etcd' },
  })

test('a missing pair is issued once, and only when it is uploaded', async () => {
  const change = await pair()(await memberWith(demo))
  assert.deepEqual([change?.how, issued], ['create', 0])
  assert.match(render(change!.script!).text, /^put_pair \S+\/server [0-9a-f]{8} 0640 root etcd split /)
  assert.match((await uploadsOf(change)).join(''), /^certificate 1\n-----BEGIN PRIVATE KEY-----/)
  assert.equal(issued, 1)
})

test('a pair is replaced if its source gives a reason, or if its files were modified', async () => {
  for (const [joined, host, how] of [
    [false, installed('good'), undefined],
    [false, installed('old'), 'replace: it expires in 9 days'],
    [false, installed('good', { sha256: 'c' }), 'replace: its files were modified'],
    [true, installed('good'), 'replace: its files were modified'],
    [true, installed('good', { key: 'tls.pem' }), undefined],
  ] as const)
    assert.equal((await pair(joined)(await host))?.how, how)
})

test('a wrong mode is corrected without a new key', async () => {
  const change = await pair()(await installed('good', { mode: '0644' }))
  assert.equal(change?.how, 'key mode 0644 -> 0640')
  assert.equal(render(change.script!).text, `set_attributes ${DIRECTORY}/tls.key 0640 root etcd`)
})

test('the key is never read from the host', async t => {
  const host = await installed('good')
  const { mock } = t.mock.method(host, 'text')
  await pair()(host)
  assert.deepEqual(
    mock.calls.flatMap(call => call.arguments),
    [`${DIRECTORY}/tls.crt`, `${DIRECTORY}/.sums`],
  )
})
