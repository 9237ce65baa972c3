import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { file, link } from '../../../../lib/resources/files.ts'
import { ensureLocalFiles } from '../../../../runbooks/tasks/15-monitoring/local-files.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { put } from '../../simulation/machine.ts'
import { simulate } from '../../simulation/simulation.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

test('an unmanaged secret file or link is not replaced', async () => {
  const w = simulate(cluster())
  w.write('etcd1', '/key', 'mine', '0600')
  for (const machine of w.machines.values()) put(machine, '/link', [], { type: 'link', target: '/mine' })
  for (const resource of [file('/key', 'new', { secret: true }), link('/link', '/opt/new', /^\/opt\//)]) {
    const replaced = w.run(
      async ({ ensure, members }) => void (await ensure('Write', members, () => [resource])),
    )
    await assert.rejects(replaced, { exit: 5 })
  }
  assert.deepEqual(w.log, [])
})

test('an unmanaged local file is not replaced', async () => {
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'alerts.yaml'), 'mine')
  const replaced = simulate(cluster()).run(run =>
    ensureLocalFiles(run, 'Write', folder, { 'alerts.yaml': 'new' }),
  )
  await assert.rejects(replaced, { exit: 5 })
  assert.equal(readFileSync(join(folder, 'alerts.yaml'), 'utf8'), 'mine')
})
