import { linesOf } from '../util/text.ts'

// A Go program that crashes prints the cause, such as `panic: …`, and then a long stack. last-lines.sh has the same rule.
const STACK_START = /^(goroutine \d+ .*:$|runtime stack:|PC=0x)/
/** A source file, or a register. */
const STACK_END = /^(\t|\w+ +0x[0-9a-f]+$)/

const withoutStack = (lines: string[]): string[] => {
  const start = lines.findIndex(line => STACK_START.test(line))
  const end = lines.findLastIndex(line => STACK_END.test(line))
  return start < 0 ? lines : [...lines.slice(0, start), ...lines.slice(Math.max(start, end) + 1)]
}

/** The lines of an output that show why a program failed. Blank lines, repeated lines and a Go stack are left out. */
export const lastLinesOf = (text: string, count: number): string =>
  [...new Set(withoutStack(linesOf(text)).reverse())].slice(0, count).reverse().join('\n')
