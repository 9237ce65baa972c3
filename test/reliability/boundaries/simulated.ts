import { readdirSync, readFileSync } from 'node:fs'
import { $ } from 'zx'
import { ROOT } from '../../lab/paths.ts'
import { NODE } from '../../runner/unit-tests.ts'
import type { Case, Lane, Outcome } from '../case.ts'

const FOLDER = 'test/unit'

/** The unit test files that kill runs, or that take a sample of a table. */
const sampledFiles = (): string[] =>
  readdirSync(ROOT + FOLDER, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.test.ts'))
    .filter(file => /\/kill\.ts'$/m.test(readFileSync(`${ROOT}${FOLDER}/${file}`, 'utf8')))
    .sort()

/** These files take very long. Each shard is a case, so that --resume does not repeat the whole file. */
const SHARDS: Record<string, number> = {
  'promises/answers/answers.test.ts': 12,
  'promises/failed-reads/every-read.test.ts': 4,
}

const runInFull = async (file: string, shard: string): Promise<Outcome> => {
  const env = { ...process.env, KILL_AT: 'all', COUNT_KILLS: '1', SHARD: shard }
  const run = $({ cwd: ROOT, env, nothrow: true, quiet: true })
  const { ok, stdout, stderr } =
    await run`timeout 1h ${NODE} --test-reporter=spec test/runner/unit.ts ${FOLDER}/${file}`
  const kills = /^kills: (\d+)$/m.exec(stdout)?.[1]
  if (ok && kills) return { ok, count: Number(kills), note: `${kills} kills` }
  const failures = stdout.split('failing tests:')[1] ?? `${stdout}${stderr}`.slice(-2000)
  return { ok: false, note: failures.trim().slice(0, 2000) }
}

const casesOf = (file: string): Case[] => {
  const count = SHARDS[file] ?? 1
  return Array.from({ length: count }, (_, at) => `${at + 1}/${count}`).map(shard => ({
    part: 'simulated kills',
    id: count > 1 ? `${file} · ${shard}` : file,
    title: 'The tests of this file pass with KILL_AT=all',
    run: () => runInFull(file, shard),
  }))
}

/** Runs the unit tests with a kill after every command, and with all rows of each table. `npm test` takes a sample. */
export const simulatedKills: Lane = {
  name: 'simulated kills',
  quick: false,
  run: suite => suite.run(sampledFiles().flatMap(casesOf)),
}
