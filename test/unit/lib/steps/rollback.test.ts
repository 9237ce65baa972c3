import assert from 'node:assert/strict'
import { existsSync, lstatSync, mkdirSync, readdirSync, readlinkSync, rmSync, symlinkSync } from 'node:fs'
import { test } from 'node:test'
import { file, MANAGED, sha256 } from '../../../../lib/resources/files.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { killed } from '../../../simulation/kill.ts'
import { call, mine, sandbox, sent } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { started } from '../../../simulation/started.ts'

const put = (path: string, text: string) => call(['put_file', path, ...mine('0640'), sha256(text)], text)
const UNIT = 'etcd.service'

/** The old files are also kept in the sandbox. */
const KEPT = { '/var/lib/etcd-runbooks/kept': 'kept' }
const keep = (...paths: string[]) => call(['keep_old', UNIT, ...paths])
const back = [call(['roll_back', UNIT]), call(['forget_old', UNIT])]

test('a rollback restores the old content, and removes new files', async t => {
  const { run, at, read, write } = sandbox(t, KEPT)
  write('work/old', 'old\n')
  const paths = [at('work/old'), at('work/new')]
  const switched = await run([keep(at('nowhere/alive'), ...paths), ...paths.map(path => put(path, 'bad\n'))])
  assert.equal(switched.code, 0, switched.stderr)
  assert.equal(read('work/new'), 'bad\n')
  assert.equal((await run(back)).code, 0)
  assert.equal(read('work/old'), 'old\n')
  assert.deepEqual(readdirSync(at('work')), ['old'])
  assert.deepEqual([existsSync(at('nowhere')), readdirSync(at('kept'))], [false, []])
})

test('a verified change stays, and the old files are removed', async t => {
  const { run, at, read, write } = sandbox(t, KEPT)
  write('work/a', 'old\n')
  await run([keep(at('work/a')), put(at('work/a'), 'good\n'), call(['forget_old', UNIT])])
  assert.equal((await run(back)).code, 0, 'nothing to put back')
  assert.equal(read('work/a'), 'good\n')
})

test('a verified change is on disk as verified, so a power cut causes no restart or rollback', async t => {
  const { run, at, read, stub } = sandbox(t, KEPT)
  await run([keep(at('work/a'))])
  stub('sync', `[ -e "$1/${UNIT}" ] || echo "$1" >${at('synced')}`)
  await run([call(['forget_old', UNIT])])
  assert.equal(read('synced'), `${at('kept')}\n`)
})

test('the next run can roll back the unverified change of a killed run', async t => {
  const { run, at, read, write } = sandbox(t, KEPT)
  write('work/unit', 'old unit\n')
  write('work/config', 'old config\n')
  const [unit, config] = [at('work/unit'), at('work/config')]
  await run([keep(unit, config), put(unit, 'unproven unit\n'), put(config, 'unproven config\n')])
  await run([keep(unit, config), put(config, 'third\n')])
  await run(back)
  assert.deepEqual([read('work/unit'), read('work/config')], ['old unit\n', 'old config\n'])
})

test('a rollback works after a kill at any point', slowTest(), async t => {
  const { killedAnywhere, run, at, read, write } = sandbox(t, KEPT)
  const calls = [keep(at('work/a')), put(at('work/a'), 'unproven\n')]
  const reset = () => {
    for (const name of ['work', 'kept']) {
      rmSync(at(name), { recursive: true, force: true })
      mkdirSync(at(name))
    }
    write('work/a', 'old\n')
  }
  await killedAnywhere(reset, calls, async place => {
    assert.equal((await run(back)).code, 0)
    assert.equal(read('work/a'), 'old\n', `killed at command ${place}`)
    assert.equal((await run([...calls, ...back])).code, 0)
    assert.equal(read('work/a'), 'old\n', `killed at command ${place}, then again`)
  })
})

test('a link is switched atomically, and can be rolled back', async t => {
  const { killedAnywhere, run, at } = sandbox(t, KEPT)
  const path = at('work/link')
  const reset = () => {
    rmSync(path, { force: true })
    symlinkSync('/nowhere/old', path)
  }
  const seen = new Set<string>()
  await killedAnywhere(reset, [call(['put_link', path, '/nowhere/new'])], () => {
    seen.add(readlinkSync(path))
  })
  assert.deepEqual([...seen].sort(), ['/nowhere/new', '/nowhere/old'])
  reset()
  const switched = await run([keep(path), call(['put_link', path, '/nowhere/new']), ...back])
  assert.equal(switched.code, 0, switched.stderr)
  assert.equal(readlinkSync(path), '/nowhere/old')
})

test('a directory in the place of a link is moved aside whole', async t => {
  const { run, at, read } = sandbox(t)
  mkdirSync(at('work/dir'))
  const { code, stderr } = await run([
    call(['put_file', at('work/dir/inside'), ...mine('0644'), sha256('x')], 'x'),
    call(['keep_before', at('work/dir')]),
    call(['put_link', at('work/dir'), '/opt/etcd']),
  ])
  assert.equal(code, 0, stderr)
  assert.equal(lstatSync(at('work/dir')).isSymbolicLink(), true)
  assert.equal(read('work/dir.before/inside'), 'x')
})

test('files that are added to a change are rolled back too, and are kept only during a change', async t => {
  const { run, at, read, write } = sandbox(t, KEPT)
  write('work/config', 'old config\n')
  write('work/program', 'old program\n')
  const [config, program] = [at('work/config'), at('work/program')]
  const also = call(['keep_also', UNIT, program])
  await run([also, put(program, 'new program\n'), ...back])
  assert.equal(read('work/program'), 'new program\n')
  await run([keep(config), put(config, 'new config\n'), also, put(program, 'bad program\n'), ...back])
  assert.deepEqual([read('work/config'), read('work/program')], ['old config\n', 'new program\n'])
})

/** The script of a rolling restart for the unverified change of a killed run. */
const resumedRestart = async () => {
  const w = await started()
  const restart = ({ members, rolling }: Run) =>
    rolling('Restart', members.slice(0, 1), () => [file('/a', MANAGED, { restartsIfChanged: true })], {
      ...{ verb: 'Restart', unit: UNIT, files: [], isRunning: async () => true, order: async hosts => hosts },
      restart: () => sh`systemctl restart ${UNIT}`,
      untilStarted: () => sh`:`,
    })
  assert.ok(await killed(w, 2, () => w.run(restart)))
  await w.run(restart)
  return sent(w, 'was_restarted')
}

for (const [event, between, state, restarts] of [
  ['nothing', [], 'start', 1],
  ['a crash', [], 'auto-restart', 2],
  ['another change', [keep()], 'start', 2],
  ['a rollback', [back[0]!], 'start', 2],
  ['an edit by hand', [call(['edit'])], 'start', 2],
] as const)
  test(`restarts for one unverified change, with ${event} between two runs: ${restarts}`, async t => {
    const { run, at, read, stub } = sandbox(t, KEPT)
    stub('systemctl', `echo "$1" >>${at('calls')}; echo SubState=${state} NRestarts=0`)
    stub('edit', `sleep 0.05; : >${at('work/a')}`)
    const restart = await resumedRestart()
    await run([keep(at('work/a')), restart, ...between, restart])
    assert.equal(read('calls')!.match(/^restart$/gm)!.length, restarts)
  })
