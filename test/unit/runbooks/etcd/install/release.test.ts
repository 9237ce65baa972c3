import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { render } from '../../../../../lib/steps/script.ts'
import { command } from '../../../../../lib/util/quote.ts'
import { unpackedRelease } from '../../../../../runbooks/01-install.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked } from '../../../../simulation/fake-members.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'

const SUM = 'ab'.repeat(32)
const DIRECTORY = '/opt/etcd/3.5.33'
const change = async (answers: Answers, install: object = {}) => {
  const demo = cluster({ sha256: { amd64: SUM, arm64: SUM } })
  const of = { ...demo, install: { ...demo.install, url: 'https://one', ...install } }
  return asked(of, [answers], ({ members }) => unpackedRelease(members[0]!))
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
  const { text } = render(due.script!)
  assert.deepEqual(text.match(/(?<=curl .*)https:\S+/g), [`https://one/${archive}`, `https://two/${archive}`])
  assert.match(
    text,
    new RegExp(
      `require_sha256 \\S+ ${SUM} .*linux-arm64/etcd.*move_verified_binaries \\S+ ${DIRECTORY} 3.5.33$`,
      's',
    ),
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
  await assert.rejects(change({}, { from: 'push', archives: '/nowhere', url: 'https://mirror' }), {
    exit: 2,
    message: '/nowhere/etcd-v3.5.33-linux-amd64.tar.gz is missing',
    details: {
      because: 'with install.from: push, this machine uploads the archive to the hosts',
      next: [
        'download it, or set install.archives to its directory:',
        command(
          'curl -fL --create-dirs -o /nowhere/etcd-v3.5.33-linux-amd64.tar.gz https://mirror/v3.5.33/etcd-v3.5.33-linux-amd64.tar.gz',
        ),
      ],
    },
  })
})

const FOLDER = 'etcd-v3.5.30-linux-amd64'
const sum = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex')

/** A sandbox with an archive shaped like a release; its etcd prints this version. */
const scene = (t: TestContext, version = '3.5.30', links: Record<string, string> = {}) => {
  const box = sandbox(t)
  const folder = box.at(FOLDER)
  mkdirSync(folder)
  // Only root can give the files to root.
  if (process.getuid?.() !== 0) {
    box.stub('chown', ':')
    box.stub('install', `exec /usr/bin/install $(echo "$@" | sed -E 's/ -[og] root//g')`)
  }
  for (const name of ['etcd', 'etcdctl', 'etcdutl', 'README.md'].filter(name => !links[name]))
    box.stub(name, `echo 'etcd Version: ${version}'\necho Git SHA: none`, FOLDER)
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(folder, name))
  execFileSync('tar', ['-czf', box.at('archive'), '-C', box.directory, FOLDER])
  const archive = readFileSync(box.at('archive'))
  /** Runs the script that 01-install builds for these sources. */
  const from = async (sources: object, sha256: string) => {
    const demo = cluster({ version: '3.5.30', sha256: { amd64: sha256 } })
    Object.assign(demo.install, { directory: box.at('work'), ...sources })
    const due = await asked(demo, [], ({ members }) => unpackedRelease(members[0]!))
    return box.run([due!.script!])
  }
  const install = (bytes: Buffer = archive, wanted = sum(bytes)) => {
    writeFileSync(box.at(`${FOLDER}.tar.gz`), bytes)
    return from({ from: 'push', archives: box.directory }, wanted)
  }
  return { ...box, archive, release: box.at('work/3.5.30'), from, install }
}

test('a good archive is installed with a manifest', async t => {
  const { install, release } = scene(t)
  const { code, stderr } = await install()
  assert.equal(code, 0, stderr)
  assert.deepEqual(readdirSync(release).sort(), ['.manifest', 'etcd', 'etcdctl', 'etcdutl'])
  const lines = readFileSync(join(release, '.manifest'), 'utf8').trim().split('\n')
  assert.deepEqual(
    lines.map(line => line.split(' ')[0]),
    ['etcd', 'etcdctl', 'etcdutl'],
  )
  assert.equal(lines[0]?.split(' ')[3], sum(readFileSync(join(release, 'etcd'))))
})

test('installing over an incomplete release completes it', async t => {
  const { install, release, at, write } = scene(t)
  await install()
  write('work/3.5.30/etcd', 'altered')
  assert.equal((await install()).code, 0)
  assert.match(readFileSync(join(release, 'etcd'), 'utf8'), /3\.5\.30/)
  assert.deepEqual(readdirSync(at('work')), ['3.5.30'])
})

const html = () => Buffer.from('<html>login</html>\n')
const refusals: [what: string, damage: (archive: Buffer) => Buffer, error: RegExp, sha256?: string][] = [
  ['with another sum', archive => archive, /has sha256 .*, expected abab.*not unpacked.*etcd\.sha256/s, SUM],
  ['that is a page of HTML', html, /not unpacked/, SUM],
  ['that is a page of HTML with a matching sum', html, /gzip|tar/],
  ['that is cut short', archive => archive.subarray(0, -40), /gzip|tar|unexpected/i],
]
for (const [what, damage, error, sha256] of refusals)
  test(`an archive ${what} is refused and nothing is installed`, async t => {
    const { install, archive, release } = scene(t)
    const { code, stderr } = await install(damage(archive), sha256)
    assert.notEqual(code, 0)
    assert.match(stderr, error)
    assert.equal(existsSync(release), false)
  })

test('an etcd of another version is refused', async t => {
  const { install, release } = scene(t, '3.5.29')
  const { code, stderr } = await install()
  assert.equal(code, 1)
  assert.match(stderr, /prints 'etcd Version: 3\.5\.29', expected 'etcd Version: 3\.5\.30'/)
  assert.equal(existsSync(release), false)
})

for (const name of ['etcd', 'etcdutl'])
  test(`an archive whose ${name} is a link is refused, and the target is unchanged`, async t => {
    const { install, release, at, write } = scene(t, '3.5.30', { [name]: '../victim' })
    write('work/victim', 'secret')
    chmodSync(at('work/victim'), 0o600)
    const { code, stderr } = await install()
    assert.equal(code, 1)
    assert.match(stderr, new RegExp(`no regular file ${name}`))
    assert.equal(statSync(at('work/victim')).mode & 0o777, 0o600)
    assert.equal(existsSync(release), false)
  })

test('the second source is tried when the first does not answer, and both are named when none does', async t => {
  const { from, stub, archive, release, at } = scene(t)
  stub(
    'curl',
    `case $* in *mirror2*) cp ${at('archive')} ${at('work/.3.5.30.new/archive.tar.gz')} ;; *) exit 22 ;; esac`,
  )
  const download = (fallbackUrl: string, wanted = sum(archive)) =>
    from({ url: 'https://mirror1', fallbackUrl }, wanted)
  const none = await download('https://mirror3')
  assert.match(none.stderr, /set install\.from to push, mirror or package/)
  assert.match(none.stderr, /all downloads failed: https:\/\/mirror1\S+\.tar\.gz https:\/\/mirror3/)
  assert.match((await download('https://mirror2', SUM)).stderr, /https:\/\/mirror2\S+ has sha256/)
  const { code, stderr } = await download('https://mirror2')
  assert.equal(code, 0, stderr)
  assert.ok(existsSync(join(release, 'etcd')))
})

test('the version may follow a warning, and any other output is shown', async t => {
  const { run, stub, at } = sandbox(t)
  const check = (program: string) => {
    stub('etcd', `echo 'W | etcdmain: etcd on unsupported platform' >&2; ${program}`, 'work')
    return run([call(['require_version', '3.4.23', at('work')])])
  }
  assert.deepEqual(await check('echo etcd Version: 3.4.23; echo Git SHA: none'), { code: 0, stderr: '' })
  assert.match((await check('echo etcd Version: 3.4.230')).stderr, /prints 'etcd Version: 3.4.230', expected/)
  assert.match((await check('echo the cause; exit 1')).stderr, /platform\nthe cause', expected/)
})
