import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TlsPhase } from '../../../../../runbooks/etcd/config/etcd-yaml.ts'
import { template } from '../../../../../runbooks/etcd/config/template.ts'
import { profileValues, wrapperValues } from '../../../../../runbooks/etcd/install/etcdctl-wrapper.ts'
import { cluster, member } from '../../../../simulation/cluster-spec.ts'
import { installed } from '../../../../simulation/needs.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const SHELLS = installed('dash', 'bash').flat()

const script = (path: string, text: string) => {
  mkdirSync(join(path, '..'), { recursive: true })
  writeFileSync(path, text, { mode: 0o755 })
}

/** A host in a folder: a fake etcdctl that prints what it was given, the wrapper and the profile script. */
const host = (phase: TlsPhase, options: { key?: boolean; wrapper?: boolean; version?: string } = {}) => {
  const ssl = temporaryFolder()
  const root = join(temporaryFolder(), "it's a host")
  const of = cluster()
  of.etcd.version = options.version ?? of.etcd.version
  of.install = { ...of.install, directory: join(root, 'opt'), bin: join(root, 'bin') }
  const relocate = (text: string) => text.replaceAll('/etc/etcd/ssl', ssl)
  // Prints the effective connection options, then the remaining arguments.
  const fake = `#!/bin/sh
E=\${ETCDCTL_ENDPOINTS-} C='' K='' X=''
while :; do
  case \${1-} in
    --endpoints=http*,* | --endpoints=http*:2379) E=\${1#*=} ;;
    --cacert=/*) C=ca ;;
    --cert=/*) X=cert ;;
    --key=/*) K=key ;;
    *) break ;;
  esac
  shift
done
for word; do
  case $word in --) break ;; --cert | --cert=*) X='' ;; --key | --key=*) K='' ;; esac
done
printf '%s' "E=$E C=$C K=$K X=$X A=\${ETCDCTL_API-} I=\${ETCDCTL_INSECURE_TRANSPORT-}"
for word; do printf ' [%s]' "$word"; done
`
  script(join(root, 'opt', of.etcd.version, 'etcdctl'), fake)
  script(join(root, 'bin', 'etcdctl'), fake.replace('"E=', '"bare E='))
  if (options.wrapper !== false)
    script(
      join(root, 'bin', 'etcdctls'),
      relocate(template('etcdctls.sh', wrapperValues(of, of.members[1]!, phase))),
    )
  if (options.key !== false) script(join(ssl, 'client', 'tls.key'), '')
  script(join(root, 'etcd.sh'), template('profile.d/etcd.sh', profileValues(of)))
  const run = (command: string, words: string[], env = {}) =>
    spawnSync(command, words, {
      encoding: 'utf8',
      // If its input is a socket, bash reads the user's rc file.
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, PATH: '/usr/bin:/bin', ...env },
    })
  return {
    root,
    wrapper: (words: string[], env = {}) => run(join(root, 'bin', 'etcdctls'), words, env),
    shell: (shell: string, line: string, env = {}) =>
      run(shell, ['-c', `. "$0"; ${line}`, join(root, 'etcd.sh')], env),
  }
}

const { wrapper, shell: run } = host('tls')
const ALL = 'https://10.0.0.12:2379,https://10.0.0.11:2379,https://10.0.0.13:2379'

test('the wrapper adds all endpoints, this host first, and the admin certificate', () => {
  assert.equal(wrapper(['get', 'a b', '']).stdout, `E=${ALL} C=ca K=key X=cert A=3 I= [get] [a b] []`)
})

test('every phase has one scheme for all endpoints', () => {
  const plain = host('plain').wrapper(['get', 'x'])
  assert.equal(plain.stdout, `E=${ALL.replaceAll('https', 'http')} C= K= X= A=3 I= [get] [x]`)
  for (const phase of ['1-client-tls', '2-peer-tls'] as const)
    assert.match(host(phase).wrapper(['get']).stdout, new RegExp(`^E=${ALL} C=ca`))
})

test('explicit options override the defaults, and are never duplicated', () => {
  assert.equal(
    wrapper(['get', 'x', '--endpoints=h:1']).stdout,
    'E= C=ca K=key X=cert A=3 I= [get] [x] [--endpoints=h:1]',
  )
  assert.equal(
    wrapper(['--cert', 'c', '--key', 'k', 'get']).stdout,
    `E=${ALL} C=ca K= X= A=3 I= [--cert] [c] [--key] [k] [get]`,
  )
  assert.match(wrapper(['get', '--keys-only', '--prefix', '']).stdout, /K=key X=cert/)
  assert.match(wrapper(['put', 'x', '--', '--endpoints']).stdout, new RegExp(`^E=${ALL} `))
})

test('variables left over from elsewhere do not leak in', () => {
  const env = {
    ETCDCTL_ENDPOINTS: 'h:1',
    ETCDCTL_KEY: 'k',
    ETCDCTL_API: '2',
    ETCDCTL_INSECURE_TRANSPORT: 'true',
  }
  assert.equal(wrapper(['get'], env).stdout, `E=${ALL} C=ca K=key X=cert A=3 I= [get]`)
})

test('etcdctl 3.6 is not given the variable that it would complain about', () => {
  const { wrapper, shell } = host('tls', { version: '3.6.14' })
  const stale = { ETCDCTL_API: '3' }
  assert.equal(wrapper(['get'], stale).stdout, `E=${ALL} C=ca K=key X=cert A= I= [get]`)
  for (const name of SHELLS) assert.equal(shell(name, `printf %s "\${ETCDCTL_API-none}"`).stdout, 'none')
})

test('single-member commands get only the local endpoint, with options at any position', () => {
  for (const words of [
    ['snapshot', 'save', 'f'],
    ['defrag'],
    ['-w', 'json', 'defrag'],
    ['--user=a', 'snapshot'],
  ])
    assert.match(wrapper(words).stdout, /^E=https:\/\/10\.0\.0\.12:2379 /, words.join(' '))
  assert.match(wrapper(['endpoint', 'health']).stdout, new RegExp(`^E=${ALL} `))
})

test('a user who cannot read the key gets a hint, and etcdctl still runs', () => {
  const result = host('tls', { key: false }).wrapper(['version'])
  assert.equal(result.status, 0)
  assert.equal(result.stdout, 'E= C= K= X= A=3 I= [version]')
  assert.match(result.stderr, /^etcdctls: you may not read .*client\/tls\.key.*; try: sudo /)
})

test('an IPv6 member is written in brackets', () => {
  const six = cluster({}, [member('a', 'fd00::1')])
  assert.match(
    template('etcdctls.sh', wrapperValues(six, six.members[0]!, 'tls')),
    /^here='https:\/\/\[fd00::1\]:2379'$/m,
  )
})

for (const shell of SHELLS) {
  test(`in ${shell}, a bare etcdctl goes through the wrapper and keeps its words`, () => {
    assert.equal(
      run(shell, `etcdctl put 'a b' "it's" ''`).stdout,
      `E=${ALL} C=ca K=key X=cert A=3 I= [put] [a b] [it's] []`,
    )
  })

  test(`in ${shell}, a connection option or variable bypasses the wrapper`, () => {
    assert.equal(
      run(shell, 'etcdctl get x --endpoints h:1').stdout,
      'bare E= C= K= X= A=3 I= [get] [x] [--endpoints] [h:1]',
    )
    assert.equal(run(shell, 'etcdctl --cacert=f get').stdout, 'bare E= C= K= X= A=3 I= [--cacert=f] [get]')
    assert.equal(
      run(shell, 'etcdctl get', { ETCDCTL_ENDPOINTS: 'h:1' }).stdout,
      'bare E=h:1 C= K= X= A=3 I= [get]',
    )
    assert.match(run(shell, 'etcdctl get --keys-only').stdout, /^E=https/)
  })

  test(`in ${shell}, the exit code is etcdctl's, nothing leaks, and set -eu is no trouble`, () => {
    const { shell: run, root } = host('tls')
    script(join(root, 'opt', '3.5.33', 'etcdctl'), '#!/bin/sh\nexit 7\n')
    script(join(root, 'bin', 'etcdctl'), '#!/bin/sh\nexit 8\n')
    assert.equal(run(shell, 'etcdctl get').status, 7)
    assert.equal(run(shell, 'etcdctl get --endpoints=x').status, 8)
    assert.equal(run(shell, 'set -eu; etcdctl get || echo "$?"').stdout, '7\n')
    assert.equal(run(shell, 'etcdctl get || :; echo "[$word]"').stdout, '[]\n')
  })

  test(`in ${shell}, PATH gains the directory once, and without a wrapper etcdctl is plain`, () => {
    const { shell: run, root } = host('tls', { wrapper: false })
    assert.equal(run(shell, '. "$0"; echo "$PATH"').stdout, `/usr/bin:/bin:${root}/bin\n`)
    assert.equal(run(shell, 'etcdctl get').stdout, 'bare E= C= K= X= A=3 I= [get]')
  })
}

test('etcdctl in a login shell uses neither a proxy nor an older etcdctl on PATH', () => {
  const { root, shell } = host('tls')
  script(join(root, 'old', 'etcdctl'), 'echo old')
  script(join(root, 'opt', cluster().etcd.version, 'etcdctl'), 'echo "$NO_PROXY"')
  assert.equal(shell('dash', 'etcdctl version').stdout, '*\n')
  assert.match(shell('dash', 'etcdctl --endpoints=a', { PATH: `${root}/old:/usr/bin` }).stdout, /^bare /)
})
