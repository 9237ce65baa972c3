import assert from 'node:assert/strict'
import { test } from 'node:test'
import restore from '../../../../runbooks/09-restore.ts'
import { configFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { lose, withEtcd } from '../../promises/fixture.ts'
import { refusal } from '../etcd/launcher/guards/fixture.ts'
import { restorable } from './restorable.ts'

const WORDS = ['--snapshot', snapshotOf(0).path]

for (const [key, port] of Object.entries({ clientPort: 2379, peerPort: 2380, metricsPort: 2381 }))
  test(`a restore refuses a pending etcd.${key}, also after all data is lost`, async () => {
    for (const lost of [[], ['etcd1', 'etcd2', 'etcd3']]) {
      const w = restorable()
      lose(w, ...lost)
      assert.match(
        await refusal(w, restore, WORDS, withEtcd(w.cluster, { [key]: 2479 })),
        new RegExp(`set etcd.${key}: ${port}`),
      )
    }
  })

test('a restore gives a member the peer port that the other members already have', async () => {
  const w = restorable()
  const settings = () => [...w.machines.values()][1]!.files.get(configFile)!.text!
  w.write('etcd2', configFile, settings().replaceAll(':2380', ':2480'))
  await w.restore(WORDS)
  assert.match(settings(), /^listen-peer-urls: .*:2380/m)
})
