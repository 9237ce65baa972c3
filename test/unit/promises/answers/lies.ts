import { createPublicKey, generateKeyPairSync } from 'node:crypto'
import { memoize } from '../../../../lib/util/functions.ts'
import { serialAndDates, signCertificate } from '../../../../runbooks/etcd/pki/issue.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'

// Puts hostile text into the answers of a host.

/** Every hostile text has this word. A URL turns it into lower case. */
export const MARK = /evil/i

/** `&` stands for the honest value, so that a pattern without an anchor still matches. The last text is for object keys. */
export const TEXTS = [
  '-oEVIL',
  '--expression=w EVIL',
  '../../EVIL',
  '&/../../EVIL',
  '/EVIL',
  '&$(EVIL)',
  '&\n;EVIL',
  'constructor',
]

/** A hostile text that no check has changed. A plain absolute path is left out: a sentence may name it. */
export const UNCHANGED = /(?<![\w.?-])-oEVIL|--expression|\.\.\/EVIL|\$\(EVIL|;EVIL/i

/** A value between the separators of JSON, YAML, flags and tables. The host and the port of a URL count too. */
const FIELDS = [/[^\s"',={}[\]()|]*[^\s"',={}[\]()|:]/g, /(?<=:\/\/)[\w.-]+/g]

/** Comments, the body of a PEM block, and most lines of a unit. No read takes a value from there. */
const FILLER =
  /^\s*(#(?! Load balancer for)|[\w+/=]{60,}$|-----|\[\w+\]$|(?!Description|ExecStart=|EnvironmentFile|User)[A-Z][a-z]\w*=)/

const put = (text: string, honest: unknown) => text.replace('&', () => String(honest ?? ''))

/** Keys only select a value. A lie in a key equals a missing value. */
const isKey = (line: string, end: number) => /^(:\s|":|=(?!http)|:$)/.test(line.slice(end))

const inLine = (line: string, start: number, honest: string, text: string) => {
  const [before, after] = [line.slice(0, start), line.slice(start + honest.length)]
  if (!/^[^"]*[{[].*"/.test(line)) return before + put(text, honest) + after
  const isBase64 = /"(key|range_end)":"$/.test(before)
  const json = JSON.stringify(isBase64 ? btoa(put(text, '/x')) : put(text, honest))
  const isQuoted = before.split('"').length % 2 === 0
  return before + (isQuoted ? json.slice(1, -1) : json) + after
}

const certificateFor = memoize(commonName => {
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  const spec = { commonName, purposes: [], sans: [`DNS:${commonName}`] } as never
  return signCertificate(spec, createPublicKey(key), { key }, serialAndDates(9, new Date()))
})

/** A lie with a hostile text in one place. `place` describes it. */
export type Lie = { place: string; tell: (text: string) => unknown }

const inFields = (answer: string): Lie[] => {
  const lines = answer.split('\n')
  return lines.flatMap((line, at) =>
    (FILLER.test(line) ? [] : FIELDS.flatMap(field => [...line.matchAll(field)]))
      .filter(({ index, 0: honest }) => !isKey(line, index + honest.length))
      .map(({ index, 0: honest }) => ({
        place: `${honest} in line ${at + 1}`,
        tell: text => lines.with(at, inLine(line, index, honest, text)).join('\n'),
      })),
  )
}

const URLS = /(\w+:\/\/)[\w.-]+(:\d+)/g
/** A string or a flat object at the start of a JSON array. */
const FIRST_JSON_ITEMS = /(?<=\[)("[^"]*"|\{[^{}]*\})/g

/** The honest items of a list stay, so that no guard refuses before the hostile item is used. */
const nextToItems = (answer: string, hasRows: boolean): Lie[] => {
  const insert = (at: number, item: string) => answer.slice(0, at) + item + answer.slice(at)
  const copies = (at: number, item: string, toItem: (lie: string) => string): Lie[] =>
    inFields(item).map(({ place, tell }) => ({
      place: `${place} of an extra item`,
      tell: text => insert(at, toItem(String(tell(text)))),
    }))
  const urls = [...answer.matchAll(URLS)].flatMap(({ index, 0: url, 1: scheme, 2: port }) =>
    ['&', '[&]'].map(host => ({
      place: `the host ${host} of an extra URL before ${url}`,
      tell: (text: string) => {
        const extra = `${scheme}${put(host, put(text, 'a'))}${port}`
        return insert(index, answer[index - 1] === '"' ? `${JSON.stringify(extra).slice(1)},"` : `${extra},`)
      },
    })),
  )
  // The items of a list are alike, so its first item is the model.
  const items = [...answer.matchAll(FIRST_JSON_ITEMS)]
  const [row = '', ...rows] = answer.split('\n').filter(line => line && !FILLER.test(line))
  return [
    ...urls,
    ...items.flatMap(({ index, 0: item }) => copies(index, `[${item}]`, lie => `${lie.slice(1, -1)},`)),
    ...(hasRows && rows.length ? copies(answer.indexOf(row), row, lie => `${lie}\n`) : []),
  ]
}

const withAll = (honest: unknown, keys: string[], more = {}): Lie => ({
  place: keys.join(),
  tell: text => ({
    ...Object(honest),
    ...more,
    ...Object.fromEntries(keys.map(key => [key, put(text, Object(honest)[key])])),
  }),
})

/** The lies in the answer to a query: the whole answer, each of its fields, and an extra item in each list. */
export const liesIn = (query: string, honest: unknown): Lie[] => {
  if (query.startsWith('file '))
    return [
      withAll(honest ?? FILE, ['owner', 'group', 'mode']),
      withAll(honest ?? FILE, ['target'], { type: 'link' }),
    ]
  if (query.startsWith('unit '))
    return [
      withAll(honest, ['ActiveState']),
      withAll(honest, ['FragmentPath', 'MainPID', 'Result', 'NRestarts', 'UnitFileState', 'LimitNOFILE']),
    ]
  // The output of a change is only shown, or searched for a known text. So all hostile texts go into one answer.
  if (query.startsWith('change ')) {
    const output = TEXTS.join('\n')
    return [{ place: 'the output', tell: () => ({ code: 1, stdout: output, stderr: output }) }]
  }
  const answer = typeof honest === 'string' ? honest : ''
  const whole = { place: 'the whole answer', tell: (text: string) => put(text, answer) }
  if (answer.includes('BEGIN CERTIFICATE'))
    return [whole, { place: 'the names', tell: text => certificateFor(put(text, 'root')) }]
  if (answer.startsWith('#!')) return [whole]
  return [whole, ...inFields(answer), ...nextToItems(answer, /^output |serials$/.test(query))]
}
