import { chalk, ProcessOutput } from 'zx'
import { adviceLines, Problem } from '../../lib/errors/problem.ts'

/** Prints an unchanged step. */
export const already = (what: string, where = ''): void => line(chalk.green('✓'), what, where)

/** Runs a step, and prints it with its duration. */
export const doing = async <T>(what: string, where: string, work: () => Promise<T>): Promise<T> => {
  const started = performance.now()
  if (process.stdout.isTTY) process.stdout.write(chalk.dim(`  … ${what}`))
  try {
    const result = await work()
    clear()
    line(chalk.yellow('●'), what, where, seconds(started))
    return result
  } catch (error) {
    clear()
    line(chalk.red('✗'), what, where, seconds(started))
    throw error
  }
}

/** Time since `started` (performance.now()), as `1.2 s`. */
export const seconds = (started: number): string => `${((performance.now() - started) / 1000).toFixed(1)} s`

/** Prints what went wrong, and what to type next. Returns the exit code. */
export const complain = (error: unknown): number => {
  if (error instanceof ProcessOutput) {
    const said = `${error.stderr}${error.stdout}`.trim().split('\n').slice(-8).join('\n')
    console.error(`A command failed with exit ${error.exitCode}:\n${said}`)
    return 1
  }
  if (!(error instanceof Problem)) throw error
  console.error(error.message)
  const next = adviceLines(error.details.next).map(line => Object.values(line)[0])
  for (const [key, value] of Object.entries({ ...error.details, next: next.join(`\n${' '.repeat(12)}`) }))
    if (value && key !== 'host') console.error(`  ${key.padEnd(9)} ${value}`)
  return error.exit
}

const line = (mark: string, what: string, where: string, time = ''): void =>
  console.log(`  ${mark} ${`${what.padEnd(44)}  ${where.padEnd(22)} ${time}`.trimEnd()}`)

const clear = (): void => {
  if (process.stdout.isTTY) process.stdout.write('\r\x1b[K')
}
