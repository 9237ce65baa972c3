import { readFileSync, writeFileSync } from 'node:fs'
import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { publish } from '../../lab/mirror.ts'
import { release } from '../../lab/releases.ts'
import { existing } from '../../lab/state.ts'
import type { Measured } from '../case.ts'
import { changesOf, endOf, outputOf, type RunResult, startRun, WAIT } from '../run.ts'
import type { Testbed } from '../testbed.ts'
import type { Client, Program } from './client.ts'

/** `update` hands out the folder that the runbooks wrote for the program, or another folder. */
export type Started = Program & Omit<Client, 'update'> & { update: (folder?: string) => Promise<unknown> }
export type Operator = ReturnType<typeof operatorOf>

/** Runs the runbooks of one operation, and follows their advice. `measured` adds up what the clients noticed. */
export const operatorOf = (testbed: Testbed, clients: Started[]) => {
  const { lab } = testbed
  const measured: Measured = {
    etcd: '',
    databaseBytes: 0,
    clients: Object.fromEntries(
      clients.map(({ name, version }) => [name, { version, demotions: 0, longestPauseMs: 0, errors: 0 }]),
    ),
  }

  const metric = async (pattern: RegExp) => {
    const metrics = await testbed.network(
      await testbed.leader(),
      'curl',
      '-s',
      'http://127.0.0.1:2381/metrics',
    )
    return pattern.exec(metrics)![1]!
  }

  const measure = async <T>(work: () => Promise<T>, { restored = false } = {}): Promise<T> => {
    measured.databaseBytes ||= Number(await metric(/^etcd_mvcc_db_total_size_in_bytes (.+)/m))
    const ends = await Promise.all(clients.map(client => client.measure()))
    try {
      return await work()
    } finally {
      const impacts = await Promise.all(ends.map(end => end({ restored })))
      for (const [at, { demotions, longestPauseMs, errors }] of impacts.entries()) {
        const total = measured.clients[clients[at]!.name]!
        total.demotions += demotions
        total.longestPauseMs = Math.max(total.longestPauseMs, longestPauseMs)
        total.errors += errors
      }
      measured.etcd = await metric(/^etcd_server_version{server_version="(.+)"/m)
    }
  }

  const whilePaused = async <T>(paused: Started[], work: () => Promise<T>): Promise<T> => {
    for (const { name } of paused) measured.clients[name]!.wasPaused = true
    await Promise.all(paused.map(({ maintenance }) => maintenance?.pause()))
    return work().finally(() => Promise.all(paused.map(({ maintenance }) => maintenance?.resume())))
  }

  /** Must exit with code 0. If a refusal advises it, pauses the named Patroni clusters and runs again. */
  const run = async (book: string, ...flags: string[]): Promise<RunResult> => {
    const once = () => endOf(startRun(book, lab.inventory, flags), 600_000)
    let result = await once()
    const refusal = outputOf({ events: result.events.filter(({ event }) => event === 'error'), stderr: '' })
    if (result.exit === EXIT.refused && /patronictl.* pause/.test(refusal))
      result = await whilePaused(
        clients.filter(({ user, maintenance }) => maintenance && refusal.includes(user)),
        once,
      )
    if (result.exit !== 0) throw new Error(`${book} exited with code ${result.exit}: ${outputOf(result)}`)
    return result
  }

  /** Measures a run, which must change something. Then hands out the folders that the run names. */
  const apply = async (book: string, ...flags: string[]) => {
    const result = await measure(() => run(book, '--yes', ...WAIT, ...flags))
    if (!changesOf(result)) throw new Error(`${book} changed nothing`)
    const named =
      outputOf(result)
        .match(/^Hand out .*/gm)
        ?.join() ?? ''
    await Promise.all(clients.filter(({ user }) => named.includes(user)).map(client => client.update()))
    return result
  }

  /** Edits the inventory. The edit stays for all later operations. */
  const edit = (pattern: RegExp, replacement: string) => {
    const text = readFileSync(lab.inventory, 'utf8')
    if (!pattern.test(text)) throw new Error(`the inventory does not match ${pattern}`)
    writeFileSync(lab.inventory, text.replace(pattern, replacement))
  }

  const setVersion = async (wanted: string) => {
    const { version, architecture, sha256 } = await release(wanted)
    await publish(existing(lab.name))
    edit(/version: .*(\s+)sha256: .*/, `version: ${version}$1sha256: { ${architecture}: ${sha256} }`)
  }

  return { testbed, clients, measured, measure, whilePaused, run, apply, edit, setVersion }
}
