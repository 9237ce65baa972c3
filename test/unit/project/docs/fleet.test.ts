import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parse } from 'yaml'
import { ROOT } from '../../../lab/paths.ts'
import { needs } from '../../simulation/needs.ts'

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

test('systemd accepts the example units', needs('systemd-analyze'), t => {
  const folder = folderOf(t)
  const units = readdirSync(`${ROOT}examples`).filter(name => /\.(service|timer)$/.test(name))
  // systemd-analyze also checks that the program exists.
  for (const name of units)
    writeFileSync(`${folder}/${name}`, example(name).replaceAll('/srv/etcd/jobs', `${ROOT}examples`))
  const { code, output } = run('systemd-analyze', 'verify', ...units.map(name => `${folder}/${name}`))
  assert.deepEqual([code, output.split('\n').filter(line => line.includes('etcd-'))], [0, []])
})

test('A defragmentation starts only within its window, and gets one SIGTERM at the end', t => {
  const folder = folderOf(t)
  cpSync(`${ROOT}examples`, `${folder}/examples`, { recursive: true })
  mkdirSync(`${folder}/bin`)
  const program = (name: string, text: string) =>
    writeFileSync(`${folder}/bin/${name}`, `#!/bin/sh\n${text}`, { mode: 0o755 })
  program('date', '[ "$1" = -d ] || set -- -d "$NOW" "$@"; exec /bin/date -u "$@"')
  program('zx', 'trap "echo stopping; code=130" TERM; sleep "$WORK" && echo finished; exit $code')
  for (const [now, start, end, seconds, code, output] of [
    ['01:59', '02:00', '04:00', 0, 5, /^Not defragmenting/],
    ['02:00', '02:00', '04:00', 0, 0, /^finished/],
    ['04:00', '02:00', '04:00', 0, 5, /^Not defragmenting/],
    ['00:30', '23:00', '01:00', 0, 0, /^finished/],
    ['12:00', '23:00', '01:00', 0, 5, /^Not defragmenting/],
    ['03:59:59', '02:00', '04:00', 2, 130, /^stopping\nfinished\n$/],
  ] as const) {
    const env = [`PATH=${folder}/bin:${process.env.PATH}`, `NOW=${now}`, `WORK=${seconds}`]
    const result = run('env', ...env, `${folder}/examples/defragment-between.sh`, start, end)
    assert.equal(result.code, code, now)
    assert.match(result.output, output)
  }
})

test('The example schedules start after a hanging backup.copy has timed out', () => {
  // An hourly backup starts within 5 minutes, and its copy times out after 30. status ignores a running backup.
  for (const name of ['etcd-drift.nomad.hcl', 'github-actions.yml', 'kubernetes-cronjob.yaml'])
    assert.ok(Number(/(\d+) \d+ \* \* \*/.exec(example(name))?.[1]) > 35, name)
  assert.ok(Number(/OnCalendar=\d+:(\d+)/.exec(example('etcd-drift.timer'))?.[1]) > 35)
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

/** The shell commands of each job that checks for drift, without their scheduler. */
const DRIFT_JOBS: Record<string, (text: string) => string> = {
  'etcd-drift.service': text =>
    /^ExecStart=(.*)/m.exec(text.replaceAll('\\\n', ' '))![1]!.replaceAll('$$', '$'),
  'kubernetes-cronjob.yaml': text => parse(text).spec.jobTemplate.spec.template.spec.containers[0].args[0],
  'etcd-drift.nomad.hcl': text => /<<-END\n(.*)END/s.exec(text)![1]!,
}

for (const [name, scriptIn] of Object.entries(DRIFT_JOBS))
  test(`${name} always runs the dry run and status, and each can fail it`, t => {
    const folder = folderOf(t)
    const bin = `${folder}/node_modules/.bin`
    mkdirSync(bin, { recursive: true })
    const zx = '#!/bin/sh\necho "$*"\ncase $1 in *status.ts) exit $STATUS ;; esac\nexit $DRIFT'
    writeFileSync(`${bin}/zx`, zx, { mode: 0o755 })
    for (const [drift, status, expected] of [
      [0, 0, 0],
      [10, 0, 10],
      [0, 1, 1],
      [5, 3, 3],
    ]) {
      const variables = [`PATH=${bin}:${process.env.PATH}`, `DRIFT=${drift}`, `STATUS=${status}`]
      const { code, output } = run('env', '-C', folder, ...variables, 'sh', '-c', scriptIn(example(name)))
      assert.equal(code, expected, output)
      assert.match(output, /^runbooks\/all.ts --dry-run (.*)\nrunbooks\/status.ts (--quiet )?\1\n$/)
    }
  })

test('The pipelines also run status after a step has failed', () => {
  const { status } = parse(example('gitlab-ci.yml'))
  assert.deepEqual([status.when, /status\.ts --cluster all/.test(status.script)], ['always', true])
  const last = parse(example('github-actions.yml')).jobs.nightly.steps.at(-1)
  assert.match(`${last.if} ${last.run}`, /!cancelled\(\).*status\.ts --cluster all/s)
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

test('The image has all that its runbooks need', t => {
  const image = folderOf(t)
  const ignored = readFileSync(`${ROOT}.dockerignore`, 'utf8')
  for (const [, words = ''] of readFileSync(`${ROOT}Dockerfile`, 'utf8').matchAll(/^COPY (.+)$/gm)) {
    const sources = words.split(' ').slice(0, -1)
    for (const source of sources) {
      assert.ok(ignored.includes(`\n!${source}\n`), `${source} is not in .dockerignore`)
      cpSync(`${ROOT}${source}`, join(image, source), { recursive: true, verbatimSymlinks: true })
    }
  }
  for (const file of ['hosts.example.yaml', 'docs/restore.md', 'examples/renew-certificates.sh'])
    assert.ok(existsSync(join(image, file)), file)
  symlinkSync(`${ROOT}node_modules`, `${image}/node_modules`)
  assert.match(run(`${image}/bin/zx`, '--help').output, /\bzx .*runbooks\/all\.ts/m)
  const help = run(`${image}/bin/zx`, `${image}/runbooks/all.ts`, '--help')
  assert.equal(help.code, 0, help.output)
})
