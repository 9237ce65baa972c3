import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Advice, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import install from '../../../runbooks/01-install.ts'
import { unitFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { GUARDS } from '../../../runbooks/etcd/launcher/guards.ts'
import { circles } from '../../simulation/circles.ts'
import { type More, simulate } from '../../simulation/simulation.ts'
import { withConfig } from '../../simulation/started.ts'

/** Empty hosts on which these runbooks are refused with this advice, as long as `holds`. */
const refusing = (
  t: TestContext,
  advice: Record<string, Advice>,
  holds = async (_: Run): Promise<unknown> => true,
  more: More = {},
) => {
  // Node restores mocks in their order. So a second mock would leave the first one to the next files.
  t.mock.restoreAll()
  t.mock.method(GUARDS['planted-file'], 'check', async (run: Run) => {
    const next = advice[run.name]
    return next && (await holds(run)) ? refused(`no ${run.name}`, { next }) : undefined
  })
  return simulate(withConfig(), more)
}
const REFUSAL = { exit: 5, message: 'no 01-install' }

for (const [title, advice, commands] of [
  ['a runbook that advises itself', { '01-install': runbookCommand('01-install') }, '01 01'],
  [
    'two runbooks that advise each other',
    {
      '01-install': runbookCommand('02-unit'),
      '02-unit': ['install it first:', runbookCommand('01-install')],
    },
    '01 02 01',
  ],
  [
    'a runbook that succeeds, but does not remove the cause',
    { '01-install': runbookCommand('02-unit') },
    '01 02 01',
  ],
] as const)
  test(`the simulation fails for ${title}`, async t => {
    const error = await refusing(t, advice)
      .run(install)
      .catch(error => error)
    assert.deepEqual(circles.splice(-1), [error.message])
    assert.equal(error.message.match(/(?<=^\$ )\d+/gm).join(' '), commands)
  })

test('advice that works is followed on a copy, and the test gets its refusal', async t => {
  const seen: boolean[] = []
  const lacksUnit = async ({ members }: Run) => {
    seen.push(!(await members[0]!.text(unitFile)))
    return seen.at(-1)
  }
  const w = refusing(t, { '01-install': runbookCommand('02-unit') }, lacksUnit)
  const before = w.state()
  await assert.rejects(w.run(install), REFUSAL)
  assert.deepEqual([seen, w.state(), w.log, w.asked], [[true, false], before, [], []])
})

test('advice with a condition or a manual step is not followed', async t => {
  for (const sentence of ['if it is gone:', 'free some space, then run:', 'Mount it. Then:'])
    await assert.rejects(
      refusing(t, { '01-install': [sentence, runbookCommand('01-install')] }).run(install),
      REFUSAL,
    )
})

test("the test's own answers and commands prove no circle, and its commands do not run", async t => {
  const advice = { '01-install': runbookCommand('02-unit') }
  const isBroken = ({ members }: Run) => members[0]!.output('is_broken')
  const output = (_: unknown, script: string) => (script === 'is_broken' ? 'yes' : undefined)
  await assert.rejects(refusing(t, advice, isBroken, { output }).run(install), REFUSAL)

  const useradd = t.mock.fn()
  await assert.rejects(refusing(t, advice, undefined, { functions: { useradd } }).run(install), REFUSAL)
  assert.equal(useradd.mock.callCount(), 0)
})
