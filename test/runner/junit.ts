/** A test in a JUnit report. */
export type Tested = { file: string; name: string; passed: boolean; seconds: number }

const ENTITIES: Record<string, string> = { lt: '<', gt: '>', quot: '"', apos: "'", amp: '&' }
const decoded = (text: string): string =>
  text.replace(/&(?:#(\d+)|#x([\da-f]+)|(\w+));/gi, (whole, decimal, hex, name) =>
    name
      ? (ENTITIES[name] ?? whole)
      : String.fromCodePoint(Number.parseInt(decimal ?? hex, decimal ? 10 : 16)),
  )

/** Parses a JUnit report. A passed test has no child element. */
export const readJunit = (xml: string): Tested[] =>
  [...xml.matchAll(/<testcase\b([^>]*?)(\/>|>([\s\S]*?)<\/testcase>)/g)].map(
    ([, attributes = '', , inside = '']) => {
      const value = (key: string) => decoded(new RegExp(`\\b${key}="([^"]*)"`).exec(attributes)?.[1] ?? '')
      return {
        file: value('classname'),
        name: value('name'),
        passed: !/<(failure|error|skipped)\b/.test(inside),
        seconds: Number(value('time')),
      }
    },
  )
