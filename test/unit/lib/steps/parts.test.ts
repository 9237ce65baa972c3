import assert from 'node:assert/strict'
import { test } from 'node:test'
import { interrupted } from '../../../../lib/errors/problem.ts'
import { file, HEADER } from '../../../../lib/resources/files.ts'
import { inParts } from '../../../../lib/steps/parts.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { loaded, withLines } from '../../../simulation/inventory.ts'
import { type Hosts, simulate } from '../../../simulation/simulation.ts'

const demo = loaded(withLines())[0]!
const paths = Array.from({ length: 60 }, (_, n) => `/file-${n}`)
const progressOf = ({ events }: Hosts) => events.flatMap(one => (one.event === 'output' ? one.line : []))
const ctrlCIf = (isPressed: () => boolean) => () => {
  if (isPressed()) throw interrupted('Stopped')
}

test('many changes go in several scripts, stop after Ctrl-C, and resume', async () => {
  const w = simulate(demo)
  const write = ({ members, ensure }: Run) =>
    ensure('Write', members.slice(0, 1), () => paths.map(path => file(path, HEADER)))
  const afterFirstScript = ctrlCIf(() => w.scripts.length > 0)
  await assert.rejects(w.run(write, [], demo, afterFirstScript), { exit: 130 })
  assert.equal(w.events.findLast(one => one.event === 'step-end')!.changes.length, 25)

  w.events.length = 0
  assert.equal(await w.run(write), 35)
  assert.deepEqual([w.scripts.length, progressOf(w)], [3, ['made 25 of 35 changes']])
})

test('one change with many commands gets more time', async () => {
  const w = simulate(demo)
  const timeouts: number[] = []
  w.onRequest((_, { timeout }) => timeouts.push(timeout))
  const script = sh`${[...paths, ...paths].map(path => sh`remove_file ${path}`)}`
  const resource = async () => (timeouts.length ? undefined : { resource: 'files', how: 'remove', script })
  await w.run(({ members, ensure }) => ensure('Remove', members.slice(0, 1), () => [resource]))
  assert.deepEqual(timeouts, [120])
})

test('a long read shows its progress, and stops after Ctrl-C', async () => {
  const w = simulate(demo)
  const sizes: number[] = []
  const read = ({ cluster }: Run) =>
    inParts(cluster, ['read', 'files'], paths, async ({ length }) => sizes.push(length))
  await w.run(read)
  assert.deepEqual(sizes.splice(0), [25, 25, 10])
  assert.deepEqual(progressOf(w), ['read 25 of 60 files', 'read 50 of 60 files'])

  const afterFirstPart = ctrlCIf(() => sizes.length > 0)
  await assert.rejects(w.run(read, [], demo, afterFirstPart), { exit: 130 })
  assert.deepEqual(sizes, [25])
})
