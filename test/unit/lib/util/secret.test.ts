import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { openSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { fromDescriptor } from '../../../../lib/util/secret.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

test('a pipe that is never closed times out', () => {
  const pipe = `${temporaryFolder()}/pipe`
  execFileSync('mkfifo', [pipe])
  // Descriptors are cached by number, and other tests have used the low numbers.
  const descriptor = Array.from({ length: 50 }, () => openSync(pipe, 'r+')).at(-1)!
  assert.throws(
    () => fromDescriptor('sudo-password-fd', descriptor, 0.1),
    ({ details }: Problem) => details.because === 'its writer did not close it within 0.1 s',
  )
})
