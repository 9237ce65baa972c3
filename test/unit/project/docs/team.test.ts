import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { launcher } from '../../../../runbooks/etcd/launcher/command-name.ts'
import { ROOT } from '../../../lab/paths.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { started } from '../../../simulation/started.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { restarted } from '../../promises/fixture.ts'
import { textOf } from './files.ts'

const [restart, smallest, settings, journal] = [
  ...textOf('docs/own-runbook.md').matchAll(/^```(?:ts|ini)\n(.*?)^```/gms),
].map(([, block]) => block)

/** A repository with the examples of docs/own-runbook.md. package.test.ts has one with a real package. */
const infra = temporaryFolder()
const script = join(infra, 'runbooks/20-journal.ts')
mkdirSync(join(infra, 'node_modules'))
symlinkSync(ROOT, join(infra, 'node_modules/etcd-runbooks'))
mkdirSync(join(infra, 'runbooks/templates'), { recursive: true })
writeFileSync(join(infra, 'runbooks/templates/journald.conf'), settings!)
writeFileSync(script, journal!)

test('an own runbook writes its own template', async () => {
  // Only the test runner needs this file, to load the example as a module.
  writeFileSync(join(infra, 'package.json'), '{ "type": "module" }')
  const w = simulate(cluster())
  await w.run((await import(script)).default, ['--size', '2G'])
  for (const { files } of w.machines.values())
    assert.match(files.get('/etc/systemd/journald.conf.d/etcd.conf')?.text ?? '', /^SystemMaxUse=2G$/m)
})

test('the smallest runbook has help', slowTest(), () => {
  writeFileSync(join(infra, 'trim.ts'), smallest!)
  const help = execFileSync(`${ROOT}bin/zx`, ['trim.ts', '--help'], { cwd: infra })
  assert.match(String(help), /^Usage: .*\nTrim\.\n\nOptions:/)
})

test('the restart on the first screen of the guide works', async () => {
  assert.match(textOf('docs/own-runbook.md').split('\n', 20).join(), /restartEtcd/)
  writeFileSync(join(infra, 'restart.mts'), restart!)
  const w = await started()
  await w.run((await import(join(infra, 'restart.mts'))).default)
  assert.equal(restarted(w).length, 3)
})

test("a printed command finds the operator's own runbook", t => {
  const before = process.cwd()
  t.after(() => process.chdir(before))
  process.chdir(infra)
  const call = { env: { PATH: `${ROOT}bin` }, argv: ['node', `${ROOT}bin/zx`] }
  assert.deepEqual(launcher('20-journal', call), ['zx', 'runbooks/20-journal.ts'])
})
