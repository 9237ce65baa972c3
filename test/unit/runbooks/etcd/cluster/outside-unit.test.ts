import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../lib/steps/script.ts'
import cluster from '../../../../../runbooks/04-cluster.ts'
import restore from '../../../../../runbooks/09-restore.ts'
import { remarkText } from '../../../../simulation/advice.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started, withConfig } from '../../../../simulation/started.ts'
import { DOWN, statusWith } from '../health/status/fixture.ts'

const PROCESS = { 'ns/net': 'net:1\n463 net:1 /opt/etcd/3.6.14/etcd 0::/user.slice/session-4.scope' }
const BLOCKS = {
  ...PROCESS,
  'blocks_member 463 /var/lib/etcd/etcd2.etcd/member/snap/db 2379': '/proc/463/fd/9',
}
const units = { 'etcd.service': { ActiveState: 'inactive' } }

test('status is not healthy while a member runs outside of its unit', async () => {
  const { health, findings } = await statusWith({ etcd2: { units, outputs: BLOCKS } })
  assert.equal(health, 'degraded')
  assert.match(
    remarkText(findings[0]!),
    /outside of etcd.service.*kill 463.*chown -R etcd.*04-cluster.ts --limit etcd2/s,
  )
  assert.doesNotMatch(remarkText(findings[0]!), /Quorum/)
})

test('the advice to stop that process names its cost if quorum needs it', async () => {
  const { findings } = await statusWith({ etcd2: { units, outputs: BLOCKS }, etcd3: { ...DOWN, units } })
  assert.match(remarkText(findings[0]!), /Quorum needs etcd2.*kill 463/s)
})

test('an etcd with other data and another port is not a finding', async () => {
  const { findings } = await statusWith({ etcd2: { ...DOWN, units, outputs: PROCESS } })
  assert.equal(findings[0]!.kind, 'member-down')
})

test('a start and a restore refuse before any change', slowTest(), async () => {
  let outputs: Record<string, string> = {}
  const w = await started(withConfig(), {
    output: (_, script) => Object.entries(outputs).find(([part]) => script.includes(part))?.[1],
  })
  w.crash('etcd2')
  outputs = BLOCKS
  const refusal = { exit: 5, message: /^etcd2: etcd runs outside of etcd.service/ }
  await assert.rejects(w.run(cluster), refusal)
  await assert.rejects(w.run(restore, ['--snapshot', 'latest']), refusal)
  assert.deepEqual(w.log, [])
})

test('blocks_member finds an open database and a listener, but only of this process', async t => {
  const { run, stub, read, write, at } = sandbox(t)
  write('db', '')
  stub('ss', `echo 'LISTEN 0 4096 127.0.0.1:2379 0.0.0.0:* users:(("etcd",pid=99999990,fd=8))'`)
  for (const [script, blocks] of [
    [sh`blocks_member $$ ${at('db')} 2379 7<${at('db')}`, true],
    [sh`blocks_member $$ ${at('db')} 2379`, false],
    [sh`blocks_member 99999990 ${at('missing')} 2379`, true],
    [sh`blocks_member 9999999 ${at('db')} 2379`, false],
  ] as const)
    assert.deepEqual([(await run([script])).code, read('printed') !== ''], [0, blocks])
})
