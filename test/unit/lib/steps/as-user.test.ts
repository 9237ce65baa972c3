import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { chmodSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { sha256 } from '../../../../lib/resources/files.ts'
import { needs } from '../../../simulation/needs.ts'
import { call, sandbox } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'

// Files below the directory of another user. That user is `daemon`, who owns `home`. Only root may read or change `vault`.

const asRoot = needs('root', 'runuser')
const UNIT = 'client-demo-shop'

const home = (t: TestContext, setUp = ':') => {
  const box = sandbox(t, { '/var/lib/etcd-runbooks/kept': 'kept' })
  const shell = (script: string) =>
    execSync(`umask 022; ${script}`, { cwd: box.directory, encoding: 'utf8' }).trim()
  chmodSync(box.directory, 0o755)
  shell(
    `chmod 700 session; mkdir home vault; chown daemon: home; (umask 077; echo secret >vault/key); ${setUp}`,
  )
  const vault = () => shell("find vault -printf '%p %u %m %C@\\n'; cat vault/key")
  const before = vault()
  return {
    ...box,
    shell,
    attributes: (name: string) => shell(`stat -c '%U:%G %a' ${name}`),
    put: (name: string, text = 'new\n', mode = '0600', group = 'daemon') =>
      call(['put_file_as', 'daemon', box.at(name), mode, group], text),
    keep: (name: string, text?: string) => [
      call(['keep_old', UNIT]),
      call(['keep_old_as', UNIT, 'daemon', box.at(name), text === undefined ? 'none' : sha256(text)]),
    ],
    assertVaultIsSafe: (message?: string) => {
      assert.equal(vault(), before, message)
      assert.equal(shell('grep -rlx secret home kept 2>/dev/null || :'), '', message)
    },
  }
}
const back = [call(['roll_back', UNIT]), call(['forget_old', UNIT])]
const OLD = 'echo old >home/a; chown daemon: home/a; chmod 640 home/a'

test('the user writes the file, and creates its directories', asRoot, async t => {
  const { run, put, read, attributes, shell } = home(t)
  assert.deepEqual(await run([put('home/x/etcd/key')]), { code: 0, stderr: '' })
  assert.equal(read('home/x/etcd/key'), 'new\n')
  assert.deepEqual(['home/x/etcd', 'home/x/etcd/key'].map(attributes), [
    'daemon:daemon 755',
    'daemon:daemon 600',
  ])
  assert.equal(shell('ls -A home/x/etcd'), 'key')
})

test("the user's own group never gets the rights of a group that the user cannot set", asRoot, async t => {
  const { run, put, attributes, stub, at, read, shell } = home(t, 'install -o daemon /dev/null modes')
  stub('chmod', `/bin/chmod "$@" && stat -c %a "$2" >>${at('modes')}`)
  shell('chmod 755 stubs')
  await run([put('home/a', '', '0640', 'root'), put('home/b', '', '0644', 'root'), put('home/c', '', '0640')])
  assert.equal(read('modes'), '600\n644\n640\n')
  assert.equal(attributes('home/a'), 'daemon:daemon 600')
})

test('a write that fails shows its cause, and leaves the old file', asRoot, async t => {
  const { run, put, read } = home(t, `${OLD}; echo stale >home/.a.new; chmod 555 home`)
  const { code, stderr } = await run([put('home/a')])
  assert.deepEqual([code, read('home/a')], [1, 'old\n'])
  assert.match(stderr, /^rm: .*Permission denied\ndaemon cannot write .*home\/a\n$/)
})

for (const [title, setUp, directory, isWritable] of [
  ['an open directory of root in its own directory', 'mkdir home/etcd', 'home/etcd', true],
  ['a directory that is missing', ':', 'home/x/etcd', true],
  ['a closed directory of root', 'mkdir -m 700 home/etcd', 'home/etcd', false],
  ['a directory of root in a directory of root', 'mkdir -p home/x/etcd', 'home/x/etcd', false],
  ['a link to a directory of root', 'mkdir home/x; ln -s x home/etcd', 'home/etcd', false],
] as const)
  test(
    `the check and the write agree that the user ${isWritable ? 'gets' : 'does not get'} ${title}`,
    asRoot,
    async t => {
      const { run, put, read, at } = home(t, setUp)
      await run([call(['write_obstacle', 'daemon', at(directory)])])
      assert.equal(read('printed'), isWritable ? '' : 'closed\n')
      assert.equal((await run([put(`${directory}/key`)])).code, isWritable ? 0 : 1)
    },
  )

test('a disk is full without blocks or inodes, and only root can use the reserve', asRoot, async t => {
  const { run, read, at, stub } = home(t)
  for (const [numbers, user, expected] of [
    ['9999 0 4096 99 99', 'daemon', 'full\n'],
    ['9999 0 4096 99 99', 'root', ''],
    ['9999 9999 4096 99 0', 'root', 'full\n'],
    ['9999 9999 4096 0 0', 'daemon', ''],
  ] as const) {
    stub('stat', `[ "$1" = -f ] || exec /usr/bin/stat "$@"; echo ${numbers}`)
    const { code } = await run([call(['write_obstacle', user, at('home')])])
    assert.deepEqual([code, read('printed')], [0, expected], `${numbers} ${user}`)
  }
})

test('the copies of a replaced file belong to the user, and none is lost', asRoot, async t => {
  const { run, put, read, at, attributes } = home(t, 'mkdir home/etcd; echo old >home/etcd/a')
  const replace = (text: string) => [
    call(['keep_before_as', 'daemon', at('home/etcd/a')]),
    put('home/etcd/a', text),
  ]
  assert.deepEqual(await run([...replace('second\n'), ...replace('third\n')]), { code: 0, stderr: '' })
  assert.deepEqual([read('home/etcd/a.before.~1~'), read('home/etcd/a.before')], ['old\n', 'second\n'])
  assert.equal(attributes('home/etcd/a.before'), 'daemon:daemon 600')
})

test('a rollback restores the first version with its mode, and removes new files', asRoot, async t => {
  const { run, put, keep, read, attributes, shell } = home(t, OLD)
  await run([...keep('home/a', 'old\n'), put('home/a'), ...keep('home/b'), put('home/b')])
  const resumed = await run([
    ...keep('home/a', 'new\n'),
    put('home/a', 'third\n'),
    ...keep('home/b', 'new\n'),
  ])
  assert.deepEqual([resumed.code, read('home/a')], [0, 'third\n'])
  assert.deepEqual(await run(back), { code: 0, stderr: '' })
  assert.deepEqual([read('home/a'), attributes('home/a')], ['old\n', 'daemon:daemon 640'])
  assert.deepEqual([shell('ls -A home'), shell('ls -A kept')], ['a', ''])
})

test('a rollback as the user works after a kill at any point', slowTest(asRoot), async t => {
  const { run, put, keep, read, shell, killedAnywhere } = home(t, 'install -m 666 /dev/null count')
  const reset = () => void shell(`rm -rf kept; ${OLD}`)
  await killedAnywhere(reset, [...keep('home/a', 'old\n'), put('home/a')], async place => {
    assert.deepEqual([(await run(back)).code, read('home/a')], [0, 'old\n'], `killed at ${place}`)
  })
})

test('a file that has changed since the run has read it is not replaced', asRoot, async t => {
  const { run, put, keep, read } = home(t, OLD)
  assert.match((await run([...keep('home/a', 'older\n'), put('home/a')])).stderr, /has changed since/)
  assert.equal(read('home/a'), 'old\n')
})

for (const [title, link] of [
  ['the directory', 'rm -rf home/etcd; ln -s ../vault home/etcd'],
  ['the file', 'ln -sf ../../vault/key home/etcd/key'],
  ['the staged file', 'ln -sf ../../vault/key home/etcd/.key.new'],
  ['the copy', 'ln -sf ../../vault/key home/etcd/key.before'],
] as const)
  test(`root neither writes nor discloses through a link in place of ${title}`, asRoot, async t => {
    const { run, put, keep, at, shell, assertVaultIsSafe } = home(t)
    const steps = {
      write: [put('home/etcd/key')],
      copy: [call(['keep_before_as', 'daemon', at('home/etcd/key')])],
      keep: keep('home/etcd/key', 'secret\n'),
      'roll back': back,
    }
    for (const old of ['old\n', undefined])
      for (const [name, calls] of Object.entries(steps)) {
        shell('rm -rf kept home/etcd; mkdir home/etcd; echo old >home/etcd/key; chown -R daemon: home')
        if (calls === back) await run(keep('home/etcd/key', old))
        shell(`runuser -u daemon -- sh -ec '${link}'`)
        await run(calls)
        assertVaultIsSafe(name)
      }
  })
