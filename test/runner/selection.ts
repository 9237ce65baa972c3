import { didYouMean } from '../../lib/errors/did-you-mean.ts'
import { usage } from '../../lib/errors/problem.ts'

/** What `npm test -- --help` shows. */
export const HELP = `npm test                             run types, lint, and the quick unit and end-to-end tests
npm test -- unit                     run all unit tests, also the slow tests
npm test -- e2e                      run the quick end-to-end tests
npm test -- e2e/serving.bats         run one file, with its thorough tests
npm test -- bats                     run every end-to-end file with its thorough tests. It resumes after a stop
npm test -- reliability              run the reliability sample

The last line is: N passed, N failed. The exit code is 0 only if no test failed.
With another etcd from test/lab/mirror: ETCD_RUNBOOKS_ETCD=VERSION npm test -- e2e/members.bats
On a machine that cannot run the lab, npm test skips the end-to-end tests, and prints why.
Longer suites: npm run matrix (every etcd version and Debian release), npm run reliability`

/** A part of the tests: all of them, one kind, or one end-to-end file. */
export type Part = 'all' | 'unit' | 'e2e' | 'bats' | 'reliability' | `e2e/${string}.bats`

/** Parses the arguments of `npm test`. `files` are the end-to-end files. @throws Problem exit 2 for an unknown part */
export const partOf = (words: readonly string[], files: readonly string[]): Part | 'help' => {
  if (words.some(word => word === '--help' || word === '-h' || word === 'help')) return 'help'
  const parts: string[] = ['unit', 'e2e', 'bats', 'reliability', ...files.map(file => `e2e/${file}`)]
  const [word = 'all', ...others] = words
  if (others.length)
    throw usage(`npm test takes one part, not ${words.length}: ${words.join(' ')}`, {
      next: `one of ${parts.join(', ')}`,
    })
  // Accept a path from shell completion.
  const part = word.replace(/^(\.\/)?test\//, '')
  if (part === 'all' || parts.includes(part)) return part as Part
  throw usage(`There is no part ${word} of the tests${didYouMean(part, parts, 'the parts')}`, {
    next: `one of ${parts.join(', ')}; or npm test -- --help`,
  })
}
