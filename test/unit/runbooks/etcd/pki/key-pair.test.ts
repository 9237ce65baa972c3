import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { render, sh } from '../../../../../lib/steps/script.ts'
import { keyPair } from '../../../../../runbooks/etcd/pki/host-certificates.ts'
import { newKey } from '../../../../../runbooks/etcd/pki/keys.ts'
import { cluster, memberWith, uploadsOf } from '../../../../simulation/pki/fixtures.ts'
import type { TestSpec } from '../../../../simulation/run-spec.ts'
import { call, mine, sandbox } from '../../../../simulation/sandbox.ts'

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
    { inOneFile: joined, group: 'etcd', mode: '0640' },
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

const put = (path: string, serial: string, form = 'split') =>
  call(
    ['put_pair', path, serial.padStart(8, '0'), ...mine('0600'), form],
    `certificate ${serial}\n`,
    `key ${serial}\n`,
  )

test('a certificate and its key flip together behind one link, and old pairs go', async t => {
  const { run, at, read } = sandbox(t)
  const path = at('work/server')
  for (const serial of ['1', '2', '3']) {
    const { code, stderr } = await run([put(path, serial)])
    assert.equal(code, 0, stderr)
    assert.equal(read('work/server/tls.crt'), `certificate ${serial}\n`)
    assert.equal(read('work/server/tls.key'), `key ${serial}\n`)
  }
  // A process that opened the directory before the switch still finds both files.
  assert.deepEqual(readdirSync(at('work')).sort(), ['.server-00000002', '.server-00000003', 'server'])
  assert.equal(statSync(`${path}/tls.key`).mode & 0o777, 0o600)
  assert.equal(statSync(`${path}/tls.crt`).mode & 0o777, 0o644)
  assert.equal(statSync(path).mode & 0o777, 0o755)
})

for (const kind of ['link', 'directory'])
  test(`a rollback finds the verified pair after several killed renewals (${kind})`, async t => {
    const { run, at, read } = sandbox(t, { '/var/lib/etcd-runbooks/kept': 'kept' })
    const path = at('work/server')
    const { code, stderr } = await run([
      kind === 'link' ? put(path, '1') : sh`mkdir ${path} && echo key 1 >${path}/tls.key`,
      sh`keep_old certificates ${path} && rm -r ${path}`,
      ...['2', '3', '4'].map(serial => put(path, serial)),
      sh`roll_back certificates`,
    ])
    assert.deepEqual([code, stderr, read('work/server/tls.key')], [0, '', 'key 1\n'])
  })

test('a joined pair holds the certificate and then the key', async t => {
  const { run, at, read } = sandbox(t)
  assert.equal((await run([put(at('work/check'), '1', 'joined')])).code, 0)
  assert.equal(read('work/check/tls.pem'), 'certificate 1\nkey 1\n')
  assert.equal(read('work/check/tls.key'), undefined)
  assert.equal(statSync(at('work/check/tls.pem')).mode & 0o777, 0o600)
})

test('pairs with other names are unchanged', async t => {
  const { run, at, read } = sandbox(t)
  await run([put(at('work/server'), '1'), put(at('work/peer'), '1'), put(at('work/server'), '2')])
  assert.equal(read('work/peer/tls.key'), 'key 1\n')
})

test('a copy that the operator keeps next to the pairs stays', async t => {
  const { run, at, read } = sandbox(t)
  const path = at('work/server')
  mkdirSync(at('work/.server-original'), { recursive: true })
  writeFileSync(at('work/.server-original/tls.key'), 'by hand')
  const copy = sh`cp -rL ${path} ${at('work/.server-before-renewal')}`
  await run([put(path, '1'), copy, put(path, '2'), put(path, '3')])
  assert.equal(read('work/.server-original/tls.key'), 'by hand')
  assert.equal(read('work/.server-before-renewal/tls.key'), 'key 1\n')
})

test('killed anywhere, certificate and key always belong together, and a rerun finishes', async t => {
  const { killedAnywhere, run, at } = sandbox(t)
  const path = at('work/server')
  assert.equal((await run([put(path, 'old')])).code, 0)
  const seen = new Set<string>()
  const serial = (name: string) => readFileSync(`${path}/${name}`, 'utf8').trim().split(' ')[1] ?? ''
  const times = await killedAnywhere(
    () => {},
    [put(path, 'new')],
    () => {
      assert.equal(serial('tls.crt'), serial('tls.key'))
      seen.add(serial('tls.key'))
    },
  )
  assert.ok(times > 7, `killed ${times} times`)
  assert.deepEqual([...seen].sort(), ['new', 'old'])
  assert.equal((await run([put(path, 'last')])).code, 0)
  assert.equal(serial('tls.crt'), 'last')
  assert.deepEqual(readdirSync(at('work')).sort(), ['.server-00000new', '.server-0000last', 'server'])
})

test('a real directory in place of the link is kept as .before, with --adopt or in 17-adopt', async () => {
  const changeIn = async (spec: TestSpec) =>
    (await pair()(await memberWith(spec, { [`file ${DIRECTORY}`]: { type: 'directory' } })))!
  const change = await changeIn(demo)
  assert.match(render(change.script!).text, /^keep_before \S+\/server\s+put_pair/)
  assert.match(change.refusalWithoutAdopt!.message, /is a directory that these runbooks did not put there/)
  assert.equal((await changeIn({ ...demo, runState: { adopting: true } })).refusalWithoutAdopt, undefined)
})
