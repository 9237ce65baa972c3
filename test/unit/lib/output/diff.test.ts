import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeLines, withNewFiles } from '../../../../lib/output/diff.ts'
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

test('a new file is shown in full once, and other hosts show only what differs', () => {
  const created = (host: string, content?: string, what = 'file a') => ({
    host,
    what,
    how: 'create',
    content,
  })
  const changes = [
    created('h1', 'name: 1\nport: 1\n'),
    created('h2', 'name: 2\nport: 1\n'),
    created('h1', undefined, 'file key'),
  ]
  assert.deepEqual(
    withNewFiles(changes).map(({ how, diff }) => [how, diff]),
    [
      ['create', '@@ -0,0 +1,2 @@\n+name: 1\n+port: 1\n'],
      ['like on h1, except', '@@ -1,1 +1,1 @@\n-name: 1\n+name: 2\n'],
      ['create', undefined],
    ],
  )
})

test('a wrapped change keeps the gaps between host, resource and action', () => {
  const change = { host: 'etcd1', what: 'link /opt/etcd', how: 'create, to /opt/etcd/3.5.30/etcd' }
  assert.equal(changeLines(layout(50, false, false), [change])[0], '      etcd1  link /opt/etcd  create, to')
})
