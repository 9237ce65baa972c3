import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ProcessOutput } from 'zx'
import { lastLines } from '../../../../lib/steps/host.ts'

test("the causes of two failed downloads survive curl's long explanation", () => {
  const explanation = 'More details here\n\ncurl failed to verify\nthe server. Please visit\nthe web page.\n'
  const stderr = `curl: (60) expired\n${explanation}curl: (60) self-signed\n${explanation}all downloads failed\n`
  const shown = lastLines(new ProcessOutput(1, null, '', stderr, stderr))
  assert.match(shown, /^curl: \(60\) expired\ncurl: \(60\) self-signed\n.*all downloads failed$/s)
})
