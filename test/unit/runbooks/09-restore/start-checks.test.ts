import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { DAY } from '../../../simulation/pki/fixtures.ts'
import { lose } from '../../promises/fixture.ts'
import { restorable } from './restorable.ts'

const SSL = '/etc/etcd/ssl'
const emptied = (file: string) => ({ [`text ${SSL}/${file}`]: '' })
const removed = (file: string) => ({ [`file ${SSL}/${file}`]: false })

/** The answers of etcd3, by a part of the query. */
const FAULTS: [RegExp, Record<string, unknown>][] = [
  [/server certificate cannot be read/, emptied('server/tls.crt')],
  [/admin certificate cannot be read/, emptied('client/tls.crt')],
  [/peer certificate or key was changed/, removed('peer/tls.key')],
  [/peer CA file, which is missing/, emptied('peer-ca.crt')],
  [/revoked certificates is missing/, removed('revoked.crl')],
  [/revoked certificates is damaged/, { base64: '' }],
  [/cannot read \S+tls.key/, { unreadable_by_etcd: `${SSL}/peer/tls.key` }],
  [/cannot read \S+etcd.yaml/, { unreadable_by_etcd: '/etc/etcd/etcd.yaml' }],
  [/etcd does not run/, { 'echo broken': 'broken' }],
  [/is masked/, { 'unit etcd.service': { LoadState: 'masked' } }],
  [/namespaces are disabled/, { disabled_namespaces: 'mnt now' }],
  [/read-only/, { free_space: 'header\n9000000 9 9 /', '/proc/mounts': '/dev/sda / ext4 ro 0 0' }],
  [/taken by nginx/, { 'ss -Hltnp': 'LISTEN 0 128 0.0.0.0:2380 0.0.0.0:* users:(("nginx",pid=5,fd=3))' }],
  [/conflicting settings/, { 'show -p Environment': '== /etc/a.conf\nExecStart=/bin/false' }],
  [/clock differs/, { clock: { offsetMs: -9 * DAY, uncertaintyMs: 0 } }],
]

for (const [message, fault] of FAULTS)
  test(`a restore is refused before any change: ${message.source}`, async () => {
    for (const words of [['--from-survivor'], ['--snapshot', snapshotOf(7).path]]) {
      const w = restorable(3, undefined, {
        query: ({ name }, query) =>
          name === 'etcd3' ? Object.entries(fault).find(([part]) => query.includes(part))?.[1] : undefined,
      })
      lose(w, 'etcd2', 'etcd3')
      await assert.rejects(w.restore(words), { exit: 5, message })
      assert.deepEqual(w.log, [])
    }
  })

test('a fault that appears during the question stops no survivor', async () => {
  const w = restorable()
  lose(w, 'etcd2', 'etcd3')
  w.onAsked(() => w.write('etcd3', `${SSL}/server/tls.crt`, ''))
  await assert.rejects(w.restore(['--from-survivor']), /server certificate/)
  assert.deepEqual(w.log, [])
})

test('an expired certificate needs 05-pki, and an expired CA needs a rotation', async t => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  for (const [days, runbook] of [
    [366, '05-pki'],
    [3650, '12-rotate-certificates'],
  ] as const) {
    t.mock.timers.setTime(Date.now() + days * DAY)
    const w = restorable()
    lose(w, 'etcd2', 'etcd3')
    await assert.rejects(w.restore(['--from-survivor']), ({ details }: Problem) =>
      adviceText(details.next).includes(runbook),
    )
  }
})
