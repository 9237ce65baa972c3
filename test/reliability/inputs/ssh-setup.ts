import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { program } from '../lab.ts'
import { shell, type Testbed } from '../testbed.ts'

/** The host with the fault. */
export const HOST = 'etcd2'

/** A temporary file that is removed with the lab's keys. */
export const beside = ({ lab }: Testbed, name: string): string =>
  join(dirname(lab.inventory), 'keys', lab.name, name)

/** The inventory with other `ssh:` settings. */
export const ssh = (testbed: Testbed, key: string, value: string): void =>
  testbed.inventory(text => {
    const others = text.replace(new RegExp(`^ {6}${key}: .*\n`, 'm'), '')
    return others.replace(/^ {4}ssh:\n/m, found => `${found}      ${key}: ${value}\n`)
  })

/** The inventory with keys of its own for one host. */
export const hostKeys = (testbed: Testbed, host: string, keys: string): void =>
  testbed.inventory(text =>
    text.replace(new RegExp(`^( {6}${host}): (\\S+)$`, 'm'), `$1: { address: $2, ${keys} }`),
  )

/** A copy of the lab's key. */
export const copiedKey = async (testbed: Testbed, mode: string, passphrase = ''): Promise<void> => {
  const copy = beside(testbed, 'copied')
  await program('install', ['-m', '600', beside(testbed, 'id_ed25519'), copy])
  if (passphrase) await program('ssh-keygen', ['-q', '-p', '-N', passphrase, '-f', copy])
  await program('chmod', [mode, copy])
  ssh(testbed, 'identityFile', copy)
}

/** The lab's known_hosts, edited with sed. */
export const knownHosts = async (testbed: Testbed, script: string): Promise<void> => {
  const file = beside(testbed, 'strange_hosts')
  writeFileSync(file, await program('sed', [script, beside(testbed, 'known_hosts')]))
  ssh(testbed, 'knownHostsFile', file)
}

/** Creates a user with a sudoers rule, a shell and authorized_keys options. */
export const bob = async (
  testbed: Testbed,
  sudoers: string,
  { shell: login = '/bin/bash', before = '' } = {},
) => {
  await shell(
    testbed,
    HOST,
    `useradd -m -s ${login} bob && echo bob:right | chpasswd
     mkdir /home/bob/.ssh && { printf '%s' '${before}'; cat /root/.ssh/authorized_keys; } >/home/bob/.ssh/authorized_keys
     chown -R bob /home/bob/.ssh && printf '%s\\n' '${sudoers}' >/etc/sudoers.d/bob`,
  )
  hostKeys(testbed, HOST, 'ssh: { user: bob }')
}

/** Removes that user. */
export const noBob = (testbed: Testbed) =>
  shell(
    testbed,
    HOST,
    'rm -f /etc/sudoers.d/bob; ! id bob >/dev/null 2>&1 || userdel -rf bob 2>/dev/null || :',
  )

/** The message of a run that stopped before any change. */
export const NOTHING = 'nothing was changed'
