import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, symlinkSync } from 'node:fs'
import { test } from 'node:test'
import { directory } from '../../../../lib/resources/directories.ts'
import type { Attributes } from '../../../../lib/resources/files.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { needs } from '../../../simulation/needs.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

test('every unmanaged file that only its directory protects is listed', needs('root'), async t => {
  const { run, at, read, write } = sandbox(t)
  const exposed = {
    'open/key.der': '644 root',
    password: '604 root',
    'README.md': '644 root',
    'snapshot.db.gz': '444 root',
    'writable.sh': '602 root',
    'for a team': '640 users',
  }
  const safe = {
    'closed/key.pem': '644 root',
    private: '600 users',
    'of-root': '640 root',
    'of-the-group': '640 daemon',
    managed: '644 root',
  }
  mkdirSync(at('work/closed'), 0o700)
  mkdirSync(at('work/open'))
  chmodSync(at('work/open'), 0o711)
  symlinkSync('private', at('work/link'))
  for (const [name, attributes] of Object.entries({ ...exposed, ...safe })) {
    const [mode, group] = attributes.split(' ')
    write(`work/${name}`, name === 'managed' ? '# Managed by etcd-runbooks' : '\0 anything')
    chmodSync(at(`work/${name}`), mode!)
    execFileSync('chgrp', [group!, at(`work/${name}`)])
  }
  await run([sh`unprotected_files ${at('work')} daemon >${at('found')}`])
  assert.deepEqual(
    new Set(read('found')!.trim().split('\n')),
    new Set(Object.keys(exposed).map(name => at(`work/${name}`))),
  )
})

const parsed = (text: string): Attributes => {
  const [mode, owner, group] = text.split(/[ :]/) as [string, string, string]
  return { mode, owner, group }
}

for (const [found, wanted, isRefused] of [
  ['0700 root:root', '0755 root:root', true],
  ['0750 root:etcd', '0755 root:root', true],
  ['0700 etcd:etcd', '0711 root:root', true],
  ['0700 root:root', '0710 root:etcd', true],
  ['0750 root:users', '0710 root:etcd', true],
  ['0700 etcd:etcd', '0710 root:etcd', false],
  ['0750 root:etcd', '0710 root:etcd', false],
  ['0711 root:root', '0755 root:root', false],
  ['0755 root:root', '0700 root:root', false],
] as const)
  test(`a change from ${found} to ${wanted} ${isRefused ? 'exposes' : 'does not expose'} a file`, async () => {
    const host = {
      name: 'etcd1',
      ssh: { host: '10.0.0.11' },
      file: async () => ({ type: 'directory', ...parsed(found) }),
      output: async () => '/srv/password',
    } as unknown as Host
    const change = directory('/srv', parsed(wanted))(host)
    if (isRefused) await assert.rejects(change, { exit: 5, message: /protects 1 unmanaged file/ })
    else assert.ok(await change)
  })

test('a line break in a name cannot add a path to the list', async t => {
  const { run, at, read, write } = sandbox(t)
  write('work/a\nb', '')
  chmodSync(at('work/a\nb'), 0o644)
  await run([sh`unprotected_files ${at('work')} root >${at('found')}`])
  assert.equal(read('found'), `${at('work')}/a?b\n`)
  assert.equal((await run([sh`unprotected_files ${at('missing')} root || exit 9`])).code, 9)
})

test('no advised chown passes through a directory that another user can replace with a link', async () => {
  for (const [top, middle, file, hasCommand] of [
    ['0700 etcd:etcd', '0755 root:root', '/srv/shadow', true],
    ['0700 etcd:etcd', '0755 root:root', '/srv/a/shadow', false],
    ['0770 root:etcd', '0755 root:root', '/srv/a/shadow', false],
    ['0750 root:etcd', '0755 etcd:etcd', '/srv/a/shadow', true],
    ['0750 root:etcd', '0755 etcd:etcd', '/srv/a/b/shadow', false],
    ['0750 root:etcd', '0755 root:root', '/srv/a/b/shadow', true],
  ] as const) {
    const host = {
      name: 'etcd1',
      ssh: { host: '10.0.0.11' },
      file: async (path: string) => ({ type: 'directory', ...parsed(path === '/srv' ? top : middle) }),
      output: async () => file,
    } as unknown as Host
    const { details } = await directory('/srv')(host).catch(error => error)
    assert.equal(details.output, file)
    assert.equal(adviceText(details.next).includes('chown'), hasCommand, `${top} ${middle} ${file}`)
  }
})
