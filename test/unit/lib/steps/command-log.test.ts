import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failed, type Problem, unreachable } from '../../../../lib/errors/problem.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { upload } from '../../../../lib/steps/script.ts'
import { recheck, waitFor } from '../../../../lib/steps/wait.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { simulate } from '../../../simulation/simulation.ts'

const COMMANDS = [
  { command: 'write /a (0600 root:root)', isSummary: true },
  { command: 'systemctl stop a.service || :' },
  { command: 'load <UPLOADED_FILE' },
  { command: 'systemctl start a.service' },
]
const ABOUT = { host: 'etcd1', step: 'Deploy' }

const deploy = (host: Host, read = () => 'secret') => host.change`
  put_file /a 0600 root root sum ${upload(read)}
  systemctl stop a.service || :
  load <"$SESSION"/${upload(read)}
  systemctl start a.service`

/** Runs one step on etcd1. `load` is the simulated command. */
const step = async (
  work: (host: Host) => Promise<unknown>,
  load: () => unknown = () => {},
  words: string[] = [],
) => {
  const w = simulate(cluster(), { functions: { load } })
  const error: Problem | undefined = await w
    .run(run => run.change('Deploy', run.members.slice(0, 1), work), words)
    .then(
      () => undefined,
      error => error,
    )
  const commands = w.events.filter(event => event.event === 'command')
  const notes = w.events.flatMap(event => (event.event === 'note' ? event.message : []))
  return { ...w, error, commands, notes, exits: commands.map(({ exit }) => exit) }
}

test('a script is recorded before it is sent, and then each command with its exit code and time', async t => {
  t.mock.timers.enable({ apis: ['Date'] })
  const { events } = await step(deploy, () => t.mock.timers.tick(40))
  assert.deepEqual(
    events.filter(({ event }) => event === 'script' || event === 'command'),
    [
      { event: 'script', ...ABOUT, commands: COMMANDS },
      ...COMMANDS.map((one, at) => ({ event: 'command', ...ABOUT, ...one, exit: 0, ms: at === 2 ? 40 : 0 })),
    ],
  )
  assert.doesNotMatch(JSON.stringify(events), /secret/)
})

test('a failed command is the last event, and the error names it', async () => {
  const { exits, error } = await step(deploy, () => 'refused')
  assert.deepEqual(exits, [0, 0, 1])
  assert.deepEqual([error?.details.command, error?.details.output], ['load <UPLOADED_FILE', 'refused'])
})

test('the error marks the description of a shell function, so that it can be wrapped', async () => {
  const w = simulate(cluster(), { functions: { put_file: () => 'no space' } })
  const error = await w.run(run => run.change('Deploy', run.members, deploy)).catch(error => error)
  assert.deepEqual([error.details.command, error.details.isSummary], [COMMANDS[0]!.command, true])
})

test('after a lost connection, the running command has no exit code', async () => {
  const { exits, error } = await step(deploy, () => Promise.reject(unreachable('gone')))
  assert.deepEqual([exits, error?.exit], [[0, 0, null], 3])
})

test('a script whose upload cannot be read is not recorded', async () => {
  const { events, error } = await step(host => deploy(host, () => assert.fail('missing')))
  assert.equal(error?.message, 'missing')
  assert.ok(!events.some(({ event }) => event === 'script' || event === 'command'))
})

const plan = (work: (host: Host) => Promise<unknown>) => step(work, undefined, ['--dry-run'])

test('a plan lists the same commands, but sends none and reads no upload', async () => {
  const { commands, scripts, notes } = await plan(host => deploy(host, () => assert.fail('read')))
  assert.deepEqual(
    commands,
    COMMANDS.map(one => ({ event: 'command', ...ABOUT, ...one })),
  )
  assert.deepEqual([scripts, notes], [[], []])
})

test('a plan neither waits nor checks again', async () => {
  const { commands } = await plan(async host => {
    await waitFor(host.cluster, () => assert.fail('waited'))
    await recheck(host.cluster, () => assert.fail('checked'))
    await deploy(host)
  })
  assert.equal(commands.length, COMMANDS.length)
})

test('a plan that cannot continue prints why, and an unreachable host still stops it', async () => {
  const stopped = await plan(() => Promise.reject(failed('Cannot read /a on etcd1')))
  assert.equal(stopped.error, undefined)
  assert.match(stopped.notes.join(), /^its remaining commands depend on .*: Cannot read \/a on etcd1$/)
  assert.equal((await plan(() => Promise.reject(unreachable('gone')))).error?.exit, 3)
})
