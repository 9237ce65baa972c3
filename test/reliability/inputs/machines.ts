import { firstProcess } from '../../lab/machine.ts'
import { program } from '../lab.ts'
import { shell, type Testbed } from '../testbed.ts'
import { type Entry, machine, type OnHosts } from './entry.ts'
import { HOST, hostKeys, NOTHING } from './ssh-setup.ts'

/** A script that causes the fault, and a script that reverts it. */
export const by = (does: string, undoes: string): Pick<OnHosts, 'arrange' | 'undo'> => ({
  arrange: testbed => shell(testbed, HOST, does),
  undo: testbed => shell(testbed, HOST, undoes),
})

const away = (path: string) => by(`mv ${path} ${path}.away`, `mv ${path}.away ${path}`)

const FILTER = ['INPUT', '-p', 'tcp', '--dport', '2380', '-j', 'DROP']
const LATER =
  'printf "%s\\n" "#!/bin/sh" "exec /usr/bin/date -d \'+1 hour\' \\"\\$@\\"" >/usr/local/bin/date; chmod +x /usr/local/bin/date'

/** Faults of names, networks, clocks and limits. */
export const machines: Entry[] = [
  machine(
    '24h',
    'A host without its inventory address',
    'refuse',
    { arrange: testbed => hostKeys(testbed, HOST, 'peerAddress: 10.9.9.9') },
    'etcd2: it does not have 10.9.9.9, its peerAddress',
    'correct peerAddress of etcd2 in the inventory',
    NOTHING,
  ),
  machine(
    '33h',
    'A name of a member that no host can resolve',
    'refuse',
    { arrange: testbed => hostKeys(testbed, HOST, 'peerAddress: etcd2.nowhere.example') },
    "can't resolve etcd2.nowhere.example",
    'correct its resolver, or write the member',
    NOTHING,
  ),
  machine(
    '41h',
    'A host with another host name',
    'inform',
    by('hostname db-17', `hostname ${HOST}`),
    'its host name is db-17',
  ),
  machine(
    '65h',
    'A host without tar',
    'refuse',
    away('/usr/bin/tar'),
    'etcd2: tar missing',
    'apt-get install -y tar',
    NOTHING,
  ),
  machine(
    '65i',
    'A host without journalctl',
    'refuse',
    away('/usr/bin/journalctl'),
    'etcd2: journalctl missing',
  ),
  machine(
    '78h',
    'A firewall blocks a member',
    'refuse',
    {
      arrange: ({ network }) => network(HOST, 'iptables', '-I', ...FILTER),
      undo: ({ network }) => network(HOST, 'iptables', '-D', ...FILTER),
    },
    'no answer from etcd2, port 2380',
    'nft list ruleset',
    NOTHING,
  ),
  machine(
    '80h',
    'A clock that is an hour ahead',
    'refuse',
    by(LATER, 'rm /usr/local/bin/date'),
    'etcd2: its clock differs by +1.0 h from this machine',
    'timedatectl set-ntp true',
    NOTHING,
  ),
  machine(
    '80i',
    'Another time zone',
    'accept',
    by(
      'cp -a /etc/localtime /root/kept 2>/dev/null || :; ln -sf /usr/share/zoneinfo/Asia/Kolkata /etc/localtime',
      'rm /etc/localtime; [ ! -e /root/kept ] && [ ! -L /root/kept ] || mv /root/kept /etc/localtime',
    ),
    '',
  ),
  machine(
    '81h',
    'A host that was cloned',
    'warn',
    {
      arrange: async testbed => {
        const id = await testbed.inside('etcd1', 'cat', '/etc/machine-id')
        await shell(testbed, HOST, `cp -a /etc/machine-id /root/kept; echo ${id.trim()} >/etc/machine-id`)
      },
      undo: testbed => shell(testbed, HOST, 'cat /root/kept >/etc/machine-id; rm /root/kept'),
    },
    'etcd2: it has the machine-id of etcd1',
    'systemd-machine-id-setup',
  ),
  machine(
    '82h',
    'A low limit on open files',
    'warn',
    {
      arrange: testbed => files(testbed, '1024'),
      // A lowered limit cannot be raised from here.
      undo: ({ lab }) => lab.faults.cycle(HOST),
    },
    'etcd2: etcd can open only 1024 files',
    'grep files /proc/1/limits',
  ),
  machine(
    '83h',
    'A reboot is due',
    'inform',
    by('touch /run/reboot-required', 'rm /run/reboot-required'),
    'a reboot is pending',
  ),
]

/** The limit on open files of the host's PID 1. */
const files = async ({ lab }: Testbed, most: string): Promise<void> => {
  const pid = await firstProcess(lab.name, HOST)
  await program('prlimit', ['--pid', `${pid}`, `--nofile=${most}:${most}`])
}
