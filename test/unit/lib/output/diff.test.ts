import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeLines } from '../../../../lib/output/diff.ts'
import { layout } from '../../../../lib/output/screen.ts'

test('a long diff is repeated only if more than addresses differ, or with --verbose', () => {
  const changes = [100, 100, 200].map((quota, n) => ({
    host: `etcd${n}`,
    what: 'file etcd.yaml',
    how: 'update',
    diff: ` data-dir: /etcd${n}.etcd\n+url: 10.0.0.${n}\n-quota: ${quota}\n${'+line\n'.repeat(20)}`,
  }))
  const shown = (verbose: boolean) => changeLines(layout(120, false, verbose), changes).join('\n')
  assert.deepEqual(shown(false).match(/quota: \d+|like \w+/g), ['quota: 100', 'like etcd0', 'quota: 200'])
  assert.equal(shown(true).match(/quota/g)?.length, 3)
})
