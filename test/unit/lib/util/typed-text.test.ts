import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { secretsIn } from '../../../../lib/util/secret.ts'
import { decodeText, parseVariables } from '../../../../lib/util/typed-text.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

for (const [line, value] of [
  ['A="1" # comment', '1'],
  ['A=1\t# “comment”', '1'],
  ['export  A = 1', '1'],
  ['A=a#b', 'a#b'],
  ['A=#b', '#b'],
  ['A= # comment', ''],
  ['A="a # b"', 'a # b'],
  [`A='"$(a)"'`, '"$(a)"'],
  ['A=a$b=c', 'a$b=c'],
  ['A="“a”"', '“a”'],
])
  test(`${line} is ${value}`, () =>
    assert.deepEqual(parseVariables(`\n# note\n${line}\n`, 'f'), [['A', value]]))

for (const [line, message] of [
  ['A="hunter2', 'the value of A is unclear'],
  ['A="hunter\\"2"', 'the value of A is unclear'],
  ['A=$(pass show hunter2)', 'the value of A is unclear'],
  ['A=“hunter2”', `this line has a curly quote, U+201C. Write " or '`],
  ['A=hunter\u200b2', 'this line has an invisible character, U+200B. Remove it'],
  ['A: hunter2', 'this line is not NAME=value'],
])
  test(`${line} is refused without its value`, () =>
    assert.throws(() => parseVariables(`\n${line}`, 'f'), { exit: 2, message: `f:2: ${message}` }))

test('a carriage return ends a line, so a comment does not hide the variables after it', () =>
  assert.deepEqual(parseVariables(decodeText(Buffer.from('# note\rA=1\r'), 'f'), 'f'), [['A', '1']]))

test('a file of secrets may come from Windows, but must be UTF-8', () => {
  const file = `${temporaryFolder()}/secrets`
  writeFileSync(file, '\uFEFFone\r\ntwö\r\n')
  assert.deepEqual(
    secretsIn(file).map(secret => String(secret.reveal())),
    ['one', 'twö'],
  )
  for (const encoding of ['utf16le', 'latin1'] as const) {
    writeFileSync(file, 'twö', encoding)
    assert.throws(() => secretsIn(file), { exit: 2, message: `${file} is not UTF-8 text` })
  }
})
