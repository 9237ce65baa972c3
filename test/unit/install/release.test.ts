import assert from 'node:assert/strict'
import { test } from 'node:test'
import { render } from '../../../lib/core/script.ts'
import { etcdBinaries } from '../../../lib/install/release.ts'
import { cluster } from '../cluster-spec.ts'
import { type Answers, asked } from '../fake-members.ts'

const SUM = 'ab'.repeat(32)
const DIRECTORY = '/opt/etcd/3.5.33'
const change = async (answers: Answers, install: object = {}) => {
  const demo = cluster({ sha256: { amd64: SUM, arm64: SUM } })
  const of = { ...demo, install: { ...demo.install, url: 'https://one', ...install } }
  return asked(of, [answers], ({ members }) => etcdBinaries(members[0]!).at(-1)!(members[0]!))
}
const programs = ['etcd', 'etcdctl', 'etcdutl']
const there = (manifest: string, sizes: Record<string, number> = {}): Answers => ({
  files: Object.fromEntries(
    programs.map(name => [`${DIRECTORY}/${name}`, { size: sizes[name] ?? 10, modified: 7.25 }]),
  ),
  texts: { [`${DIRECTORY}/.manifest`]: manifest },
})
const manifest = programs.map(name => `${name} 10 7 ${SUM}\n`).join('')

test('a release is fetched for the architecture of its machine, from each site in turn', async () => {
  const due = await change({ outputs: { uname: 'aarch64' } }, { fallbackUrl: 'https://two' })
  const archive = 'v3.5.33/etcd-v3.5.33-linux-arm64.tar.gz'
  assert.equal(due?.how, 'install 3.5.33')
  assert.equal(
    render(due.script!).text,
    `install_release ${DIRECTORY} 3.5.33 arm64 ${SUM} https://one/${archive} https://two/${archive}`,
  )
})

test('binaries that match the manifest are unchanged', async () => {
  assert.equal(await change(there(manifest)), undefined)
})

test('a missing, truncated or different manifest reinstalls the release', async () => {
  for (const output of [
    '',
    manifest.split('\n')[0] ?? '',
    manifest.replace(' 7 ', ' 8 '),
    `${manifest}more 1 2 x\n`,
  ])
    assert.equal((await change(there(output)))?.how, 'install 3.5.33', output)
  assert.equal((await change(there(manifest, { etcdctl: 11 })))?.how, 'install 3.5.33')
})

test('an archive to push that is missing here is a usage error that names it', async () => {
  const due = await change({}, { from: 'push', archives: '/nowhere' })
  const [archive] = render(due!.script!).uploads.values()
  await assert.rejects(async () => archive!.read(), {
    exit: 2,
    message: '/nowhere/etcd-v3.5.33-linux-amd64.tar.gz is missing',
  })
})
