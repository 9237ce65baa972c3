import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { controlPath, sshArguments } from '../../../../lib/ssh/arguments.ts'
import { loginError, noRoot, sessionError, sudoRefused } from '../../../../lib/ssh/login-errors.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { localSsh } from './local-ssh.ts'

const folder = temporaryFolder()
const written = (name: string, text: string) => {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}
const target = { host: '10.0.0.11', identityFile: '/home/me/key' }
const denied = 'root@10.0.0.11: Permission denied (publickey).\n'

/** Errors of ssh, and their explanations. */
const MEANINGS: [said: string, because: RegExp, next: RegExp][] = [
  [
    `Warning: Identity file /home/me/key not accessible: No such file or directory.\n${denied}`,
    /private key is missing: \/home\/me\/key/,
    /ssh\.identityFile/,
  ],
  [
    `Permissions 0644 for '/home/me/key' are too open.\nLoad key "/home/me/key": bad permissions\n${denied}`,
    /does not use a private key that others can read/,
    /^chmod 600 \/home\/me\/key$/,
  ],
  [
    `Load key "/home/me/key": error in libcrypto\n${denied}`,
    /could not be used/,
    /ssh-keygen -y -f \/home\/me\/key/,
  ],
  [denied, /does not accept the key/, /ssh-add -l/],
  ['Host key verification failed.', /not known yet/, /fingerprint matches:\nssh .*10\.0\.0\.11\n/],
  ['ssh: connect to host 10.0.0.11 port 22: Connection timed out', /nothing answered/, /start the machine/],
  ['ssh: connect to host 10.0.0.11 port 22: No route to host', /machine is off/, /start the machine/],
  ['ssh: Could not resolve hostname x: Name or service not known', /does not resolve/, /inventory/],
  ['ssh: something new', /ended with “ssh: something new”/, /^ssh -v .*10\.0\.0\.11$/m],
  ['Password change required but no TTY available.', /password .* has expired/, /new password/],
  ['Your account has expired.\nConnection closed by 10.0.0.11', /account .* has expired/, /^chage/m],
  ['Received disconnect: 2: Too many authentication failures', /MaxAuthTries/, /ssh\.identityFile/],
  [`Load key "/home/me/key.pub": bad permissions\n${denied}`, /is a public key/, /^ssh-add -l/m],
]
for (const [said, because, next] of MEANINGS)
  test(`the ssh error “${said.slice(0, 50)}” is explained, with advice`, () => {
    const { details } = loginError('etcd1', target, { stderr: said })
    assert.match(details.because ?? '', because)
    assert.match(adviceText(details.next), next)
  })

test('a missing private key is named once, also if the login fails for another reason', () => {
  const warning = 'Warning: Identity file /home/me/key not accessible: No such file or directory.\n'
  for (const [error, expected] of [
    ['Host key verification failed.', /not known yet.*missing: \/home\/me\/key$/],
    ['Received disconnect: 2: Too many authentication failures', /MaxAuthTries.*missing: \S+$/],
    [denied, /^the private key is missing: \S+$/],
  ] as const)
    assert.match(loginError('etcd1', target, { stderr: warning + error }).details.because!, expected)
})

test('an encrypted key without an agent gets advice, in both key formats', needs('ssh-keygen'), () => {
  const made = (name: string, passphrase: string, ...form: string[]) => {
    const path = join(folder, name)
    execFileSync('ssh-keygen', ['-q', '-t', 'rsa', '-b', '2048', '-N', passphrase, '-f', path, ...form])
    return path
  }
  const said = (identityFile: string) =>
    loginError('etcd1', { ...target, identityFile }, { stderr: denied }).details
  const locked = [made('new', 'secret'), made('old', 'secret', '-m', 'PEM')]
  for (const path of locked) {
    assert.equal(said(path).because, 'its private key has a passphrase, and no agent holds it')
    assert.match(adviceText(said(path).next), /\nssh-add .*\/(new|old)$/)
  }
  for (const path of [made('open', ''), `${locked[0]}.pub`])
    assert.match(said(path).because ?? '', /does not accept the key/)
})

test('a jump host that does not forward the connection is named instead of the host behind it', () => {
  const behind = { ...target, proxyJump: 'admin@bastion:22,10.9.9.9' }
  const { details } = loginError('etcd1', behind, {
    stderr:
      'ssh: connect to host 10.9.9.9 port 22: No route to host\nConnection closed by UNKNOWN port 65535\n',
  })
  assert.match(
    details.because ?? '',
    /^the jump host 10\.9\.9\.9 does not forward the connection: the machine is off, or there is no network/,
  )
  assert.match(adviceText(details.next), /ssh\.proxyJump.*\nssh ssh:\/\/10\.9\.9\.9$/)
  const beyond = loginError('etcd1', behind, {
    stderr: 'channel 0: open failed: connect failed: Connection refused\nstdio forwarding failed\n',
  })
  assert.doesNotMatch(beyond.details.because ?? '', /jump/)
})

test('a login that exits is reported with its output', () => {
  const stdout = 'This account is currently not available.\n'
  const { details } = loginError('etcd1', target, { stderr: '', stdout, code: 1 })
  assert.match(details.because ?? '', /login shell such as nologin, or a forced command/)
  assert.equal(details.output, stdout.trim())
})

test('the message of a cloud image for root leads to ssh.user, also after a banner', () => {
  const stdout = 'Please login as the user "ubuntu" rather than the user "root".\n'
  for (const stderr of ['', 'Authorized use only\n']) {
    const { details } = loginError('etcd1', { ...target, user: 'root' }, { stderr, stdout, code: 142 })
    assert.match(adviceText(details.next), /^set ssh\.user/)
    assert.doesNotMatch(adviceText(details.next), /usermod|command=/)
  }
})

const LINE =
  '[10.0.0.11]:2222 ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ5xhIc4fYD3pY9S0nIYo9wNKSg1x0Iz9mAbAx2aPpCX'
const KNOWN = 'SHA256:uFB0C2Kx+9q/V1yAluaFDSUJmP0lVg706GYt96pyOTg'
const NEW = 'SHA256:AlRTuiqHyQttRAKvWpWITzVt+Ma9r85XFCtZgrr9L30'

const changedKey = (offending: string) =>
  `@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\r\nsent by the remote host is\n${NEW}.\r\n${offending}\r\nHost key verification failed.\r\n`

test('a changed host key is reported with both fingerprints and advice', needs('ssh-keygen'), () => {
  const known = written('known hosts', `\n\n${LINE}\n`)
  const strict = { host: '10.0.0.11', port: 2222, user: 'ops', knownHostsFile: known }
  const stderr = changedKey(`Offending ED25519 key in ${known}:3`)
  const { output, because, next: advice } = loginError('etcd1', strict, { stderr }).details
  const next = adviceText(advice)
  assert.equal(output, `expected ${KNOWN}   ${known}:3\nreceived ${NEW}`)
  assert.match(because ?? '', /host key has changed/)
  assert.ok(next.includes(`ssh-keygen -R '[10.0.0.11]:2222' -f '${known}'\n`), next)
  assert.ok(next.endsWith(`ssh -p 2222 -o 'UserKnownHostsFile="${known}"' ops@10.0.0.11`), next)
  const otherPort = loginError('etcd1', { ...strict, port: 22 }, { stderr }).details
  assert.equal(otherPort.output, `expected another key\nreceived ${NEW}`)
})

test('the old host key is found under the alias and in the file of ssh_config', needs('ssh'), t => {
  const known = written('fleet', `${LINE.replace('[10.0.0.11]:2222', 'rack7')}\n`)
  execFileSync('ssh-keygen', ['-q', '-H', '-f', known], { stdio: 'ignore' })
  const config = written('aliases', `HostKeyAlias rack7\nUserKnownHostsFile /none ${known}\n`)
  localSsh(t, { ssh: `exec /usr/bin/ssh -F ${config} "$@"` })
  const { output, next } = loginError('etcd1', { host: '10.0.0.11' }, { stderr: changedKey('') }).details
  assert.equal(output, `expected ${KNOWN}   ${known}:1\nreceived ${NEW}`)
  assert.ok(adviceText(next).includes(`\nssh-keygen -R rack7 -f ${known}\n`))
})

test('a banner cannot pretend that the host key has changed', () => {
  const { because, next } = loginError('etcd1', target, { stderr: changedKey('') + denied }).details
  assert.doesNotMatch(`${because} ${adviceText(next)}`, /has changed|ssh-keygen -R/)
})

test('no text of a server changes a local file, or reaches the advice', needs('ssh-keygen'), () => {
  const secret = written('planted.key', 'a CA key')
  const hostile = [`--expression=w ${secret}`, secret, '../planted', '-oProxyCommand=planted', '$(planted)']
  const lines = (text: string) => [
    changedKey(`Offending key in ${text}:1`),
    `Offending ED25519 key in ${text}:1\r\n${denied}`,
    `Warning: Identity file ${text} not accessible: No such file or directory.\nHost key verification failed.`,
    `Load key "${text}": bad permissions\n${denied}`,
    `ssh: connect to host ${text} port 22: No route to host`,
    `ssh: Could not resolve hostname ${text}: Name or service not known`,
    ...MEANINGS.map(([error]) => `${text}\n${error}`),
  ]
  for (const stderr of hostile.flatMap(lines))
    for (const ssh of [target, { ...target, proxyJump: 'bastion' }]) {
      const problems = [
        loginError('etcd1', ssh, { stderr, stdout: stderr }),
        sessionError('etcd1', ssh, stderr, 0),
        noRoot('etcd1', ssh, 'sudo refused', stderr),
      ]
      assert.equal(readFileSync(secret, 'utf8'), 'a CA key', stderr)
      for (const { message, details } of problems)
        assert.doesNotMatch(`${message} ${details.because} ${adviceText(details.next)}`, /planted/, stderr)
    }
})

test('sockets of open connections go to the first directory that is there and short enough, or nowhere', () => {
  const long = join(folder, 'x'.repeat(60))
  mkdirSync(long)
  assert.equal(controlPath([undefined, '/none', long, folder, '/']), `${folder}/etcd-runbooks-%C`)
  assert.equal(controlPath(['/none', long]), 'none')
})

test('the path of a socket also fits the 104 bytes of macOS', () => {
  assert.notEqual(controlPath(['/'.repeat(31)]), 'none')
  assert.equal(controlPath(['/'.repeat(32)]), 'none')
})

test('LogLevel QUIET is overridden, and ssh accepts quotes in a path', needs('ssh'), () => {
  const words = sshArguments({ host: 'etcd1', knownHostsFile: "/Ann's  files/hosts" }, ':')
  const settings = String(execFileSync('ssh', ['-G', '-F', written('config', 'LogLevel QUIET'), ...words]))
  assert.match(settings, /^loglevel INFO$/m)
  assert.match(settings, /^userknownhostsfile \/Ann's {2}files\/hosts$/m)
})

test('a legal notice in a banner is not a refusal of sudo', () => {
  for (const [text, isRefusal] of [
    ['You are not allowed to execute private programs here.', false],
    ['Three incorrect password attempts lock your account.', false],
    ["Sorry, user ops is not allowed to execute '/bin/sh' as root on etcd1.", true],
    ['sudo: 1 incorrect password attempt', true],
    ['sudo-rs: Maximum 3 incorrect authentication attempts', true],
  ] as const)
    assert.equal(sudoRefused(text), isRefusal, text)
})
