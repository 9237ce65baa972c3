import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { render, type Script } from '../../../../../lib/steps/script.ts'
import install from '../../../../../runbooks/01-install.ts'
import { etcdPackages, readPackages } from '../../../../../runbooks/etcd/install/packages.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { releaseOf } from '../../../../../runbooks/etcd/inventory/releases.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked } from '../../../../simulation/fake-members.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'
import { simulate } from '../../../../simulation/simulation.ts'

const packaged = (version = '3.4.23', install: Partial<ClusterSpec['install']> = {}): ClusterSpec => {
  const demo = cluster({ version })
  return { ...demo, install: { ...demo.install, from: 'package', ...install } }
}

const versions: [string, string][] = [
  ['3.4.23-4+b4', '3.4.23'],
  ['3.5.16-1.el9', '3.5.16'],
  ['1:3.5.16+dfsg-2~bpo12+1', '3.5.16'],
  ['3.5.30', '3.5.30'],
]
for (const [full, wanted] of versions)
  test(`the package version ${full} is etcd ${wanted}`, () => assert.equal(releaseOf(full), wanted))

const MADISON = `etcd-server | 3.5.16-4 | http://a/debian trixie/main amd64 Packages
etcd-server | 3.4.23-4+b4 | http://a/debian bookworm/main amd64 Packages
etcd-client | 3.4.23-4+b4 | http://a/debian bookworm/main amd64 Packages`
const LIST = `Installed Packages
etcd.x86_64                     3.5.16-1.el9                     @extras
Available Packages
etcd.x86_64                     3.5.9-2.el9                      extras
etcd.x86_64                     3.5.16-1.el9                     extras
etcd.x86_64                     3.5.16-10.el9                    extras
etcd-devel.x86_64               3.5.16-10.el9                    extras`

/** Runs the real shell functions on a host whose only package tools print these texts. */
const readWith = (t: TestContext, tools: Record<string, string>, spec = packaged(), locks = '') => {
  const output = async (script: Script) => {
    const box = sandbox(t, { '/etc/dnf': 'work' })
    for (const tool of ['sed', 'sort', 'find', 'dash', 'cat', 'setsid'])
      symlinkSync(`/usr/bin/${tool}`, box.at(`stubs/${tool}`))
    for (const [name, text] of Object.entries(tools))
      box.stub(name, `case "${name} $1" in ???' -C') ;; dnf*) exit 1 ;; esac\necho '${text}'`)
    box.write('work/versionlock.toml', `${locks}\n`)
    await box.run([script], { PATH: box.at('stubs') })
    return box.read('printed')
  }
  return readPackages({ cluster: spec, output } as unknown as Host)
}
const apt = (installed: string) => ({ 'apt-get': '', 'apt-cache': MADISON, 'dpkg-query': installed })

test('apt: the version of the inventory is chosen, not the newest', async t => {
  const [server, client] = (await readWith(t, apt(''))).packages
  assert.deepEqual(server?.versions, ['3.5.16-4', '3.4.23-4+b4'])
  assert.deepEqual([server.installed, server.wanted, client?.name], [undefined, '3.4.23-4+b4', 'etcd-client'])
})

test('apt: holds are detected, and the lists are read only if the installed version is wrong', async t => {
  const tools = apt('installed etcd-server 3.4.23-4+b4 hi \ninstalled etcd-client 3.4.23-4+b4 ii ')
  const [server, client] = (await readWith(t, tools)).packages
  assert.deepEqual([server?.isHeld, client?.isHeld, server?.versions], [true, false, ['3.4.23-4+b4']])
  const [exact] = (await readWith(t, tools, packaged('3.4.23', { packageVersion: '3.4.23-4+b5' }))).packages
  assert.deepEqual([exact?.versions.length, exact?.wanted], [2, undefined])
})

test('dnf: versions come from its cache, newest first', async t => {
  const found = await readWith(t, { rpm: 'installed etcd 3.5.9-2.el9', dnf: LIST }, packaged('3.5.16'))
  const versions = ['3.5.16-10.el9', '3.5.16-1.el9', '3.5.9-2.el9']
  assert.equal(found.manager, 'dnf')
  assert.deepEqual(found.packages, [
    { name: 'etcd', installed: versions[2], isHeld: false, versions, wanted: versions[0] },
  ])
})

for (const lock of ['etcd-0:3.4.23-1.el9.*', 'name = "etcd"', 'etcd-devel-0:3.4.23-1.el9.*'])
  test(`the version lock ${lock} holds only its own package`, async t => {
    const { packages } = await readWith(t, { rpm: 'installed etcd 3.4.23-1', dnf: '' }, packaged(), lock)
    assert.equal(packages[0]?.isHeld, !lock.includes('devel'))
  })

test('a host may have no package manager', async t =>
  assert.equal((await readWith(t, {})).manager, undefined))

const DEBIAN = 'manager apt\navailable etcd-server 3.4.23-5\navailable etcd-client 3.4.23-5\n'
const printing = (output: string): Answers => ({
  outputs: { installed_packages: output, available_versions: output },
})
const installed = (status: string, { size = 10, hasManifest = true } = {}): Answers => ({
  ...printing(`${DEBIAN}installed etcd-server ${status}\ninstalled etcd-client ${status}`),
  texts: hasManifest ? { '/opt/etcd/packages.manifest': 'etcd 10 7 ab\netcdctl 10 7 ab\n' } : {},
  files: { '/usr/bin/etcd': { size, modified: 7 }, '/usr/bin/etcdctl': { size: 10, modified: 7 } },
})
const changeOn = (answers: Answers, spec = packaged()) =>
  asked(spec, [answers], ({ members }) => etcdPackages(members[0]!))

const changes: [Answers, how?: string, restarts?: boolean][] = [
  [printing(DEBIAN), 'install 3.4.23-5', true],
  [installed('3.4.23-4 hi')],
  [installed('3.4.23-4 ii'), 'hold 3.4.23-4', false],
  [installed('3.4.20-1 hi'), '3.4.20-1 -> 3.4.23-5', true],
  [installed('3.4.23-4 hi', { size: 11 }), 'reinstall: the binaries were modified', true],
  [installed('3.4.23-4 ii', { hasManifest: false }), 'adopt and hold 3.4.23-4', true],
]
for (const [answers, how, restarts] of changes)
  test(`packages: ${how ?? 'unchanged'}`, async () => {
    const change = await changeOn(answers)
    assert.deepEqual([change?.how, change?.restarts], [how, restarts])
  })

test('the inventory can name the package and its version, and the old binaries are kept for a rollback', async () => {
  const spec = packaged('3.4.23', { packages: ['my-etcd'], packageVersion: '3.4.23-1' })
  const change = await changeOn(
    printing('manager apt\navailable my-etcd 3.4.23-2\navailable my-etcd 3.4.23-1'),
    spec,
  )
  assert.match(
    render(change!.script!).text,
    /^keep_also etcd.service \/usr\/bin\/etcd .*apt-get install [^\n]* my-etcd=3.4.23-1\n/s,
  )
})

/** Runs 01-install on members whose package managers print this. The last text also applies to the remaining members. */
const refusal = async (spec: ClusterSpec, ...outputs: string[]) => {
  const w = simulate(spec, {
    functions: { 'apt-get update': () => {} },
    output: (_, script, host) =>
      /^(installed|available)_/.test(script)
        ? (outputs[spec.members.indexOf(host)] ?? outputs.at(-1))
        : undefined,
  })
  const { exit, message, details }: Problem = await w.run(install).catch(error => error)
  return { exit, message, ...details, log: w.log }
}

test('only outdated package lists that lack the version are refreshed', async () => {
  const { log } = await refusal(packaged(), DEBIAN, 'manager apt', 'manager apt\nrefreshed')
  assert.deepEqual(
    log.map(line => line.split(' ', 2).join(' ')),
    ['etcd2: apt-get', 'etcd2: touch'],
  )
})

test('a failed refresh stops the run only if the version is still missing', async () => {
  for (const [afterwards, error] of [
    ['manager apt', /A command failed on etcd1/],
    [DEBIAN, /reached the installation/],
  ] as const) {
    const refreshed = new Set<unknown>()
    const w = simulate(packaged(), {
      functions: {
        'apt-get update': machine => {
          refreshed.add(machine)
          return 'E: The repository does not have a Release file.'
        },
        keep_also: () => assert.fail('reached the installation'),
      },
      output: (machine, script) => {
        if (/^(installed|available)_/.test(script)) return refreshed.has(machine) ? afterwards : 'manager apt'
      },
    })
    await assert.rejects(w.run(install), error)
  }
})

test('a missing version is refused with the available versions', async () => {
  const error = await refusal(packaged('3.5.16'), DEBIAN, DEBIAN, 'manager dnf\navailable etcd 3.5.9-2.el9')
  assert.deepEqual(
    [error.exit, error.message],
    [5, 'There is no package of etcd 3.5.16 for etcd1, etcd2, etcd3'],
  )
  assert.equal(
    error.output,
    'etcd1, etcd2: apt offers etcd-server 3.4.23-5, etcd-client 3.4.23-5\netcd3: dnf offers etcd 3.5.9-2.el9',
  )
  assert.match(adviceText(error.next), /^set etcd\.version: 3\.4\.23 .*; or set install\.from: release/)
})

test('a new machine needs the packages of the members, and only a member with data may change the version', async () => {
  const advice = async (...withData: string[]) => {
    const w = simulate(packaged(), {
      output: (_, script, { name }) => {
        if (!/^(installed|available)_/.test(script)) return
        return name === 'etcd3' ? `${DEBIAN.replaceAll('3.4.23', '3.5.16')}refreshed` : DEBIAN
      },
    })
    for (const name of withData) w.write(name, `/var/lib/etcd/${name}.etcd/member`, '')
    const { exit, details }: Problem = await w.run(install, ['--limit', 'etcd3']).catch(error => error)
    assert.equal(exit, 5)
    return adviceText(details.next)
  }
  assert.match(await advice('etcd2'), /^reinstall etcd3 with the operating system of etcd2, or add a package/)
  for (const withData of [[], ['etcd2', 'etcd3']])
    assert.match(await advice(...withData), /^set etcd\.version: 3\.5\.16/)
})

const refusals: [string, Partial<ClusterSpec['install']>, string, RegExp][] = [
  ['a wrong revision', { packageVersion: '3.4.23-9' }, DEBIAN, /^5 .*set install.packageVersion: 3.4.23-5/],
  ['a wrong name', { packages: ['etcd-x'] }, DEBIAN, /^5 .*etcd-x \(no such package\) set install.packages/],
  [
    'an unattended upgrade',
    {},
    'manager apt\ninstalled etcd-server 3.5.16-4 ii',
    /^5 .*etcd-server 3.5.16-4/,
  ],
  ['a missing package manager', {}, '', /^1 .*release, mirror or push/],
]
for (const [what, settings, printed, expected] of refusals)
  test(`${what} stops 01-install with advice`, async () => {
    const { exit, output, next } = await refusal(packaged('3.4.23', settings), printed)
    assert.match(`${exit} ${output} ${adviceText(next)}`, expected)
  })
