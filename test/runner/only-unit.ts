import { existsSync } from 'node:fs'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { usage } from '../../lib/errors/problem.ts'
import { asked } from './command-line.ts'
import { useCleanEnvironment } from './environment.ts'
import { skipLines } from './failures.ts'
import { cleanUpOnSignal } from './interrupt.ts'
import { runUnitTests } from './unit-tests.ts'

const HELP = `npm run test:unit                       run all unit tests. This needs no root and no lab
npm run test:unit -- test/unit/lib      run the tests in these folders and files
KILL_AT=all npm run test:unit           kill each runbook after every command, and run all rows of each table`

useCleanEnvironment()
cleanUpOnSignal()
const paths = asked(HELP, () => {
  const words = wordsAfter(import.meta.url)
  if (words.some(word => ['--help', '-h', 'help'].includes(word))) return 'help'
  const missing = words.find(word => !existsSync(word))
  if (missing) throw usage(`${missing} does not exist`, { next: 'npm run test:unit -- --help' })
  return words.length ? words : undefined
})

if (!paths) console.log('Running all unit tests. This takes five to ten minutes on two cores.')
const { passed, failed, output, again, skipped } = await runUnitTests({ paths, maySkip: true })
if (failed) console.log(`${output}\nagain: ${again}`)
console.log([...skipLines(skipped), `${passed} passed, ${failed} failed`].join('\n'))
process.exitCode = failed ? 1 : 0
