import { getCallSites } from 'node:util'

export const IS_SLOW = 'is slow, and runs in npm run test:unit'

type Options = { skip: string | false }

/** The calls so far, by their line in a test file. */
const calls = new Map<string, number>()

/** The options of a test that takes more than a second. `npm test` skips it, or takes every fifth row of a table. */
export const slowTest = (needs?: Options): Options => {
  const { scriptName, lineNumber } = getCallSites(2)[1]!
  const line = `${scriptName}:${lineNumber}`
  const row = (calls.get(line) ?? 0) + 1
  calls.set(line, row)
  return { skip: needs?.skip || (Boolean(process.env['SKIP_SLOW']) && row % 5 !== 3 && IS_SLOW) }
}
