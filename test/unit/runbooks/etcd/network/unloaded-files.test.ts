import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../../lib/resources/files.ts'
import { balancerSsl, haproxyConfig } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { oldWorkers, unloadedFiles } from '../../../../../runbooks/etcd/network/haproxy.ts'
import { differsFromTemplate } from '../../../../../runbooks/etcd/network/haproxy-config.ts'
import { answering, inventory } from '../../../../simulation/load-balancers.ts'

const { ca, check, pairDirectory } = balancerSsl
const WITH_TLS = `${HEADER}\nserver etcd1 ca-file ${ca} crt ${check}`

const unloaded = async ({ config = WITH_TLS, state = 'active', newer = [ca], planned = '' }) => {
  const { loadBalancers } = await answering({
    'lb1 text': config,
    'lb1 unit': { ActiveState: state },
    'lb1 output newer_than_worker': newer.join('\n'),
  })
  return unloadedFiles({ ...loadBalancers[0]!, wouldChange: resource => resource === planned })
}

test('only a running HAProxy with a managed configuration has files to load', async () => {
  assert.deepEqual(await unloaded({}), [ca])
  assert.deepEqual(await unloaded({ state: 'inactive' }), [])
  assert.deepEqual(await unloaded({ config: `# by hand\nca-file ${ca}` }), [])
})

test('a configuration without TLS needs no reload for a new CA', async () =>
  assert.deepEqual(await unloaded({ config: HEADER, newer: [haproxyConfig, ca] }), [haproxyConfig]))

test('in a dry run, a planned certificate or CA counts', async () => {
  assert.deepEqual(await unloaded({ newer: [], planned: `pair ${pairDirectory}` }), [pairDirectory])
  assert.deepEqual(await unloaded({ newer: [], planned: `file ${ca}` }), [ca])
})

test('a single worker is not old, whatever its age', async () => {
  const { loadBalancers } = await answering({ 'lb1 output worker_ages': '30 86400' })
  assert.equal(await oldWorkers(loadBalancers[0]!), undefined)
})

test('without the files of pki.from, no configuration counts as different', async () => {
  const spec = inventory('pki: { from: /missing }')
  const { loadBalancers } = await answering({ 'lb1 text': WITH_TLS }, spec)
  assert.equal(await differsFromTemplate(loadBalancers[0]!), false)
})
