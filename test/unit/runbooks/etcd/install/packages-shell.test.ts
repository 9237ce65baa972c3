import assert from 'node:assert/strict'
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { osPackage } from '../../../../../lib/resources/packages.ts'
import type { Resource } from '../../../../../lib/steps/ensure.ts'
import type { Script } from '../../../../../lib/steps/script.ts'
import { linesOf } from '../../../../../lib/util/text.ts'
import installRunbook from '../../../../../runbooks/01-install.ts'
import { etcdPackages } from '../../../../../runbooks/etcd/install/packages.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked } from '../../../../simulation/fake-members.ts'
import { sandbox, sent } from '../../../../simulation/sandbox.ts'
import { simulate } from '../../../../simulation/simulation.ts'

const demo = cluster({ version: '3.4.23' })
demo.install.from = 'package'

const TOOLS =
  'install cat chmod cut dash date dirname grep head mkdir mv rm rmdir sed setsid sha256sum stat touch'.split(
    ' ',
  )
const HOLD = 'systemd/system/etcd.service.d/etcd-runbooks-hold.conf'

/** A host with one package manager. Each stub logs its arguments. */
const scene = (t: TestContext, programs: Record<string, string>, version = '3.4.23') => {
  const box = sandbox(t, {
    '/run/systemd': 'systemd',
    '/usr/bin': 'work',
    '/var/lib/etcd-runbooks': 'state',
    '/opt/etcd': 'opt',
    '/var/lib/dpkg/info': 'info',
  })
  mkdirSync(box.at('opt'))
  box.stub('sync', '')
  // Hides the real package manager.
  for (const tool of TOOLS.filter(name => !(name in programs)))
    symlinkSync(`/usr/bin/${tool}`, box.at(`stubs/${tool}`))
  for (const [name, body] of Object.entries({ systemctl: '', ...programs }))
    box.stub(
      name,
      `echo "${name} $*" >>${box.at('calls')}\n[ ! -e ${box.at(HOLD)} ] || echo held >>${box.at('calls')}\n${body}`,
    )
  for (const name of ['etcd', 'etcdctl']) box.stub(name, `echo 'etcd Version: ${version}'`, 'work')
  const calls = () => linesOf(box.read('calls'))
  const called = () => calls().filter(line => line !== 'held' && !line.startsWith('systemctl'))
  const heldDuring = (word: string) => calls()[calls().findIndex(line => line.includes(word)) + 1] === 'held'
  const run = (script: Script) => box.run([script], { PATH: box.at('stubs') })

  const lists =
    programs['dnf'] === undefined
      ? `manager apt\n${DEBS.map(deb => `available ${deb.replace('=', ' ')}`).join('\n')}`
      : 'manager dnf\navailable etcd 3.4.23-1.el9'
  /** Runs the script that the resource builds for this host. */
  const install = async (resource: Resource = etcdPackages, answers: Answers = {}) => {
    const manager = `/usr/bin/${programs['dnf'] === undefined ? 'apt-get' : 'dnf'}`
    const outputs = {
      installed_packages: lists,
      available_versions: lists,
      '|| command -v dnf': manager,
      ...answers.outputs,
    }
    const change = await asked(demo, [{ ...answers, outputs }], ({ members }) => resource(members[0]!))
    return run(change!.script!)
  }
  return { ...box, run, install, called, heldDuring }
}
const MANIFEST = 'opt/packages.manifest'
const APT = 'apt-get install -qq -y --no-install-recommends -o Dpkg::Options::=--force-confold'
const FREELY = '--allow-change-held-packages --allow-downgrades'
const DEBS = ['etcd-server=3.4.23-4+b4', 'etcd-client=3.4.23-4+b4']

test('apt installs exact versions and holds them; the unit refuses to start meanwhile, and not after', async t => {
  const { install, called, heldDuring, at, read } = scene(t, { 'apt-get': '', 'apt-mark': '' })
  const { code, stderr } = await install()
  assert.equal(code, 0, stderr)
  assert.deepEqual(called(), [
    `${APT} ${FREELY} ${DEBS.join(' ')}`,
    'apt-mark hold -qq etcd-server etcd-client',
  ])
  assert.ok(heldDuring('install'))
  assert.ok(!existsSync(at(HOLD)))
  assert.match(read(MANIFEST) ?? '', /^etcd \d+ \d+ [0-9a-f]{64}\netcdctl \d+ \d+ [0-9a-f]{64}\n$/)
})

test('modified binaries are reinstalled', async t => {
  const { install, called } = scene(t, { 'apt-get': '', 'apt-mark': '' })
  const installed = DEBS.map(deb => `installed ${deb.replace('=', ' ')} hi`).join('\n')
  await install(etcdPackages, {
    outputs: { installed_packages: `manager apt\n${installed}` },
    texts: { '/opt/etcd/packages.manifest': 'etcd 10 7 ab\netcdctl 10 7 ab\n' },
  })
  assert.equal(called()[0], `${APT} ${FREELY} --reinstall ${DEBS.join(' ')}`)
})

test('apt is retried once; a second failure releases the unit and writes no manifest', async t => {
  const { install, called, at } = scene(t, {
    'apt-get': 'case "$*" in *update*) ;; *) exit 100 ;; esac',
    dpkg: '',
  })
  const { code } = await install()
  assert.notEqual(code, 0)
  assert.deepEqual(
    called().map(line => line.split(' ', 2).join(' ')),
    ['apt-get install', 'dpkg --configure', 'apt-get update', 'apt-get install'],
  )
  assert.ok(!existsSync(at(HOLD)))
  assert.ok(!existsSync(at(MANIFEST)))
})

const LOCKED = "{ echo 'E: Could not get lock /lock. It is held by process 7 (apt)' >&2; exit 100; }"

test('apt-get and apt-mark wait for a lock, and name its holder once', async t => {
  const twice = (fail: string) => `printf x >>$0.tries; [ $(cat $0.tries) = xxx ] || ${fail}`
  const { install, read } = scene(t, {
    'apt-get': twice(LOCKED),
    'apt-mark': twice(
      "{ echo 'dpkg: error: dpkg frontend lock was locked by another process' >&2; exit 100; }",
    ),
    sleep: '',
  })
  assert.deepEqual(await install(), { code: 0, stderr: '' })
  assert.match(read('printed')!, /^waiting up to 300 s .*process 7 \(apt\)\n+waiting .*frontend lock.*\n+$/)
})

test('a lock that stays held ends the installation without a second try, and releases the unit', async t => {
  const { install, called, at } = scene(t, {
    'apt-get': LOCKED,
    sleep: ': >$0.done',
    date: '[ -e $(dirname $0)/sleep.done ] && echo 300 || echo 0',
  })
  const { code, stderr } = await install()
  assert.match(stderr, /^timed out after 300 s .*process 7 \(apt\)\n$/)
  assert.deepEqual([code, called().filter(line => line.startsWith('apt')).length], [1, 2])
  assert.ok(!existsSync(at(HOLD)))
})

test('a timeout ends the installation without a second try, and releases the unit', async t => {
  const { install, called, at } = scene(t, { 'apt-get': 'kill -TERM 0', dpkg: '' })
  assert.equal((await install()).code, 143)
  assert.deepEqual([called().length, existsSync(at(HOLD))], [1, false])
})

test('a failed daemon-reload before the installation releases the unit', async t => {
  const { install, called, at } = scene(t, { 'apt-get': '', systemctl: '[ $1 = show ]' })
  assert.equal((await install()).code, 1)
  assert.deepEqual([called(), existsSync(at(HOLD))], [[], false])
})

test('a package with another etcd version is refused', async t => {
  const { install, at } = scene(t, { 'apt-get': '', 'apt-mark': '' }, '3.4.22')
  const { code, stderr } = await install()
  assert.equal(code, 1)
  assert.match(stderr, /prints 'etcd Version: 3\.4\.22', expected 'etcd Version: 3\.4\.23'/)
  assert.ok(!existsSync(at(MANIFEST)))
})

test('dnf unlocks, installs name-version and locks it', async t => {
  const { install, called } = scene(t, { dnf: '' })
  const { code, stderr } = await install()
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
  const { code, stderr } = await install()
  assert.equal(code, 0, stderr)
  assert.deepEqual(called().slice(-2), [
    'dnf -y -q install dnf-command(versionlock)',
    'dnf -y -q versionlock add etcd',
  ])
})

test('a broken apt source does not stop an installation from another source', async t => {
  const { install } = scene(t, {
    'apt-get': 'case "$*" in update*) : >$0.lists; exit 100 ;; *) [ -e $0.lists ] ;; esac',
    dpkg: '',
  })
  assert.equal((await install(osPackage('haproxy'))).code, 0)
})

for (const [manager, command, refresh] of [
  ['apt-get', APT, 'apt-get update -qq'],
  ['dnf', 'dnf -y -q install', 'dnf -y -q makecache'],
] as const) {
  test(`${manager} installs a package of any version with its unit held`, async t => {
    const { install, called, heldDuring, at } = scene(t, { [manager]: '' })
    const { code, stderr } = await install(osPackage('haproxy', 'etcd.service'))
    assert.equal(code, 0, stderr)
    assert.deepEqual(called(), [`${command} haproxy`])
    assert.ok(heldDuring('install'))
    assert.ok(!existsSync(at(HOLD)))
  })

  test(`${manager} refreshes its lists, and the time is recorded`, async t => {
    const { run, called, at } = scene(t, { [manager]: '' })
    const w = simulate(demo, {
      functions: { [manager]: () => {} },
      query: (_, query) => (query.startsWith('output command -v apt-get') ? manager : undefined),
      output: (_, script) =>
        script.startsWith('installed_packages') ? `manager ${manager.slice(0, 3)}` : undefined,
    })
    await assert.rejects(w.run(installRunbook), /There is no package/)
    assert.equal((await run(sent(w, 'packages-refreshed'))).code, 0)
    assert.deepEqual([called(), existsSync(at('run/packages-refreshed'))], [[refresh], true])
  })
}

test('after an installation, a purge of the package keeps the data and the user', async t => {
  const { install, at, read } = scene(t, { 'apt-get': '', 'apt-mark': '' })
  const script = (no: string) =>
    `if [ "$1" = "purge" ]; then\n\t${no}deluser --system etcd || true\n\t${no}rm -rf /var/lib/etcd || true\nfi\n`
  mkdirSync(at('info'))
  writeFileSync(at('info/etcd-server.postrm'), script(''))
  for (const _ of [1, 2]) {
    await install()
    assert.equal(read('info/etcd-server.postrm'), script(': '))
  }
})
