import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import cluster from '../../../../runbooks/04-cluster.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { adviceText } from '../../simulation/advice.ts'
import { started, withConfig } from '../../simulation/started.ts'
import { withEtcd } from '../promises/fixture.ts'

const demo = withConfig()
const members = demo.members.map((member, at) => ({ ...member, name: ['etcd2', 'etcd1', 'etcd3'][at]! }))

const EDITS: [string, ClusterSpec, RegExp][] = [
  ['a new dataBase', withEtcd(demo, { dataBase: '/srv' }), /back to \/var\/lib\/etcd\..*bigger-disk.md/s],
  ['a new walBase', withEtcd(demo, { walBase: '/srv' }), /remove etcd.walBase.*bigger-disk.md/s],
  [
    'two swapped addresses',
    { ...demo, members },
    /^correct the address .* of etcd2 .* has the member etcd1$/,
  ],
]
for (const [edit, inventory, advice] of EDITS)
  test(`the refusal of ${edit} names the edit`, async () => {
    const w = await started(demo, {
      output: (m, script, host) =>
        m.runs && script.startsWith('find_etcd_data') ? `other /var/lib/etcd/${host.name}.etcd` : undefined,
    })
    const { exit, details }: Problem = await w.run(cluster, [], inventory).catch(error => error)
    assert.match(adviceText(details.next), advice)
    assert.deepEqual([exit, w.log], [5, []])
  })
