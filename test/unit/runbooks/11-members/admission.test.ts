import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { skipWaits } from '../../promises/fixture.ts'
import { restorable } from '../09-restore/restorable.ts'

const REPLACE = ['--replace', 'etcd2']

/** Changes the answers of one host to the queries with this text. */
const OBSTACLES: [message: RegExp, host: string, part: string, answer: (honest: string) => unknown][] = [
  [/etcd1 is not connected to etcd5/, 'etcd1', 'member_status', text => text.replace('link 6574636435', '')],
  [/cannot connect to the peer port of etcd1/, 'etcd2', 'probe_ports', () => '10.0.0.11/2380 filtered'],
  [/peer certificate of etcd1 is missing/, 'etcd1', `text ${pair('peer').certificate}`, () => undefined],
  [/2380/, 'etcd2', 'ss -Hltnp', () => 'LISTEN 0 128 0.0.0.0:2380 0.0.0.0:* users:(("nginx",pid=5,fd=3))'],
]

for (const [message, name, part, answer] of OBSTACLES)
  for (const when of ['before the run', 'after the stop'])
    test(`--replace removes no member if this appears ${when}: ${message}`, async t => {
      const w = restorable(5)
      const isThere = () => when === 'before the run' || !w.machines.get('etcd2')!.runs
      w.forge((host, query, honest) =>
        host.name === name && query.includes(part) && isThere() ? answer(String(honest)) : honest,
      )
      skipWaits(t)
      await assert.rejects(w.join(w.cluster, REPLACE), { exit: 5, message })
      assert.doesNotMatch(w.log.join(), when === 'before the run' ? /./ : /member remove/)
    })

test('--replace corrects the peer URL of another member before it stops a member', async () => {
  const w = restorable()
  w.forge((_, query, honest) =>
    query.includes('member_status') && !w.log.join().includes('member update')
      ? (honest as string)?.replace('https://10.0.0.13:2380', 'http://10.0.0.13:2380')
      : honest,
  )
  await w.join(w.cluster, REPLACE)
  assert.match(w.log[0]!, /^etcd3: etcdctl member update/)
})
