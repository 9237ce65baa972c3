import type { TestLab } from '../lab.ts'
import { freshChain, freshMigration, keepEmpty, keepOld, keepPlain, nextMinor } from './grounds.ts'
import type { Row } from './runs.ts'
import { backup, changedSetting, joining, restored, rotated, settle } from './settled.ts'

/** Rows that share a lab. */
export type Ground = {
  name: string
  /** As `npm run lab -- up` takes them. */
  flags: string[]
  /** From a lab without anything to what the rows begin with. */
  make: (lab: TestLab) => Promise<void>
  rows: Row[]
}

/** Every mutating runbook is a line in here. */
export const GROUNDS: Ground[] = [
  {
    name: 'chain',
    flags: [],
    make: keepEmpty,
    rows: [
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
    rows: [{ name: 'migration', says: 'http becomes https', prepare: freshMigration }],
  },
  {
    name: 'settled',
    flags: [],
    make: settle,
    rows: [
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
    rows: [{ name: 'members', says: 'a member joins', prepare: joining }],
  },
  {
    name: 'upgrade',
    flags: ['--etcd', '3.4.23'],
    make: keepOld,
    rows: [{ name: 'upgrade', says: 'the next minor version comes', prepare: nextMinor }],
  },
]
