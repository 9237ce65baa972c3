import { rmSync } from 'node:fs'
import type { Case, Lane } from '../case.ts'
import { withLab } from '../lab.ts'
import { keyOf } from '../results.ts'
import { benchmarkCases } from './cis-benchmark.ts'
import { expectExit, expectNothing, type Fixture, fixtureFor, randomSecret } from './fixture.ts'
import { hostKeyCases } from './host-keys.ts'
import { exposureCases } from './sandbox.ts'
import { watchProcesses } from './secret-scan.ts'
import { secretCases } from './secrets.ts'
import { tlsCases } from './tls.ts'

/** Every run that handles secrets, and some that fail with them. */
const runs = async (fixture: Fixture): Promise<void> => {
  const { run } = fixture
  expectExit(await run('all', ['--dry-run', '--verbose']), 10)
  expectExit(await run('all', ['--yes']), 0)
  expectNothing(await run('06-tls', ['--yes']))
  expectExit(await run('08-backup', ['--now']), 0)
  expectExit(await run('13-client-access', ['--verbose']), 0)
  const other = randomSecret('wrong')
  expectExit(await run('00-preflight', [], { sudoPassword: `${fixture.sudoPassword}${other}` }), 3)
  expectExit(await run('09-restore', ['--snapshot', 'latest', '--confirm-cluster', fixture.lab.name]), 0)
  expectExit(await run('05-pki', ['--yes'], { passphrase: `${fixture.passphrase}${other}` }), 2)
}

const casesOf = (fixture: Fixture, watched: Parameters<typeof secretCases>[1], since: number): Case[] => [
  ...secretCases(fixture, watched, since),
  ...tlsCases(fixture.lab),
  ...benchmarkCases(fixture),
  ...hostKeyCases(fixture),
  ...exposureCases(fixture),
]

/** Tests secrets and access on a lab with a sudo password and encrypted CA keys. */
export const security: Lane = {
  name: 'security',
  quick: false,
  run: async suite => {
    // A case uses the fixture only when it runs.
    const listed = casesOf({} as Fixture, () => Promise.reject(), 0)
    if (!suite.mine(listed.map(keyOf))) return suite.run(listed)
    const sudoPassword = randomSecret('sudo')
    await withLab('rel-security', ['--user', 'alice', '--sudo-password', sudoPassword], async lab => {
      const fixture = await fixtureFor(lab, sudoPassword)
      const since = Date.now()
      const watch = watchProcesses()
      try {
        await runs(fixture)
        await suite.run(casesOf(fixture, watch.stop, since))
      } finally {
        await watch.stop([])
        rmSync(fixture.folder, { recursive: true })
      }
    })
  },
}
