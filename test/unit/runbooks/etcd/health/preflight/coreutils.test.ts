import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'

// The stubs fail like Rust's coreutils 0.0.30.
for (const [tool, fault] of Object.entries({ install: 'exit 2', timeout: 'exit 125' }))
  test(`the trials find a broken ${tool}, and accept the other tool`, async t => {
    const box = sandbox(t)
    box.stub(tool, fault)
    await box.run([sh`broken_tools || :`])
    assert.equal(box.read('printed'), `${tool}\n`)
  })
