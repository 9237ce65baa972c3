import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { labPaths, ROOT } from '../../lab/paths.ts'
import { program, type TestLab } from '../lab.ts'
import { shell } from '../testbed.ts'
import { type Command, must, type Scenario } from './reference-run.ts'

// The scenarios of runbooks 01 to 12.

export const chain: Scenario = {
  name: 'chain',
  title: '`all`: a new cluster',
  books: ['01-install', '02-unit', '03-datadir', '04-cluster', '05-pki', '07-haproxy', '08-backup'],
  share: 15,
  step: 'Switch authentication on',
  kills: 10,
  onTheWay: true,
  rollsBack: true,
  prepare: async testbed => ({
    book: 'all',
    flags: ['--yes'],
    // A key from before the switch would keep authentication off.
    acceptsClients: () => shell(testbed, 'etcd1', 'journalctl -u etcd | grep -q "enabled authentication"'),
    verify: () => shell(testbed, 'etcd1', '/opt/etcd/bin/etcdctls auth status | grep true'),
  }),
}

export const config: Scenario = {
  name: 'config',
  title: '`04-cluster`: a rolling restart',
  books: ['04-cluster'],
  share: 6,
  kills: 5,
  prepare: async ({ settings }, turn) => {
    const value = String(41_000 + turn)
    settings(`config: { snapshot-count: ${value} }`)
    return { book: '04-cluster', flags: ['--yes'], masked: [value] }
  },
}

export const migration: Scenario = {
  name: 'migration',
  title: '`06-tls`: from http to TLS',
  books: ['06-tls'],
  share: 6,
  rollsBack: true,
  prepare: async () => ({ book: '06-tls', flags: ['--yes'] }),
}

const BACKUP: Command = { book: '08-backup', flags: ['--yes', '--now'], resting: { flags: ['--yes'] } }

export const backup: Scenario = {
  name: 'backup',
  title: '`08-backup --now`',
  books: ['08-backup'],
  share: 3,
  kills: 5,
  prepare: async () => BACKUP,
}

const snapshotsOf = ({ name }: TestLab): string[] => {
  const [, backups] = labPaths(name).leftBehind
  return readdirSync(backups!)
    .filter(file => file.endsWith('.db'))
    .sort()
    .map(file => `${backups}/${file}`)
}

export const restore: Scenario = {
  name: 'restore',
  title: '`09-restore`: a whole backup',
  books: ['09-restore'],
  share: 9,
  restores: true,
  prepare: async ({ lab, members }, turn) => {
    // Alternate two snapshots, because the same snapshot is not restored twice.
    if (turn === 0)
      for (const _ of [1, 2]) {
        await must(lab, BACKUP)
        // Snapshot names have a resolution of one second.
        await sleep(1000)
      }
    // Each restore keeps the old data, which would fill the disk.
    for (const name of members) await lab.on(name, ['sh', '-c', 'rm -rf /var/lib/etcd/*.before-*'])
    const snapshot = snapshotsOf(lab).slice(-2)[turn % 2]!
    return {
      book: '09-restore',
      flags: ['--yes', '--snapshot', snapshot, '--confirm-cluster', lab.name],
      refusedWhenDone: 'This snapshot was restored before, but the cluster has changed since',
    }
  },
}

export const upgrade: Scenario = {
  name: 'upgrade',
  title: '`10-upgrade`: the next minor version',
  books: ['10-upgrade'],
  share: 6,
  rollsBack: true,
  prepare: async ({ lab }) => {
    // This writes the version into the inventory.
    await program(`${ROOT}bin/zx`, [`${ROOT}test/lab/lab.ts`, 'up', '--name', lab.name, '--etcd', '3.5.16'])
    return { book: '10-upgrade', flags: ['--yes'] }
  },
}

export const members: Scenario = {
  name: 'members',
  title: '`11-members`: a member joins',
  books: ['11-members'],
  share: 6,
  prepare: async ({ lab, inventory }) => {
    const command = { book: '11-members', flags: ['--yes', '--confirm-cluster', lab.name] }
    inventory(text => text.replace(/^ +etcd4: .*\n/m, ''))
    await must(lab, command)
    await lab.on('etcd4', ['sh', '-c', 'rm -rf /var/lib/etcd/*.before-*'])
    inventory(text => text)
    return command
  },
}

/** Only the peer CA: the test's clients would keep the old client CA in use. */
export const rotation: Scenario = {
  name: 'rotation',
  title: '`12-rotate-certificates`: a new peer CA',
  books: ['12-rotate-certificates'],
  share: 6,
  prepare: async ({ lab }, turn) => {
    const command = { book: '12-rotate-certificates', flags: ['--yes', '--ca', 'peer'] }
    // Hosts keep the previous key pair, and the first pair differs from later pairs.
    if (turn === 0) await must(lab, command)
    return { ...command, resting: { flags: ['--yes', '--finish'] } }
  },
}
