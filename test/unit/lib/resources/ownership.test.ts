import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { adviceLines, type Problem } from '../../../../lib/errors/problem.ts'
import { file, HEADER, isAsPackaged, link } from '../../../../lib/resources/files.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { ensureLocalFiles } from '../../../../runbooks/etcd/network/monitoring-files.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { put } from '../../../simulation/machine.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

test('an unmanaged secret file or link is not replaced', async () => {
  const w = simulate(cluster())
  w.write('etcd1', '/key', 'mine', '0600')
  for (const machine of w.machines.values()) put(machine, '/link', [], { type: 'link', target: '/mine' })
  for (const resource of [file('/key', HEADER, { hideDiff: true }), link('/link', '/opt/new', /^\/opt\//)]) {
    const replaced = w.run(
      async ({ ensure, members }) => void (await ensure('Write', members, () => [resource])),
    )
    await assert.rejects(replaced, { exit: 5 })
  }
  assert.deepEqual(w.log, [])
})

test('an unmanaged local file is not replaced', async () => {
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'alerts.yaml'), 'mine')
  const replaced = simulate(cluster()).run(run =>
    ensureLocalFiles(run, 'Write', folder, { 'alerts.yaml': HEADER }),
  )
  await assert.rejects(replaced, { exit: 5 })
  assert.equal(readFileSync(join(folder, 'alerts.yaml'), 'utf8'), 'mine')
})

const lacksHeader = (problem: Problem) => {
  assert.deepEqual([problem.exit, adviceLines(problem.details.next).at(-1)], [5, { paste: HEADER }])
  return true
}

test('a text without the header is not written, because the next run could not replace it', async () => {
  const w = simulate(cluster())
  w.write('etcd1', '/theirs', 'mine')
  for (const [resource, words] of [
    [file('/new', 'a = 1'), []],
    [file('/new', 'a = 1'), ['--dry-run']],
    [file('/new', new Secret('a = 1')), []],
    [file('/theirs', 'a = 1'), ['--adopt']],
  ] as const) {
    const written = w.run(
      async ({ changeLocally, ensure, members }) => {
        await changeLocally('Make an earlier change', () => {})
        await ensure('Write', members, () => [resource])
      },
      [...words],
    )
    await assert.rejects(written, lacksHeader)
  }
  assert.deepEqual(w.log, [])
})

test('local files without any header are not written', async () => {
  const folder = temporaryFolder()
  const written = simulate(cluster()).run(run => ensureLocalFiles(run, 'Write', folder, { 'a.yml': 'new' }))
  await assert.rejects(written, lacksHeader)
  assert.deepEqual(readdirSync(folder), [])
})

test('with rpm, a file is as packaged only if the installed package has it unchanged', async t => {
  const { run, stub } = sandbox(t)
  const test = async (script: string) =>
    (await run([sh`command() { [ "$2" = rpm ]; }`, { parts: [script] }])).code === 0
  for (const [rpm, expected] of [
    ['[ $1 = -V ] || echo /etc/a.cfg', true],
    ['[ $1 = -q ] || { echo "S.5....T.  c /etc/other.cfg"; exit 1; }; echo /etc/a.cfg', true],
    ['[ $1 = -q ] || { echo "S.5....T.  c /etc/a.cfg"; exit 1; }; echo /etc/a.cfg', false],
    ['[ $1 = -V ] || echo /usr/sbin/a', false],
    ['echo package a is not installed; exit 1', false],
  ] as const) {
    stub('rpm', rpm)
    assert.equal(await isAsPackaged({ test } as Host, '/etc/a.cfg', 'a'), expected, rpm)
  }
})
