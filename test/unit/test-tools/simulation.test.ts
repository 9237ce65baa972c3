import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { splitCommands } from '../../../lib/ssh/commands.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { type Call, interpret } from '../../simulation/shell.ts'
import { simulate } from '../../simulation/simulation.ts'

for (const script of [
  'echo a; false; echo b',
  'false && echo a\necho b || echo c\ntrue && false\necho d',
  'false || false && echo a || echo b',
  '! true\n! false && echo a\n! true',
  'if false; then echo a; fi\nif false; ! false; then\necho b\nfalse\necho c\nfi',
  'if ! false; then false || echo a; fi\nfalse ||\necho b',
  `trap 'echo a; echo b' EXIT\nfalse\necho c`,
  `trap 'echo a' EXIT\ntrap 'exit 1' TERM\necho b\ntrap - EXIT TERM`,
  `trap 'false; echo a' EXIT\ntrue`,
  `x=a/$(true)\ny=$(false) || echo "$x 'b'" 'it'\\''s $x' \\\n c 2>/dev/null`,
])
  test(`the simulated shell works like dash: ${JSON.stringify(script)}`, async () => {
    let stdout = ''
    const call = async ({ words: [name, ...words] }: Call) => {
      if (name === 'echo') stdout += `${words.join(' ')}\n`
      return { code: Number(name === 'false') }
    }
    const code = await interpret(splitCommands(script), call, () => {})
    const dash = spawnSync('dash', ['-euc', script], { encoding: 'utf8' })
    assert.deepEqual([code, stdout], [dash.status, dash.stdout])
  })

test('an unknown command or unknown syntax fails the test, also where a script ignores failures', async () => {
  for (const text of [
    'unknown || :',
    'systemctl mask a || :',
    'sync | sync',
    'for a in b; do sync; done',
    'if sync; then sync; else sync; fi',
  ])
    await assert.rejects(
      simulate(cluster()).run(run =>
        run.change('Try', run.members, host => host.change`${{ parts: [text] }}`),
      ),
      /the simulation (has no command|cannot parse)/,
    )
})
