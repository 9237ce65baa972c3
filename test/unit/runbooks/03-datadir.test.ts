import { test } from 'node:test'
import install from '../../../runbooks/01-install.ts'
import unit from '../../../runbooks/02-unit.ts'
import datadir from '../../../runbooks/03-datadir.ts'
import { assertResumes } from '../simulation/kill.ts'
import { simulate } from '../simulation/simulation.ts'
import { withConfig } from '../simulation/started.ts'

test('a first run resumes after a kill at any command', async () => {
  const prepare = async () => {
    const w = simulate(withConfig())
    await w.run([install, unit])
    return w
  }
  await assertResumes(3, prepare, w => w.run(datadir))
})
