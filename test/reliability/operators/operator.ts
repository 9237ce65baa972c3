import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { parseDocument } from 'yaml'
import { clusterOf } from '../../lab/paths.ts'
import type { TestLab } from '../lab.ts'
import { type Running, type RunResult, startRun } from '../run.ts'

/** A value of the cluster in an inventory, by its keys: `{ at: ['etcd', 'config'], to: { … } }`. */
export type Setting = { at: string[]; to: unknown }

/** An inventory's text with settings of its only cluster changed. Pure. */
export const withSettings = (text: string, settings: Setting[]): string => {
  const document = parseDocument(text)
  const clusters = Object.keys((document.toJS() as { clusters: object }).clusters)
  for (const { at, to } of settings) document.setIn(['clusters', clusters[0], ...at], to)
  return document.toString()
}

/** An operator with a copy of the inventory and the CAs, and a separate host name. */
export type Operator = {
  /** `root@ops-1`, as in the lock's message. */
  who: string
  /** Edits this operator's inventory, and discards earlier edits. */
  wants: (...settings: Setting[]) => void
  begin: (book: string, ...flags: string[]) => Running
  run: (book: string, ...flags: string[]) => Promise<RunResult>
  /** Removes the folder. */
  leave: () => void
}

/** Gives an operator a copy of a lab's inventory as it is now. */
const operator = (lab: TestLab, machine: string): Operator => {
  const folder = mkdtempSync(join(tmpdir(), `${machine}-`))
  const original = readFileSync(lab.inventory, 'utf8')
  const copy = (path: string) => {
    mkdirSync(dirname(join(folder, path)), { recursive: true, mode: 0o700 })
    cpSync(join(dirname(lab.inventory), path), join(folder, path), { recursive: true })
  }
  copy(`keys/${lab.name}`)
  copy(`pki/${clusterOf(lab.name)}`)
  const wants = (...settings: Setting[]) =>
    writeFileSync(join(folder, 'hosts.yaml'), withSettings(original, settings), { mode: 0o600 })
  wants()
  // A lower retention needs the cluster's name.
  const confirmed = (book: string) => (book === '08-backup' ? ['--confirm-cluster', clusterOf(lab.name)] : [])
  const start = (book: string, ...flags: string[]) =>
    startRun(book, 'hosts.yaml', ['--yes', ...confirmed(book), ...flags], { cwd: folder, machine })
  return {
    who: `${userInfo().username}@${machine}`,
    wants,
    begin: start,
    run: (...words) => start(...words).ended,
    leave: () => rmSync(folder, { recursive: true, force: true }),
  }
}

/** Provides the operators during `use`. */
export const withOperators = async <T>(
  lab: TestLab,
  use: (one: Operator, other: Operator) => Promise<T>,
): Promise<T> => {
  const both = [operator(lab, 'ops-1'), operator(lab, 'ops-2')] as const
  try {
    return await use(...both)
  } finally {
    for (const each of both) each.leave()
  }
}

export const MEMBERS = ['etcd1', 'etcd2', 'etcd3']

/** A repeatable change, and how to verify it on a member. */
export type Change = {
  book: string
  setting: Setting
  file: string
  line: string
  /** The affected members. The default is all. */
  members?: string[]
}

/** How many snapshots are kept: restarts nothing. */
export const retention = (snapshots: number): Change => ({
  book: '08-backup',
  setting: { at: ['backup', 'keepHourly'], to: snapshots },
  file: '/opt/etcd/libexec/etcd-backup',
  line: `KEEP_HOURLY=${snapshots}`,
})

/** A setting of etcd's: restarts every member, one at a time. */
export const snapshotCount = (entries: number): Change => ({
  book: '04-cluster',
  setting: { at: ['etcd', 'config'], to: { 'snapshot-count': entries } },
  file: '/etc/etcd/etcd.yaml',
  line: `snapshot-count: ${entries}`,
})

/** Runs a command on every member, and returns the outputs. */
export const onEach = (lab: TestLab, words: string[], members = MEMBERS): Promise<string[]> =>
  Promise.all(members.map(member => lab.on(member, words)))

/** @throws Error if an affected member lacks the change */
export const assertApplied = async (
  lab: TestLab,
  { file, line, members = MEMBERS }: Change,
): Promise<void> => {
  const found = await onEach(lab, ['sh', '-c', 'grep -cx -- "$1" "$2" || :', 'sh', line, file], members)
  const there = found.filter(count => count.trim() === '1').length
  if (there < members.length) throw new Error(`${line} is on ${there} of ${members.length} members`)
}

/** The runbook's arguments. */
export const flagsOf = ({ members }: Change): string[] => (members ? ['--limit', members.join()] : [])

/** The processes and files of all members, to detect any change. */
export const footprint = async (lab: TestLab): Promise<string> =>
  (
    await onEach(lab, [
      'sh',
      '-c',
      `systemctl show -p Id,MainPID,ActiveEnterTimestampMonotonic etcd etcd-backup.timer
       find /etc /opt/etcd -printf '%p %i %m %u:%g %s %T@ %l\\n' | sort
       find /etc/etcd /etc/systemd /opt/etcd -type f -exec sha256sum {} + | sort -k 2`,
    ])
  ).join('\n')

/** @throws Error naming the first line that differs */
export const assertUnchanged = (before: string, after: string): void => {
  if (before === after) return
  const known = new Set(before.split('\n'))
  throw new Error(`something changed: ${after.split('\n').find(line => !known.has(line)) ?? 'lines went'}`)
}
