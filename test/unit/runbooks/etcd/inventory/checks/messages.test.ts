import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { loaded, usageError, withLines, withMembers } from '../../../../../simulation/inventory.ts'

// A case in cases/*.txt is some lines of an inventory. Below them, indented, are all its messages, or `valid`.
// The prompt of a line sets its indentation. The first prompt of a case also chooses the lines before it.
const PROMPTS: Record<string, { before: string[]; indent: number }> = {
  file: { before: [], indent: 0 },
  cluster: { before: [withLines()], indent: 4 },
  members: { before: [withMembers()], indent: 6 },
}
const CASES = new URL('cases/', import.meta.url)

const inventoryOf = (input: string): string => {
  const lines = [...input.matchAll(/^(\w+)> ?(.*)/gm)].map(([, name, text]) => ({ ...PROMPTS[name!]!, text }))
  return [...lines[0]!.before, ...lines.map(({ indent, text }) => ' '.repeat(indent) + text)].join('\n')
}

/** The errors of an inventory without their excerpts, or else its warnings. */
const messagesOf = (text: string): string[] => {
  const errors = usageError(() => loaded(text)).match(/^\S.*/gm)
  const messages =
    errors ?? loaded(text).flatMap(({ warnings }) => warnings.map(({ message }) => `warning ${message}`))
  return messages.map(message => message.replace('hosts.yaml:', ''))
}

for (const file of readdirSync(CASES)) {
  const cases = readFileSync(new URL(file, CASES), 'utf8').matchAll(/^((?:\w+>.*\n)+)((?: .*\n)*)/gm)
  for (const [, input = '', expected = ''] of cases)
    test(`${file}: ${input.replaceAll('\n', ' ')}`, () =>
      assert.equal(messagesOf(inventoryOf(input)).join('\n  ') || 'valid', expected.trim()))
}

test('A host name cannot contain shell syntax, separators or an option', () => {
  const names = [..."|&>' ,/", '$(id)', '`id`'].map(syntax => `a${syntax}b`)
  for (const name of [...names, '..', '-oProxyCommand=id'])
    assert.match(messagesOf(withMembers(`"${name}": 10.0.0.1`))[0]!, /^4:7: the host .* is not a name/)
})

test('A misspelled key is one error with an excerpt, also with Windows line endings', () => {
  const text = withMembers('etcd1: 10.0.0.11', 'etcd2:', '  adress: 10.0.0.12', '')
  for (const newline of ['\n', '\r\n'])
    assert.deepEqual(usageError(() => loaded(text.replaceAll('\n', newline))).split('\n'), [
      'hosts.yaml:6:9: etcd2 has the unknown key `adress`; did you mean `address`?',
      '   5 |       etcd2:',
      '   6 |         adress: 10.0.0.12',
      '     |         ^^^^^^',
    ])
})

test('An excerpt of a long line fits 80 columns, has whole words, and keeps its carets below the error', () => {
  const addresses = [1, 2, 3, 4, 5, 6, 7].map(n => `etcd${n}: 10.0.0.1${n}`)
  for (const at of addresses.keys()) {
    const members = `    members: { ${addresses.with(at, 'a/b: 10.0.0.9').join(', ')} }`
    const error = usageError(() => loaded(`clusters:\n  demo: # ${'comment '.repeat(20)}\n${members}`))
    const [before = '', line = '', carets = ''] = error.split('\n').slice(1)
    assert.doesNotMatch([before, line, carets].join('\n'), /.{81}/)
    assert.equal(line.slice(carets.indexOf('^'), carets.length), 'a/b')
    assert.match(line, /…/)
    for (const word of line.slice(7).match(/[^ …]+/g)!) assert.ok(members.split(' ').includes(word), line)
  }
})

test('The first ten errors are printed, in the order of the file', () => {
  const messages = messagesOf(withLines(...Array.from({ length: 12 }, (_, n) => `zz${n}zzz: 1`)))
  assert.match(messages[0]!, /^7:5: .*`zz0zzz`/)
  assert.deepEqual(messages.slice(10), ['… and 2 more.'])
})

test('An excerpt has no control characters', () => {
  const error = usageError(() => loaded(withMembers('a\tb: \u202e10.0.0.1')))
  assert.match(error, /4 \| +a b: ·10\.0\.0\.1/)
})

test('A cluster can have 200 nodes', () => {
  const withNodes = (length: number) =>
    withLines(
      `access: { a: { kubernetes: true, nodes: [${Array.from({ length }, (_, n) => `10.0.1.${n}`)}] } }`,
    )
  assert.deepEqual(messagesOf(withNodes(200)), [])
  assert.match(messagesOf(withNodes(201)).join(), /access has 201 nodes. The limit is 200$/)
})
