import assert from 'node:assert/strict'
import { execFileSync, execSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { launcher } from '../../../../runbooks/etcd/launcher/command-name.ts'
import { ROOT } from '../../../lab/paths.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { simulate } from '../../simulation/simulation.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { textOf } from './files.ts'

const page = textOf('docs/team.md')

const [smallest, settings, journal, , imports] = [
  ...textOf('docs/own-runbook.md').matchAll(/^```(?:ts|ini)\n(.*?)^```/gms),
].map(([, block]) => block)

/** A repository as in docs/team.md, with the examples of docs/own-runbook.md. */
const infra = temporaryFolder()
const script = join(infra, 'runbooks/20-journal.ts')
symlinkSync(ROOT, join(infra, 'etcd-runbooks'))
mkdirSync(join(infra, 'runbooks/templates'), { recursive: true })
writeFileSync(join(infra, 'runbooks/templates/journald.conf'), settings!)
writeFileSync(script, journal!.replace(/.*\n/, imports!))

test('an own runbook writes its own template, from outside the submodule', async () => {
  // Only the test runner needs this file, to load the example as a module.
  writeFileSync(join(infra, 'package.json'), '{ "type": "module" }')
  const w = simulate(cluster())
  await w.run((await import(script)).default, ['--size', '2G'])
  for (const { files } of w.machines.values())
    assert.match(files.get('/etc/systemd/journald.conf.d/etcd.conf')?.text ?? '', /^SystemMaxUse=2G$/m)
})

test('the smallest runbook has help', () => {
  writeFileSync(join(infra, 'trim.ts'), smallest!.replace('./etcd/', `${ROOT}runbooks/etcd/`))
  const help = execFileSync(`${ROOT}bin/zx`, ['trim.ts', '--help'], { cwd: infra })
  assert.match(String(help), /^Usage: .*\nTrim\.\n\nOptions:/)
})

test("a printed command finds the operator's own runbook", t => {
  const before = process.cwd()
  t.after(() => process.chdir(before))
  process.chdir(infra)
  const started = { env: { PATH: `${ROOT}bin` }, argv: ['node', `${ROOT}bin/zx`] }
  assert.deepEqual(launcher('20-journal', started), ['zx', 'runbooks/20-journal.ts'])
})

test('git ignores the archives for install.from: push', () => {
  const commands = page.match(/^ *(git init|echo .* >\.gitignore).*/gm)!.join('\n')
  const folder = temporaryFolder()
  execSync(commands, { cwd: folder, stdio: 'ignore' })
  execFileSync('git', ['check-ignore', 'archives/etcd.tar.gz'], { cwd: join(folder, 'infra') })
})
