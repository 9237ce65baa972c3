import assert from 'node:assert/strict'
import { test } from 'node:test'
import { call, sandbox } from '../../../../../simulation/sandbox.ts'

test('the error of a download site is found between the warnings and the hints of curl', async t => {
  const { run, stub, read } = sandbox(t)
  for (const [output, error] of [
    ['Warning: .curlrc: unknown option\ncurl: (60) unknown CA\nMore details here', 'curl: (60) unknown CA'],
    ['error while loading shared libraries', 'error while loading shared libraries'],
  ]) {
    stub('curl', `echo '${output}' >&2; exit 60`)
    await run([call(['unreachable_sites', 'https://one'])])
    assert.equal(read('printed'), `${error}\n`)
  }
})
