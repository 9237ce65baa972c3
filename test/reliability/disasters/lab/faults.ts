import { diskOf } from '../../../lab/disk.ts'
import { program } from '../../lab.ts'
import { eventually, shell, type Testbed } from '../../testbed.ts'

/** Something that happens to one member. */
export type Fault = {
  name: string
  inject: (testbed: Testbed, host: string) => Promise<unknown>
  /** Matches `kind: message` of a finding about that member. */
  finding: RegExp
  /** For faults that no runbook can repair. It runs only when that finding is the first urgent finding. */
  repair?: (testbed: Testbed, host: string) => Promise<unknown>
}

export const ETCDCTL = '/opt/etcd/bin/etcdctls'
/** An older copy of the data directory, on each member. */
export const OLD_DATA = '/root/old-data'
export const dataOf = (host: string): string => `/var/lib/etcd/${host}.etcd`

/** Runs a script with the data directory in `$data`. */
const script = (text: string) => (testbed: Testbed, host: string) =>
  shell(testbed, host, `data=${dataOf(host)}\n${text}`)

/** Kills etcd, runs a script with the data directory in `$data`, and starts the unit as a reboot does. */
export const whileDown = (text: string) =>
  script(`systemctl kill -s KILL etcd || :
    systemctl stop etcd
    ${text}
    systemctl start etcd --no-block`)

export const lostDisk: Fault = {
  name: 'lost disk',
  inject: whileDown('rm -r "$data"'),
  finding: /^member-down: .* no data/,
}

export const deletedData: Fault = {
  name: 'deleted data',
  inject: script('rm -r "$data"'),
  finding: /^member-down: .*(is deleted|no data|no write-ahead log)/,
}

export const corruptWal: Fault = {
  name: 'corrupt WAL',
  inject: whileDown('sed -i s/value-1/VALUE-1/ "$data"/member/wal/*.wal'),
  finding: /^member-down: .*corrupt write-ahead log/,
}

export const corruptDatabase: Fault = {
  name: 'corrupt database',
  inject: whileDown('dd if=/dev/zero of="$data/member/snap/db" bs=4096 count=2 conv=notrunc'),
  finding: /^member-down: .*corrupt database/,
}

export const setBack: Fault = {
  name: 'old VM snapshot',
  inject: whileDown(`rm -r "$data"; cp -a ${OLD_DATA} "$data"`),
  finding: /^member-down: .*tocommit/,
}

export const changedValue: Fault = {
  name: 'changed value',
  // In place, so that the running etcd reads it through its memory map.
  inject: script(`for offset in $(grep -abo value-1 "$data/member/snap/db" | cut -d: -f1); do
      printf VALUE | dd of="$data/member/snap/db" bs=1 seek="$offset" conv=notrunc
    done`),
  finding: /^different-data/,
}

export const poweredOff: Fault = {
  name: 'machine off',
  inject: ({ lab }, host) => lab.faults.off(host),
  finding: /^host-unreachable: (?!.*still serves)/,
  repair: ({ lab }, host) => lab.faults.boot(host),
}

export const cutOff: Fault = {
  name: 'cut network',
  inject: ({ lab }, host) => lab.faults.cut(host),
  finding: /^peer-disconnected/,
  repair: ({ lab }, host) => lab.faults.heal(host),
}

const sshRule = (action: string) => (testbed: Testbed, host: string) =>
  testbed.network(host, 'iptables', action, 'INPUT', '-p', 'tcp', '--dport', '22', '-j', 'REJECT')

export const blockedSsh: Fault = {
  name: 'blocked ssh',
  inject: sshRule('-I'),
  finding: /^host-unreachable: .*still serves/s,
  repair: sshRule('-D'),
}

const fsfreeze = (action: string) => async (testbed: Testbed, host: string) => {
  const { place } = diskOf(testbed.lab.name, host)
  // Without `--disks file`, fsfreeze would freeze the file system of this machine.
  await program('mountpoint', [place])
  await program('fsfreeze', [action, place])
}

export const hungDisk: Fault = {
  name: 'hung disk',
  inject: fsfreeze('--freeze'),
  finding: /^stalled/,
  repair: fsfreeze('--unfreeze'),
}

/** Runs etcdctl on etcd1 until it succeeds. etcd refuses membership changes for 5 s after a peer connects. */
export const etcdctl = (testbed: Testbed, words: string): Promise<string> =>
  eventually(`etcdctl ${words}`, () => shell(testbed, 'etcd1', `${ETCDCTL} ${words}`))
