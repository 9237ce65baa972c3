import assert from 'node:assert/strict'
import { test } from 'node:test'
import install from '../../../../runbooks/01-install.ts'
import unit from '../../../../runbooks/02-unit.ts'
import datadir from '../../../../runbooks/03-datadir.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { assertResumes } from '../../../simulation/kill.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { started, withConfig } from '../../../simulation/started.ts'

test('a first run resumes after a kill at any command', async () => {
  const prepare = async () => {
    const w = simulate(withConfig())
    await w.run([install, unit])
    return w
  }
  await assertResumes(3, prepare, w => w.run(datadir))
})

test('after a loss of data, the next command is the repair', async () => {
  const w = await started()
  for (const name of ['etcd2', 'etcd3']) w.wipe(name)
  await w.run([install, unit])
  await w.run(datadir)
  assert.match(adviceText(w.next()), /09-restore.ts --from-survivor/)
})

test("every member hides the tmpfiles rule of etcd's package, and the operator's own file stays", async () => {
  const path = '/etc/tmpfiles.d/etcd-server.conf'
  const w = simulate(withConfig())
  w.write('etcd1', path, '# mine\n')
  await w.run([install, unit, datadir])
  const [own, managed] = [...w.machines.values()].map(({ files }) => files.get(path)?.text)
  assert.equal(own, '# mine\n')
  assert.match(managed ?? '', /^(#.*\n)+$/)
})
