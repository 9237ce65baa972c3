import { program } from '../lab.ts'
import { shell, type Testbed } from '../testbed.ts'
import { type Entry, login } from './entry.ts'
import { beside, copiedKey, HOST, hostKeys, knownHosts, NOTHING, ssh } from './ssh-setup.ts'

const ONE_LOGIN = `echo 'MaxStartups 1:100:1' >/etc/ssh/sshd_config.d/input.conf; systemctl restart ssh`

/** Limits sshd to one pending login, and occupies it for this many seconds. */
const occupied = async (testbed: Testbed, seconds: number): Promise<void> => {
  await shell(testbed, HOST, ONE_LOGIN)
  const waiting = `exec 3<>/dev/tcp/${testbed.address(HOST)}/22; sleep ${seconds}`
  void program('timeout', [String(seconds), 'bash', '-c', waiting]).catch(() => {})
  await new Promise(resolve => setTimeout(resolve, 300))
}

const ownSshd = (testbed: Testbed) =>
  shell(testbed, HOST, 'rm -f /etc/ssh/sshd_config.d/input.conf; systemctl restart ssh')

/** Faults of ssh connections. */
export const logins: Entry[] = [
  login(
    '42',
    'The private key is not there',
    'refuse',
    { arrange: testbed => ssh(testbed, 'identityFile', '/nowhere/id_ed25519') },
    '/nowhere/id_ed25519',
  ),
  login(
    '43',
    'The private key can be read by others',
    'refuse',
    { arrange: testbed => copiedKey(testbed, '644') },
    'ssh does not use a private key that others can read',
    'chmod 600',
    NOTHING,
  ),
  login(
    '44',
    'The private key has a passphrase, and no agent holds it',
    'refuse',
    { arrange: testbed => copiedKey(testbed, '600', 'right'), env: { SSH_AUTH_SOCK: '' } },
    'its private key has a passphrase, and no agent holds it',
    'ssh-add ',
    NOTHING,
  ),
  login(
    '45',
    'A host key that is not known',
    'refuse',
    { arrange: testbed => knownHosts(testbed, `/^${testbed.address(HOST)} /d`) },
    'etcd2 (',
    'its host key is not known yet',
    'answer yes if the fingerprint matches',
    NOTHING,
  ),
  login(
    '46',
    'A changed host key',
    'refuse',
    {
      arrange: async testbed => {
        const lines = await program('ssh-keygen', [
          '-F',
          testbed.address('etcd1'),
          '-f',
          beside(testbed, 'known_hosts'),
        ])
        const [, type, key] = /^\S+ (ssh-ed25519) (\S+)/m.exec(lines)!
        await knownHosts(testbed, `/^${testbed.address(HOST)} .*${type}/s|${type} .*|${type} ${key}|`)
      },
    },
    'its host key has changed',
    'SHA256:',
    NOTHING,
  ),
  login(
    '47',
    'A host that does not answer when the run starts',
    'refuse',
    {
      arrange: ({ network }) =>
        network(HOST, 'iptables', '-I', 'INPUT', '-p', 'tcp', '--dport', '22', '-j', 'DROP'),
      undo: ({ network }) =>
        network(HOST, 'iptables', '-D', 'INPUT', '-p', 'tcp', '--dport', '22', '-j', 'DROP'),
      book: '01-install',
    },
    'etcd2 (',
    "can't be reached over ssh",
    'nothing answered: the machine is off, or a firewall drops the port',
    '--limit etcd1,etcd3',
    NOTHING,
  ),
  login(
    '49',
    'A user who has no login there',
    'refuse',
    { arrange: testbed => hostKeys(testbed, HOST, 'ssh: { user: nobody-here }') },
    'it does not accept the key for this user',
    'check ssh.user',
    NOTHING,
  ),
  login(
    '50',
    'A port that no sshd listens on',
    'refuse',
    { arrange: testbed => hostKeys(testbed, HOST, 'ssh: { port: 2222 }') },
    'etcd2 (',
    'no sshd listens on that port',
    'check ssh.port',
    NOTHING,
  ),
  login(
    '54',
    'A login shell that prints text',
    'accept',
    {
      arrange: testbed =>
        shell(
          testbed,
          HOST,
          'cp /root/.bashrc /root/kept; printf "echo hello; echo @1 ready; printf nothing" >>/root/.bashrc',
        ),
      undo: testbed => shell(testbed, HOST, 'mv /root/kept /root/.bashrc'),
    },
    '',
  ),
  login(
    '57',
    'Another connection waits to log in, and sshd lets only one do so',
    'accept',
    {
      arrange: testbed => occupied(testbed, 2),
      undo: ownSshd,
    },
    '',
  ),
  login(
    '57b',
    'sshd drops connections again and again',
    'refuse',
    {
      arrange: testbed => occupied(testbed, 12),
      undo: ownSshd,
    },
    'sshd closed the connection before the login, possibly because of its MaxStartups limit',
    'journalctl -u ssh',
    NOTHING,
  ),
  login(
    '58',
    'Non-English locales',
    'accept',
    {
      arrange: testbed =>
        shell(
          testbed,
          HOST,
          'touch /etc/environment; cp -a /etc/environment /root/kept; printf "LC_ALL=tr_TR.UTF-8\\nLANG=de_DE\\n" >>/etc/environment',
        ),
      undo: testbed => shell(testbed, HOST, 'mv /root/kept /etc/environment'),
      env: { LC_ALL: 'tr_TR.UTF-8', LANG: 'xx_YY' },
    },
    '',
  ),
  login(
    '59',
    'A jump host that is not there',
    'refuse',
    {
      arrange: testbed =>
        hostKeys(testbed, HOST, `ssh: { proxyJump: "${testbed.address('etcd1').replace(/\d+$/, '250')}" }`),
    },
    'etcd2 (',
    'does not forward the connection',
    'check ssh.proxyJump in the inventory',
    NOTHING,
  ),
  login(
    '60',
    'No directory for sockets has a short path',
    'accept',
    {
      arrange: testbed => ssh(testbed, 'persist', '5'),
      env: { XDG_RUNTIME_DIR: `/tmp/${'d'.repeat(90)}`, HOME: `/tmp/${'h'.repeat(90)}` },
    },
    '',
  ),
]
