import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { batch } from '../../../lib/ssh/batch.ts'
import { temporaryFolder } from '../temporary-folder.ts'

const HERE = new URL(import.meta.url).pathname

test('questions are answered by one script, and one that was cut short is no answer', () => {
  const questions = [
    'file /etc/passwd',
    'unit none.service',
    'file /etc/none',
    'output echo "a  b"; echo',
    'file /etc',
    'unit some.service',
    'text /etc/none',
    `text ${HERE}`,
    'text /etc/passwd',
    'output exit 3',
    'file /dev/stdin',
  ]
  const systemctl = "systemctl() { printf 'ActiveState=inactive\\n\\nActiveState=active\\n'; }\n"
  const { script, read } = batch(questions)
  const printed = execFileSync('sh', {
    input: systemctl + script,
    encoding: 'utf8',
    env: { ...process.env, SESSION: temporaryFolder() },
  })
  const answers = read(printed)!
  const [passwd, none, noFile, output, etc, some, noText, here, text, failed, link] = questions.map(
    question => answers.get(question),
  )
  assert.match(JSON.stringify(passwd), /"type":"file","mode":"0644","owner":"root".*"sha256":"[0-9a-f]{64}"/)
  assert.match(JSON.stringify(etc), /"type":"directory"/)
  assert.match(JSON.stringify(link), /"type":"link".*"target":"\/proc/)
  assert.deepEqual([noFile, noText, failed, output], [undefined, undefined, undefined, 'a  b'])
  assert.deepEqual(
    [here, text],
    [HERE, '/etc/passwd'].map(path => readFileSync(path, 'utf8')),
  )
  assert.deepEqual(
    [none, some].map(unit => (unit as { ActiveState: string }).ActiveState),
    ['inactive', 'active'],
  )
  assert.equal(read(printed.slice(0, -10)), undefined)
})
