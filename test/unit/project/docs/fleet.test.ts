import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parse } from 'yaml'
import { parseOptions } from '../../../../lib/cli/options.ts'
import jobs from '../../../../runbooks/20-jobs.ts'
import { ROOT } from '../../../lab/paths.ts'
import { slowTest } from '../../../simulation/slow.ts'

const example = (name: string) => readFileSync(`${ROOT}examples/${name}`, 'utf8')
const folderOf = (t: TestContext) => {
  const folder = mkdtempSync(join(tmpdir(), 'fleet-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}
const run = (command: string, ...words: string[]) => {
  const { status, stdout, stderr } = spawnSync(command, words, { encoding: 'utf8' })
  return { code: status, output: `${stdout}${stderr}` }
}

test('The example schedules start after a hanging backup.copy has timed out', () => {
  // An hourly backup starts within 5 minutes, and its copy times out after 30. status ignores a running backup.
  for (const name of ['etcd-drift.nomad.hcl', 'github-actions.yml', 'kubernetes-cronjob.yaml'])
    assert.ok(Number(/(\d+) \d+ \* \* \*/.exec(example(name))?.[1]) > 35, name)
})

test('The example pipelines and the CronJob are valid YAML, and every mount has a volume', () => {
  const [gitlab, github, job] = ['gitlab-ci.yml', 'github-actions.yml', 'kubernetes-cronjob.yaml'].map(name =>
    parse(example(name)),
  )
  assert.ok(gitlab.drift.script.every((line: unknown) => typeof line === 'string'))
  assert.ok(github.jobs.nightly.steps.every((step: object) => 'uses' in step || 'run' in step))
  const { template, completions } = job.spec.jobTemplate.spec
  const [container] = template.spec.containers
  assert.deepEqual(
    container.volumeMounts.map(({ name }: { name: string }) => name),
    template.spec.volumes.map(({ name }: { name: string }) => name),
  )
  assert.match(container.args[0], new RegExp(`/${completions}"$`, 'm'))
})

test('The pipelines also check for drift after a step has failed', () => {
  const { drift } = parse(example('gitlab-ci.yml'))
  assert.deepEqual([drift.when, /--run drift/.test(drift.script)], ['always', true])
  const last = parse(example('github-actions.yml')).jobs.nightly.steps.at(-1)
  assert.match(`${last.if} ${last.run}`, /!cancelled\(\).*--run drift/s)
})

test('Each scheduler starts a job with valid options, and never through npx', () => {
  for (const name of [
    'gitlab-ci.yml',
    'github-actions.yml',
    'kubernetes-cronjob.yaml',
    'etcd-drift.nomad.hcl',
  ]) {
    const lines = example(name).match(/(?<=etcd-runbooks 20-jobs ).*/g)!
    for (const line of lines) parseOptions(line.replace(/".*"/, '1/20').split(' '), jobs)
    assert.doesNotMatch(example(name), /\b(npx|zx)\b/)
  }
})

test('The pipelines mount the CAs and the credentials of restic', () => {
  for (const name of ['gitlab-ci.yml', 'github-actions.yml'])
    assert.match(example(name), /:\/srv\/etcd\/pki.*:\/srv\/etcd\/secrets/s)
})

test('The image does not run as root, and the examples mount the files of ssh for its user', () => {
  assert.match(readFileSync(`${ROOT}Dockerfile`, 'utf8'), /^ARG USER_ID=1000$.*^USER \$USER_ID$/ms)
  for (const name of [
    'gitlab-ci.yml',
    'github-actions.yml',
    'kubernetes-cronjob.yaml',
    'etcd-drift.nomad.hcl',
  ])
    assert.match(example(name), /\/home\/node\/\.ssh/, name)
})

test('The image has all that its runbooks need', slowTest(), t => {
  const image = folderOf(t)
  const ignored = readFileSync(`${ROOT}.dockerignore`, 'utf8')
  for (const [, words = ''] of readFileSync(`${ROOT}Dockerfile`, 'utf8').matchAll(/^COPY (.+)$/gm)) {
    const sources = words.split(' ').slice(0, -1)
    for (const source of sources) {
      assert.ok(ignored.includes(`\n!${source}\n`), `${source} is not in .dockerignore`)
      cpSync(`${ROOT}${source}`, join(image, source), { recursive: true, verbatimSymlinks: true })
    }
  }
  for (const file of ['hosts.example.yaml', 'docs/restore.md', 'examples/upgrade-rings.sh'])
    assert.ok(existsSync(join(image, file)), file)
  symlinkSync(`${ROOT}node_modules`, `${image}/node_modules`)
  assert.match(run(`${image}/bin/zx`, '--help').output, /\bzx .*runbooks\/all\.ts/m)
  const help = run(`${image}/bin/zx`, `${image}/runbooks/all.ts`, '--help')
  assert.equal(help.code, 0, help.output)
})
