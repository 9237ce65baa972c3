import assert from 'node:assert/strict'
import { existsSync, symlinkSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { linesOf } from '../../../../lib/util/text.ts'
import { call, sandbox } from '../../simulation/sandbox.ts'

const TOOLS =
  'install cat chmod cut dash date dirname head mkdir mv rm rmdir setsid sha256sum stat sync'.split(' ')
const HOLD = 'systemd/system/etcd.service.d/etcd-runbooks-hold.conf'

/** A host with one package manager. Each stub logs its arguments. */
const scene = (t: TestContext, programs: Record<string, string>, version = '3.4.23') => {
  const box = sandbox(t, { '/run/systemd': 'systemd', '/usr/bin': 'work', '/var/lib/etcd-runbooks': 'state' })
  // Hides the real package manager.
  for (const tool of TOOLS) symlinkSync(`/usr/bin/${tool}`, box.at(`stubs/${tool}`))
  for (const [name, body] of Object.entries({ systemctl: '', ...programs }))
    box.stub(
      name,
      `echo "${name} $*" >>${box.at('calls')}\n[ ! -e ${box.at(HOLD)} ] || echo held >>${box.at('calls')}\n${body}`,
    )
  for (const name of ['etcd', 'etcdctl']) box.stub(name, `echo 'etcd Version: ${version}'`, 'work')
  const calls = () => linesOf(box.read('calls'))
  const called = () => calls().filter(line => line !== 'held' && !line.startsWith('systemctl'))
  const heldDuring = (word: string) => calls()[calls().findIndex(line => line.includes(word)) + 1] === 'held'
  const env = { PATH: box.at('stubs') }
  const run = (...words: string[]) => box.run([call(words)], env)
  const install = (mode: string, ...specs: string[]) =>
    run('install_packages', box.at('manifest'), '3.4.23', 'etcd.service', mode, ...specs)
  return { ...box, run, install, called, heldDuring }
}
const APT =
  'apt-get -qq -y --no-install-recommends -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=120 install'
const FREELY = '--allow-change-held-packages --allow-downgrades'
const DEBS = ['etcd-server=3.4.23-4+b4', 'etcd-client=3.4.23-4+b4']

test('apt installs exact versions and holds them; the unit refuses to start meanwhile, and not after', async t => {
  const { install, called, heldDuring, at, read } = scene(t, { 'apt-get': '', 'apt-mark': '' })
  const { code, stderr } = await install('install', ...DEBS)
  assert.equal(code, 0, stderr)
  assert.deepEqual(called(), [
    `${APT} ${FREELY} ${DEBS.join(' ')}`,
    'apt-mark -qq hold etcd-server etcd-client',
  ])
  assert.ok(heldDuring('install'))
  assert.ok(!existsSync(at(HOLD)))
  assert.match(read('manifest') ?? '', /^etcd \d+ \d+ [0-9a-f]{64}\netcdctl \d+ \d+ [0-9a-f]{64}\n$/)
})

test('modified binaries are reinstalled', async t => {
  const { install, called } = scene(t, { 'apt-get': '', 'apt-mark': '' })
  await install('reinstall', ...DEBS)
  assert.equal(called()[0], `${APT} ${FREELY} --reinstall ${DEBS.join(' ')}`)
})

test('apt is retried once; a second failure releases the unit and writes no manifest', async t => {
  const { install, called, at } = scene(t, {
    'apt-get': 'case "$*" in *update*) ;; *) exit 100 ;; esac',
    dpkg: '',
  })
  const { code } = await install('install', ...DEBS)
  assert.notEqual(code, 0)
  assert.deepEqual(
    called().map(line => line.split(' ').at(line.startsWith('apt') && line.includes('update') ? -1 : 0)),
    ['apt-get', 'dpkg', 'update', 'apt-get'],
  )
  assert.ok(!existsSync(at(HOLD)))
  assert.ok(!existsSync(at('manifest')))
})

test('a package with another etcd version is refused', async t => {
  const { install, at } = scene(t, { 'apt-get': '', 'apt-mark': '' }, '3.4.22')
  const { code, stderr } = await install('install', ...DEBS)
  assert.equal(code, 1)
  assert.match(stderr, /prints 'etcd Version: 3\.4\.22', expected 'etcd Version: 3\.4\.23'/)
  assert.ok(!existsSync(at('manifest')))
})

test('dnf unlocks, installs name-version and locks it', async t => {
  const { install, called } = scene(t, { dnf: '' })
  const { code, stderr } = await install('install', 'etcd=3.4.23-1.el9')
  assert.equal(code, 0, stderr)
  assert.deepEqual(called(), [
    'dnf -y -q versionlock delete etcd',
    'dnf -y -q install etcd-3.4.23-1.el9',
    'dnf -y -q versionlock list',
    'dnf -y -q versionlock add etcd',
  ])
})

test('dnf installs its versionlock plugin if it is missing', async t => {
  const { install, called } = scene(t, {
    dnf: 'case "$*" in *dnf-command*) : >$0.plugin ;; *versionlock*) [ -e $0.plugin ] ;; esac',
  })
  const { code, stderr } = await install('install', 'etcd=3.4.23-1.el9')
  assert.equal(code, 0, stderr)
  assert.deepEqual(called().slice(-2), [
    'dnf -y -q install dnf-command(versionlock)',
    'dnf -y -q versionlock add etcd',
  ])
})

test('a broken apt source does not stop an installation from another source', async t => {
  const { run } = scene(t, {
    'apt-get': 'case "$*" in *update) : >$0.lists; exit 100 ;; *) [ -e $0.lists ] ;; esac',
    dpkg: '',
  })
  assert.equal((await run('install_package', 'haproxy')).code, 0)
})

for (const [manager, install, refresh] of [
  ['apt-get', APT, 'apt-get -qq -o DPkg::Lock::Timeout=120 update'],
  ['dnf', 'dnf -y -q install', 'dnf -y -q makecache'],
] as const) {
  test(`${manager} installs a package of any version with its unit held`, async t => {
    const { run, called, heldDuring, at } = scene(t, { [manager]: '' })
    const { code, stderr } = await run('install_package', 'haproxy', 'etcd.service')
    assert.equal(code, 0, stderr)
    assert.deepEqual(called(), [`${install} haproxy`])
    assert.ok(heldDuring('install'))
    assert.ok(!existsSync(at(HOLD)))
  })

  test(`${manager} refreshes its lists, and the time is recorded`, async t => {
    const { run, called, read } = scene(t, { [manager]: '' })
    assert.equal((await run('refresh_packages')).code, 0)
    assert.deepEqual(called(), [refresh])
    assert.match(read('run/packages-refreshed') ?? '', /^\d+\n$/)
  })
}
