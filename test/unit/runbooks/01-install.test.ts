import { test } from 'node:test'
import install from '../../../runbooks/01-install.ts'
import { assertResumes } from '../simulation/kill.ts'
import { simulate } from '../simulation/simulation.ts'
import { withConfig } from '../simulation/started.ts'

test('an installation resumes after a kill at any command', async () => {
  await assertResumes(
    3,
    () => simulate(withConfig()),
    w => w.run(install),
  )
})
