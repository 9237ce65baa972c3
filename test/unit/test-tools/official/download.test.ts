import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { $ } from 'zx'
import { SHA256SUMS } from '../../../../runbooks/etcd/inventory/checksums.ts'
import { DEFAULT_VERSION } from '../../../../runbooks/etcd/inventory/releases.ts'
import { ROOT } from '../../../lab/paths.ts'
import { download } from '../../../official/download.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const BODY = 'not an official archive'
const SUM = createHash('sha256').update(BODY).digest('hex')
/** Port 1 is reserved, and closed. */
const CLOSED = 'http://127.0.0.1:1'

process.env['no_proxy'] = '127.0.0.1'

/** The URL of a server on loopback, which stops after the test. */
const site = async (t: TestContext, answer: RequestListener): Promise<string> => {
  const server = createServer(answer).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Runs the command with an empty folder in place of test/lab/mirror. `kept` lists that folder afterwards. */
const official = async (...words: string[]) => {
  const folder = temporaryFolder()
  const { exitCode, stderr } = await $({
    cwd: ROOT,
    env: { ...process.env, ETCD_RUNBOOKS_ARCHIVES: folder },
    nothrow: true,
    quiet: true,
  })`bin/zx test/official/official.ts ${words}`
  return { exitCode, stderr, kept: readdirSync(folder) }
}

test('a download follows a redirect, as on GitHub, and keeps the archive', needs('curl'), async t => {
  const url = await site(t, (request, response) =>
    request.url === '/storage' ? response.end(BODY) : response.writeHead(302, { location: '/storage' }).end(),
  )
  const folder = temporaryFolder()
  await download(`${url}/etcd.tar.gz`, SUM, folder)
  assert.deepEqual(readdirSync(folder), ['etcd.tar.gz'])
  assert.equal(readFileSync(`${folder}/etcd.tar.gz`, 'utf8'), BODY)
})

test('a missing archive is not blamed on the network or the checksum', needs('curl'), async t => {
  const url = await site(t, (_, response) => response.writeHead(404).end())
  await assert.rejects(download(`${url}/etcd.tar.gz`, SUM, temporaryFolder()), /The server did not send/)
})

test('an archive without the built-in sum fails, and is not kept', needs('curl', 'dpkg'), async t => {
  const { exitCode, stderr, kept } = await official(
    '--url',
    await site(t, (_, response) => response.end(BODY)),
  )
  assert.deepEqual({ exitCode, kept }, { exitCode: 1, kept: [] })
  const [, name, expected] = /^Wrong checksum of .*\/(.*)\n.* but (\w+) is expected/.exec(stderr) ?? []
  assert.ok(name?.startsWith(`etcd-v${DEFAULT_VERSION}-`), stderr)
  assert.ok(SHA256SUMS.includes(`${expected}  ${name}`), stderr)
})

test(
  'without a network the command fails, with the URL and the next step',
  needs('curl', 'dpkg'),
  async () => {
    const { exitCode, stderr, kept } = await official('--url', CLOSED)
    assert.deepEqual({ exitCode, kept }, { exitCode: 1, kept: [] })
    assert.ok(stderr.startsWith(`Cannot download ${CLOSED}/v${DEFAULT_VERSION}/etcd-v`), stderr)
    assert.match(stderr, /next +connect this machine to the network/)
  },
)

test('another version is refused without its checksum', async () => {
  const { exitCode, stderr } = await official('--url', CLOSED, '--etcd', '3.5.30')
  assert.equal(exitCode, 2)
  assert.match(stderr, /needs --url, --etcd and --sha256/)
})
