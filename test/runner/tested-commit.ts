import { readFileSync } from 'node:fs'
import { $ } from 'zx'
import { ROOT } from '../lab/paths.ts'

/** Empty outside a git repository. */
const revision = async (...words: string[]): Promise<string> =>
  (await $({ nothrow: true, quiet: true, cwd: ROOT })`git rev-parse ${words}`).stdout.trim()

/** The tested version of the runbooks. */
export const version: string = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8')).version

/** The short hash of the tested commit. */
export const commitTried = () => revision('--short', 'HEAD')

/** The tree hash of the tested commit. It does not depend on the history. */
export const codeTried = () => revision('--verify', '--quiet', 'HEAD^{tree}')

/** Cleans up after SIGINT or SIGTERM, then exits with 130. */
export const whenEnded = (cleanUp: () => Promise<void>): void => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.once(signal, async () => {
      console.log(`\nEnded by ${signal}; taking the labs down`)
      await cleanUp()
      process.exit(130)
    })
}
