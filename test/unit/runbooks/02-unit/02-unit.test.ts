import assert from 'node:assert/strict'
import { test } from 'node:test'
import install from '../../../../runbooks/01-install.ts'
import unit from '../../../../runbooks/02-unit.ts'
import all from '../../../../runbooks/all.ts'
import { withoutCopyOfConfig } from '../../../../runbooks/etcd/config/unit.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { assertResumes } from '../../../simulation/kill.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { started, withConfig } from '../../../simulation/started.ts'
import { restarted, secured } from '../../promises/fixture.ts'

test('a first run resumes after a kill at any command', async () => {
  const prepare = async () => {
    const w = simulate(withConfig())
    await w.run([install])
    return w
  }
  await assertResumes(3, prepare, w => w.run(unit))
})

test('a changed unit of a running member leads to 04-cluster', slowTest(), async () => {
  const w = await started()
  const path = '/etc/systemd/system/etcd.service'
  const [first] = w.machines.values()
  w.write('etcd1', path, first!.files.get(path)!.text!.replace('[Service]', '[Service]\nNice=-5'))
  await w.run(unit)
  assert.match(adviceText(w.next()), /not applied.*04-cluster/s)
})

test('a running member gets a new line of the unit without a restart', slowTest(), async () => {
  const w = await secured()
  const unitOf = () => w.on('etcd1').files.get(unitFile)!.text!
  const current = unitOf()
  w.write('etcd1', unitFile, withoutCopyOfConfig(current))
  assert.notEqual(unitOf(), current)
  await w.run(all)
  assert.deepEqual([unitOf(), restarted(w), await w.run(all)], [current, [], 0])
})
