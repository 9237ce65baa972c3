import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readStatus } from '../../../../../runbooks/etcd/health/status/status.ts'
import { localRecord, writeLocalRecord } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { secured, stopAll } from '../../../runbooks/promises/fixture.ts'
import { adviceText } from '../../../simulation/advice.ts'

test('status names the certificates of a join that was given up, while a member serves', async () => {
  const w = await secured()
  const findings = async () => {
    let text = ''
    await w.run(async ({ cluster }) => {
      for (const { level, message, next } of (await readStatus(cluster)).findings)
        text += `${level} ${message}: ${adviceText(next)}\n`
    })
    return text
  }
  assert.doesNotMatch(await findings(), /valid admin certificate/)

  const sent = { kind: 'member', name: 'etcd4', address: '10.9.9.9', serial: '4A'.repeat(16) } as const
  writeLocalRecord(w.demo, [...localRecord(w.demo), { ...sent, isUnconfirmed: true }])
  assert.match(await findings(), /^warn etcd4 .*valid admin certificate.*\nsed .*\n.*13-client-access/m)

  stopAll(w)
  assert.doesNotMatch(await findings(), /etcd4/)
})
