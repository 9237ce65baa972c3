import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, statSync } from 'node:fs'
import { test } from 'node:test'
import all from '../../../../runbooks/all.ts'
import { renderUnit } from '../../../../runbooks/etcd/config/unit.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { restarted } from '../promises/fixture.ts'
import { freshCluster } from './fixture.ts'

// The CIS benchmark and Debian's package give the parent of the data mode 700.

for (const from of ['release', 'mirror', 'push', 'package'] as const)
  test(`with install.from: ${from}, the unit lets etcd enter the parents of its data and its log`, () => {
    const [dataBase, walBase] = [temporaryFolder(), temporaryFolder()]
    for (const parent of [dataBase, walBase]) chmodSync(parent, 0o700)
    const spec = { ...cluster({ dataBase, walBase }), install: { ...cluster().install, from } }
    const [, beforeStart = ':'] = /^ExecStartPre=\+(.*)/m.exec(renderUnit(spec, spec.members[0]!)) ?? []
    assert.equal(spawnSync('sh', ['-c', beforeStart]).status, 1, 'the member has no data')
    for (const parent of [dataBase, walBase]) assert.equal(statSync(parent).mode & 0o777, 0o710)
  })

test('the update of a unit that lacks the chmod restarts no member', async () => {
  const w = await freshCluster()
  const unitOf = (name: string) => w.on(name).files.get(unitFile)!.text!
  for (const { name } of w.demo.members)
    w.write(name, unitFile, unitOf(name).replace(/chmod [^;]*; /, ''), '0644')
  await w.run(all)
  assert.deepEqual(restarted(w), [])
  assert.match(unitOf('etcd2'), /chmod g\+x \/var\/lib\/etcd \/srv\/wal;/)
})
