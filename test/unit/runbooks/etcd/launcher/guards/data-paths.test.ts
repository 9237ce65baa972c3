import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { configFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { started, withConfig } from '../../../../../simulation/started.ts'
import { restarted, withEtcd } from '../../../../promises/fixture.ts'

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

const MOVED = [
  ['wal-dir', '/srv/wal', '/var/lib/etcd/etcd2.etcd/member/wal', 'remove wal-dir'],
  ['wal-dir', '/srv/etcd2.wal/wal', '/var/lib/etcd/etcd2.etcd/member/wal', 'remove wal-dir'],
  ['data-dir', '/srv/etcd2.etcd', '/var/lib/etcd/etcd2.etcd', 'set data-dir to /var/lib/etcd/etcd2.etcd'],
] as const
for (const [key, path, home, edit] of MOVED)
  for (const isCopy of [false, true])
    test(`after ${key} was set to ${path} by hand, with a ${isCopy ? 'copy' : 'move'}, no advice names a key of the inventory`, async () => {
      const w = await started(demo, {
        output: (m, script) =>
          script.startsWith('find_etcd_data') && m.files.has(path) ? `other ${path}` : undefined,
      })
      const { files } = w.machines.get(demo.members[1]!.machine)!
      for (const [name, file] of [...files].filter(([name]) => name.startsWith(home))) {
        files.set(name.replace(home, path), file)
        if (!isCopy) files.delete(name)
      }
      w.write(
        'etcd2',
        configFile,
        `${files.get(configFile)!.text!.replace(`${key}: ${home}\n`, '')}${key}: ${path}\n`,
      )
      const { exit, details }: Problem = await w.run(cluster, ['--restart']).catch(error => error)
      const text = adviceText([details.because, details.next])
      assert.doesNotMatch(text, /etcd\.(wal|data)Base/)
      if (!isCopy)
        assert.match(text, new RegExp(`mv -T ${path}(/member)? ${home}.*${edit}.*--limit etcd2`, 's'))
      assert.deepEqual([exit, restarted(w)], [5, []])
    })

test('a token that was edited on one member does not lead to etcd.token', async () => {
  const w = await started(demo)
  const { text } = w.machines.get(demo.members[1]!.machine)!.files.get(configFile)!
  w.write('etcd2', configFile, text!.replace('token: demo', 'token: other'))
  const { details }: Problem = await w.run(cluster).catch(error => error)
  assert.match(adviceText(details.next), /^correct the address of etcd2 .* set it back to demo$/)
})
