import assert from 'node:assert/strict'
import { test } from 'node:test'
import install from '../../../../runbooks/01-install.ts'
import { assertResumes } from '../../../simulation/kill.ts'
import { type Hosts, simulate } from '../../../simulation/simulation.ts'
import { withConfig } from '../../../simulation/started.ts'

test('an installation resumes after a kill at any command', async () => {
  await assertResumes(
    3,
    () => simulate(withConfig()),
    w => w.run(install),
  )
})

test('a second run needs at most four round trips for each member', async () => {
  const w = simulate(withConfig())
  await w.run(install)
  const { probes } = w.counts
  assert.equal(await w.run(install), 0)
  assert.ok(w.counts.probes - probes <= 4 * 3)
})

const POSTRM = '/var/lib/dpkg/info/etcd-server.postrm'
const HOLD = 'apt-mark hold -qq etcd-server'
const KEEP = `keep_data_on_purge ${POSTRM}`

for (const [state, purge, expected] of [
  ['ii ', '\trm -rf /var/lib/etcd || true', [KEEP, HOLD]],
  ['iU ', '\t: rm -rf /var/lib/etcd || true', [HOLD]],
  ['hi ', '\trm -rf /var/lib/etcd || true', [KEEP]],
  ['rc ', '\trm -rf /var/lib/etcd || true', [KEEP]],
  ['hi ', '\t: rm -rf /var/lib/etcd || true', []],
] as const)
  test(`a leftover etcd-server in the state ${state}gets: ${expected.join(', ') || 'nothing'}`, async () => {
    let isHeld = false
    const w: Hosts = simulate(withConfig(), {
      output: (_, script) => (script.includes("Abbrev}' etcd-server") ? (isHeld ? 'hi ' : state) : undefined),
      functions: {
        'apt-mark': () => {
          isHeld = true
        },
        keep_data_on_purge: () => w.write('etcd2', POSTRM, ''),
      },
    })
    w.write('etcd2', POSTRM, purge)
    await w.run(install)
    const sent = w.scripts.join('\n')
    assert.deepEqual(
      [KEEP, HOLD].filter(command => sent.includes(command)),
      expected,
    )
  })
