import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Host } from '../../../lib/core/host.ts'
import { clientCaFile, configFile, startedLink } from '../../../lib/inventory/paths.ts'
import { casNotLoaded, loadedCas, systemTrust, trustedCas } from '../../../lib/pki/trusted-cas.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { authority, cluster, memberWith, uploadsOf } from './fixtures.ts'

const OLD = (await authority()).certificate
const NEW = (await authority()).certificate

/** A member with these answers, whose inventory has the `wanted` client CAs. */
const wanting = async <T>(
  wanted: string,
  answers: Record<string, unknown>,
  work: (host: Host) => Promise<T>,
) => {
  const folder = temporaryFolder()
  const clientCa = { certificate: join(folder, 'ca.crt'), key: join(folder, 'ca.key') }
  writeFileSync(clientCa.certificate, wanted)
  return work(await memberWith(cluster(folder, { clientCa, trustStore: wanted !== '' }), answers))
}
const CA_TEXT = `text ${clientCaFile}`

test('an old CA stays until it is removed explicitly, and the order does not matter', async () => {
  for (const [wanted, found, keepOld, expected] of [
    [NEW, OLD, true, NEW + OLD],
    [NEW, NEW + OLD, false, NEW],
    [NEW + OLD, OLD + NEW, false, OLD + NEW],
    [OLD, '', true, OLD],
    [OLD, `${OLD}-----BEGIN CERTIFICATE-----\nhalf`, false, OLD],
  ] as const)
    await wanting(wanted, { [CA_TEXT]: found }, async host => {
      const clientCa = (await trustedCas(host, { keepOld })).at(-2)!
      assert.deepEqual(await uploadsOf(await clientCa(host)), [expected])
    })
})

test('a host that lacks a CA, or has an unverified restart, has not loaded the CAs', async () => {
  const isRefused = async (found: string, more = {}) =>
    Boolean(await wanting(OLD + NEW, { [CA_TEXT]: found, ...more }, casNotLoaded))
  assert.equal(await isRefused(NEW + OLD), false)
  assert.equal(await isRefused(''), false, 'a new host')
  assert.equal(await isRefused(OLD), true)
  assert.equal(await isRefused(OLD + NEW, { 'file /var/lib/etcd-runbooks/kept': {} }), true)
})

test('a member that started before its CA files changed must restart', async () => {
  const restarts = async (changed: number, ActiveState = 'active', settings = clientCaFile) => {
    const host = await memberWith(cluster('/tmp'), {
      [`text ${configFile}`]: settings,
      [`file ${startedLink}`]: { modified: 100 },
      [`file ${clientCaFile}`]: { modified: changed },
      unit: { ActiveState },
    })
    return (await loadedCas(host))?.restarts ?? false
  }
  assert.equal(await restarts(101), true)
  assert.equal(await restarts(100), false)
  assert.equal(await restarts(101, 'inactive'), false)
  assert.equal(await restarts(101, 'active', 'plain http'), false)
  assert.equal(await restarts(Date.now() / 1000 + 3600), false, 'the clock was set back')
})

test('the system trust store follows pki.trustStore, also after a killed run', async () => {
  for (const [wanted, output, expected] of [
    [OLD, '', ['add', OLD]],
    [OLD, OLD, undefined],
    [OLD, `${OLD}unfinished\n`, ['update', OLD]],
    ['', OLD, ['remove']],
    ['', '', undefined],
    ['', 'none', undefined],
  ] as const) {
    const change = await wanting(wanted, { output }, systemTrust)
    assert.deepEqual(change && [change.how, ...(await uploadsOf(change))], expected)
  }
  await assert.rejects(wanting(OLD, { output: 'none' }, systemTrust), /no system trust store/)
})
