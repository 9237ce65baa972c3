const MOST_LINES = 16

/**
 * The location and last output of the first failed bats test. Later failures are only counted, because they may depend
 * on it.
 */
export const batsFailure = (tap: string): string => {
  const [first, ...others] = tap.split(/^(?=(?:not )?ok \d)/m).filter(block => block.startsWith('not ok '))
  if (!first) return tap.trim().split('\n').slice(-MOST_LINES).join('\n')
  const [name, ...said] = first.trimEnd().split('\n')
  const lines = said.map(line => line.replace(/^#/, ' '))
  const where = lines.splice(0, lines.findIndex(line => /^ *`.*' failed/.test(line)) + 1)
  return [
    name!.replace(/^not ok \d+ /, ''),
    ...where,
    ...lines.slice(-Math.max(1, MOST_LINES - where.length)),
    ...(others.length ? [`and ${others.length} more after it`] : []),
  ].join('\n')
}

const failedTests = (tap: string): string[] =>
  tap
    .split(/^(?=\s*(?:not )?ok )/m)
    // A suite only repeats the failures of its tests.
    .filter(block => /^\s*not ok /.test(block) && !block.includes("failureType: 'subtestsFailed'"))
    .map(block => {
      const name = /^\s*not ok \d+ - (.*)/.exec(block)?.[1]
      const place = /location: '(.*)'/.exec(block)?.[1]
      const error = /^( *)error: (?:\|-\n)?([\s\S]*?)^\1\S/m.exec(block)?.[2] ?? block
      return [name, `  ${place}`, ...error.trimEnd().split('\n').slice(0, 12)].join('\n')
    })

/**
 * The name, location and error of each failed test in the TAP stream of Node's test runner.
 * `killedAfter` is in seconds. A failure can cause the timeout, because a failed hook skips the remaining cleanup.
 */
export const unitFailures = (tap: string, killedAfter?: number): string[] => {
  const last = tap.split('# Subtest: ').at(-1)!.split('\n')[0]
  const timeout = killedAfter ? [`The tests did not exit within ${killedAfter} s. Last test: ${last}`] : []
  const uncaught = tap.match(/(?<=^# )(Error|Warning): .*asynchronous activity.*/gm) ?? []
  return [...timeout, ...failedTests(tap), ...uncaught]
}

/** The files with a failed test. Each file is a top-level suite. */
export const failedFiles = (tap: string): string[] => tap.match(/(?<=^not ok \d+ - ).*\.test\.ts$/gm) ?? []

/** The reason of each skipped test, from the TAP output of Node or bats. */
export const skipsIn = (tap: string): string[] =>
  [...tap.matchAll(/^ *ok \d+ .* # skip(?: (.+))?$/gim)].map(([, reason = 'has no reason']) => reason)

/** One line for each reason: `3 skipped: needs root`. */
export const skipLines = (reasons: string[] = []): string[] =>
  [...new Set(reasons)].map(reason => `${reasons.filter(one => one === reason).length} skipped: ${reason}`)
