import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { checkpoint, rollback } from '../../lab/checkpoint.ts'
import { labPaths, ROOT } from '../../lab/paths.ts'
import { existing } from '../../lab/state.ts'
import { program, type TestLab } from '../lab.ts'
import { type Command, must, type Scenario } from './reference-run.ts'

/** A checkpoint of empty hosts. */
const keepEmpty = (lab: TestLab): Promise<void> => checkpoint(existing(lab.name))

const freshChain = async (lab: TestLab): Promise<Command> => {
  await rollback(existing(lab.name))
  return { book: 'all', flags: ['--yes'] }
}

/** A checkpoint of a plain http cluster with a load balancer and certificates. */
const keepPlain = async (lab: TestLab): Promise<void> => {
  for (const book of ['01-install', '02-unit', '03-datadir', '05-pki'])
    await must(lab, { book, flags: ['--yes'] })
  await must(lab, { book: '04-cluster', flags: ['--yes', '--plaintext'] })
  await must(lab, { book: '07-haproxy', flags: ['--yes'] })
  await checkpoint(existing(lab.name))
}

const freshMigration = async (lab: TestLab): Promise<Command> => {
  await rollback(existing(lab.name))
  return { book: '06-tls', flags: ['--yes'] }
}

/** A checkpoint of a cluster on an older minor version. */
const keepOld = async (lab: TestLab): Promise<void> => {
  await must(lab, { book: 'all', flags: ['--yes'] })
  await checkpoint(existing(lab.name))
}

const nextMinor = async (lab: TestLab): Promise<Command> => {
  await rollback(existing(lab.name))
  // The inventory names it then.
  await program(`${ROOT}bin/zx`, [`${ROOT}test/lab/lab.ts`, 'up', '--name', lab.name, '--etcd', '3.5.30'])
  return { book: '10-upgrade', flags: ['--yes'] }
}

/** A whole cluster, with two snapshots of it on this machine. */
const settle = async (lab: TestLab): Promise<void> => {
  await must(lab, { book: 'all', flags: ['--yes'] })
}

/** A new value each time, so no reset is needed. */
const changedSetting = async ({ inventory }: TestLab, turn: number): Promise<Command> => {
  const value = String(41_000 + turn)
  const lines = readFileSync(inventory, 'utf8')
    .split('\n')
    .filter(line => !line.includes('snapshot-count'))
  lines.splice(lines.indexOf('    etcd:') + 1, 0, `      config: { snapshot-count: ${value} }`)
  writeFileSync(inventory, lines.join('\n'))
  return { book: '04-cluster', flags: ['--yes'], masked: [value] }
}

const backup = async (): Promise<Command> => ({
  book: '08-backup',
  flags: ['--yes', '--now'],
  resting: ['--yes'],
})

const snapshotsOf = ({ name }: TestLab): string[] => {
  const [, backups] = labPaths(name).leftBehind
  return readdirSync(backups!)
    .filter(file => file.endsWith('.db'))
    .sort()
    .map(file => `${backups}/${file}`)
}

/** Alternate two snapshots, because the same snapshot is not restored twice. */
const restored = async (lab: TestLab, turn: number): Promise<Command> => {
  if (turn === 0)
    for (const _ of [1, 2]) {
      await must(lab, await backup())
      // Snapshot names have a resolution of one second.
      await new Promise(resolve => setTimeout(resolve, 1000))
    }
  // Each restore keeps the old data, which would fill the disk.
  for (const { name, kind } of existing(lab.name).hosts)
    if (kind === 'member') await lab.on(name, ['sh', '-c', 'rm -rf /var/lib/etcd/*.before-*'])
  const snapshot = snapshotsOf(lab).slice(-2)[turn % 2]!
  return {
    book: '09-restore',
    flags: ['--yes', '--snapshot', snapshot, '--confirm-cluster', lab.name],
    refusedWhenDone: 'This snapshot was restored before, but the cluster has changed since',
  }
}

/** Only the peer CA: the test's clients would keep the old client CA in use. */
const rotated = async (lab: TestLab, turn: number): Promise<Command> => {
  const command = { book: '12-rotate-certificates', flags: ['--yes', '--ca', 'peer'] }
  // Hosts keep the previous key pair, and the first pair differs from later pairs.
  if (turn === 0) await must(lab, command)
  return { ...command, resting: ['--yes', '--finish'] }
}

/** Remove the last member, so that it can join again. */
const joining = async (lab: TestLab): Promise<Command> => {
  const whole = readFileSync(lab.inventory, 'utf8')
  const flags = ['--yes', '--confirm-cluster', lab.name]
  writeFileSync(lab.inventory, whole.replace(/^ +etcd4: .*\n/m, ''))
  await must(lab, { book: '11-members', flags })
  await lab.on('etcd4', ['sh', '-c', 'rm -rf /var/lib/etcd/*.before-*'])
  writeFileSync(lab.inventory, whole)
  return { book: '11-members', flags }
}

/** Scenarios that share a lab. */
export type ScenarioGroup = {
  name: string
  /** As `npm run lab -- up` takes them. */
  flags: string[]
  /** Prepares an empty lab for the scenarios. */
  make: (lab: TestLab) => Promise<void>
  scenarios: Scenario[]
}

/** Add a scenario here for each new runbook that changes hosts. */
export const SCENARIOS: ScenarioGroup[] = [
  {
    name: 'chain',
    flags: [],
    make: keepEmpty,
    scenarios: [
      {
        name: 'chain',
        says: 'all runbooks run from nothing',
        prepare: freshChain,
        kills: 60,
        onTheWay: true,
      },
    ],
  },
  {
    name: 'migration',
    flags: [],
    make: keepPlain,
    scenarios: [{ name: 'migration', says: 'http becomes https', prepare: freshMigration }],
  },
  {
    name: 'settled',
    flags: [],
    make: settle,
    scenarios: [
      { name: 'config', says: 'a setting is rolled out', prepare: changedSetting, kills: 100 },
      { name: 'backup', says: 'a backup is taken and fetched', prepare: backup, kills: 40 },
      { name: 'restore', says: 'a snapshot is restored', prepare: restored, restores: true },
      { name: 'rotation', says: 'the peer CA is replaced', prepare: rotated },
    ],
  },
  {
    name: 'members',
    flags: ['--members', '4'],
    make: settle,
    scenarios: [{ name: 'members', says: 'a member joins', prepare: joining }],
  },
  {
    name: 'upgrade',
    flags: ['--etcd', '3.4.23'],
    make: keepOld,
    scenarios: [{ name: 'upgrade', says: 'the next minor version comes', prepare: nextMinor }],
  },
]
