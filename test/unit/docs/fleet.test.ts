import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parse } from 'yaml'
import { ROOT } from '../../lab/paths.ts'

const example = (name: string) => readFileSync(`${ROOT}examples/${name}`, 'utf8')
const folderOf = (t: TestContext) => {
  const folder = mkdtempSync(join(tmpdir(), 'fleet-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}
const run = (command: string, ...words: string[]) => {
  const { status, stdout, stderr, error } = spawnSync(command, words, { encoding: 'utf8' })
  return { code: status, output: `${stdout}${stderr}`, isInstalled: !error }
}

test('systemd accepts the example units', t => {
  const folder = folderOf(t)
  const [service = '', timer = ''] = ['etcd-drift.service', 'etcd-drift.timer'].map(example)
  // systemd-analyze also checks that the program exists.
  const here = service.replaceAll('/opt/etcd-runbooks', ROOT.replace(/\/$/, ''))
  writeFileSync(`${folder}/etcd-drift.service`, here)
  writeFileSync(`${folder}/etcd-drift.timer`, timer)
  const { isInstalled, code, output } = run('systemd-analyze', 'verify', `${folder}/etcd-drift.timer`)
  if (!isInstalled) return t.skip('systemd is not installed')
  assert.deepEqual([code, output.split('\n').filter(line => line.includes('etcd-drift'))], [0, []])
})

test('sh and shellcheck accept upgrade-rings.sh', t => {
  const folder = folderOf(t)
  writeFileSync(`${folder}/rings`, example('upgrade-rings.sh'))
  assert.deepEqual(run('sh', '-n', `${folder}/rings`), { code: 0, output: '', isInstalled: true })
  const { isInstalled, output } = run('shellcheck', `${folder}/rings`)
  if (isInstalled) assert.equal(output, '')
})

test('The example pipelines and the CronJob are valid YAML, and every mount has a volume', () => {
  const [gitlab, github, job] = ['gitlab-ci.yml', 'github-actions.yml', 'kubernetes-cronjob.yaml'].map(name =>
    parse(example(name)),
  )
  assert.ok(gitlab.drift.script.every((line: unknown) => typeof line === 'string'))
  assert.ok(github.jobs.drift.steps.every((step: object) => 'uses' in step || 'run' in step))
  const { template, completions } = job.spec.jobTemplate.spec
  const [container] = template.spec.containers
  assert.deepEqual(
    container.volumeMounts.map(({ name }: { name: string }) => name),
    template.spec.volumes.map(({ name }: { name: string }) => name),
  )
  assert.match(container.args[0], new RegExp(`/${completions}"$`))
})

test('The image has all that its runbooks need', t => {
  const image = folderOf(t)
  const ignored = readFileSync(`${ROOT}.dockerignore`, 'utf8')
  for (const [, words = ''] of readFileSync(`${ROOT}Dockerfile`, 'utf8').matchAll(/^COPY (.+)$/gm)) {
    const sources = words.split(' ').slice(0, -1)
    for (const source of sources) {
      assert.ok(ignored.includes(`\n!${source}\n`), `${source} is not in .dockerignore`)
      cpSync(`${ROOT}${source}`, join(image, source), { recursive: true })
    }
  }
  for (const file of ['hosts.example.yaml', 'docs/restore.md']) assert.ok(existsSync(join(image, file)), file)
  symlinkSync(`${ROOT}node_modules`, `${image}/node_modules`)
  assert.match(run(`${image}/bin/zx`, '--help').output, /^zx .*runbooks\/all\.ts/m)
  const help = run(`${image}/bin/zx`, `${image}/runbooks/all.ts`, '--help')
  assert.equal(help.code, 0, help.output)
})
