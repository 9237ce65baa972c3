import { spawn } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ROOT } from '../lab/paths.ts'
import type { Operation } from '../reliability/checker/history.ts'
import { acknowledged, longestBetween } from '../reliability/load/verdict.ts'
import type { Sample } from './results.ts'

/** A program that is measured, with its arguments. */
export type Command = { words: string[]; env?: NodeJS.ProcessEnv; cwd?: string; input?: string }

/** With the complete output, and the start as Date.now(). */
export type Timed = Sample & { said: string; startedAt: number }

/** The timeout of a measured command, in ms. */
const LIMIT = 1_800_000

/** Runs and measures a program. @throws Error with its last lines if it fails */
export const timed = async ({ words, env, cwd, input }: Command): Promise<Timed> => {
  const directory = await mkdtemp(join(tmpdir(), 'bench-'))
  const file = join(directory, 'usage')
  try {
    const startedAt = Date.now()
    const started = performance.now()
    // Unlike Node, time(1) includes the CPU time of children.
    const child = spawn('/usr/bin/time', ['-q', '-o', file, '-f', '%U %S %M', ...words], {
      cwd: cwd ?? ROOT,
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'pipe'],
      timeout: LIMIT,
    })
    child.stdin.on('error', () => {}).end(input ?? '')
    let said = ''
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', text => {
        said += text
      })
    const code = await new Promise<number | null>((resolve, reject) => {
      child.once('error', reject)
      child.once('close', resolve)
    })
    const ms = performance.now() - started
    if (code !== 0)
      throw new Error(`${words.join(' ').slice(0, 300)} ended with ${code}:\n${said.trim().slice(-2000)}`)
    const [user = 0, system = 0, peakKb = 0] = (await readFile(file, 'utf8')).trim().split(' ').map(Number)
    return {
      ms,
      cpuMs: Math.round((user + system) * 1000),
      peakMb: Math.round(peakKb / 1024),
      said,
      startedAt,
    }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** `bin/zx` with a script and its arguments. */
export const zx = (script: string, ...words: string[]): Command => ({
  words: [`${ROOT}bin/zx`, script.startsWith('/') ? script : `${ROOT}${script}`, ...words],
})

/** The peak memory of a process tree, and its number of processes at that time. */
type Peak = { mb: number; processes: number }

/** The sampling interval in ms, much shorter than an ssh login. */
const EVERY = 50

/** A program and all its descendants, by /proc/PID/stat (man 5 proc); the name before the parent may hold spaces. */
const family = (root: number): number[] => {
  const children = new Map<number, number[]>()
  for (const name of readdirSync('/proc').filter(name => /^\d+$/.test(name))) {
    const parent = Number(textOf(`/proc/${name}/stat`).split(') ').at(-1)?.split(' ')[1])
    children.set(parent, [...(children.get(parent) ?? []), Number(name)])
  }
  const all = [root]
  for (let at = 0; at < all.length; at++) all.push(...(children.get(all[at]!) ?? []))
  return all
}

/** PSS in kB, so shared memory counts once. */
const memoryOf = (pid: number): number =>
  Number(/^Pss:\s+(\d+)/m.exec(textOf(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0)

/** The text of a file in /proc. Empty if its process has exited. */
export const textOf = (file: string): string => {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}

/** Runs a program, and samples its memory. */
export const peakOf = async ({ words, env, cwd }: Command): Promise<Peak> => {
  const child = spawn(words[0]!, words.slice(1), {
    cwd: cwd ?? ROOT,
    env: { ...process.env, ...env },
    stdio: 'ignore',
  })
  const peak = { mb: 0, processes: 0 }
  const look = () => {
    const all = family(child.pid!)
    const mb = Math.round(all.reduce((sum, pid) => sum + memoryOf(pid), 0) / 1024)
    if (mb > peak.mb) Object.assign(peak, { mb, processes: all.length })
  }
  const timer = setInterval(look, EVERY)
  try {
    const code = await new Promise<number | null>((resolve, reject) => {
      child.once('error', reject)
      child.once('close', resolve)
    })
    if (code !== 0) throw new Error(`${words.join(' ')} ended with ${code}`)
    return peak
  } finally {
    clearInterval(timer)
  }
}

/** A stretch of time, performance.now(). */
export type Window = { from: number; to: number }

/** The longest time within a window in which no write of any client was acknowledged, ms. Pure. */
export const longestGap = (operations: readonly Operation[], { from, to }: Window): number => {
  const times = acknowledged(operations).map(operation => operation.return)
  return longestBetween([from, ...times.filter(time => time > from && time < to), to])
}
