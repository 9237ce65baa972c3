import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { adviceLines, allProblems } from '../../../../lib/errors/problem.ts'
import type { JobSettings } from '../../../../runbooks/etcd/inventory/schema/jobs.ts'
import type { Installed } from '../../../../runbooks/tasks/20-jobs/installed.ts'
import { planTakeover } from '../../../../runbooks/tasks/20-jobs/takeover.ts'
import { ROOT } from '../../../lab/paths.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const STORED = `${ROOT}test/stored/jobs-0.10.0`
const directory = temporaryFolder()
const stored = (name: string) => readFileSync(`${STORED}/${name}`, 'utf8').replaceAll('/srv/etcd', directory)

const dropIn = (unit: string, name: string, text: string): Installed => ({
  unit,
  path: `/${unit}.d/${name}`,
  text,
  isDropIn: true,
})

/** The units of 0.10.0, after an edit. */
const units = (from: string | RegExp = '', to = ''): Installed[] => [
  ...readdirSync(STORED)
    .filter(name => /\.(service|timer)$/.test(name))
    .map(unit => ({ unit, path: `/${unit}`, text: stored(unit).replaceAll(from, to), isDropIn: false })),
  dropIn('etcd-renew.service', 'path.conf', '[Service]\nEnvironment="PATH=/root/.nvm/bin:/bin"\n'),
]

const problemsOf = async (installed: Installed[], settings: JobSettings = {}, adopt = false) =>
  (await allProblems(planTakeover(installed, settings, adopt).problems))
    .map(({ level, message, details }) => `${level}: ${message} ${JSON.stringify(adviceLines(details.next))}`)
    .join('\n')

test('the unedited units of 0.10.0 are replaced without a copy, and an own drop-in stays', async () => {
  const own = dropIn('etcd-drift.timer', 'override.conf', '[Timer]\nOnCalendar=12:47\n')
  const { old, edited, inventory } = planTakeover([...units(), own], {}, false)
  assert.deepEqual([old, edited, inventory], [units(), [], `${directory}/hosts.yaml`])
  assert.equal(await problemsOf([...units('\n', '\r\n'), own]), '')
})

const override = '[Service]\nExecStart=\nExecStart=/usr/bin/curl https://example.com/SECRET\n'
const EDITS: [Installed[], string, JobSettings][] = [
  [units(" root'", " ops@example.com'"), 'mail: ops@example.com', { mail: 'ops@example.com' }],
  [units(/mail -s.*/g, "curl https://example.com/SECRET'"), 'command: COMMAND', { command: 'curl' }],
  [units(/02:00( 04:00)?/g, '23:00$1'), 'window: 23:00-04:00', { window: '23:00-04:00' }],
  [
    [...units(), dropIn('etcd-renew.service', 'fetch-first.conf', stored('fetch-first.conf'))],
    'fetch: true',
    { fetch: true },
  ],
]
for (const [installed, line, settings] of EDITS)
  test(`an edit is refused, also with --adopt, until the inventory has ${line}`, async () => {
    const problems = await problemsOf(installed, {}, true)
    assert.ok(problems.startsWith('fail') && problems.includes(`  ${line}"`), problems)
    assert.doesNotMatch(problems, /SECRET/)
    assert.equal(await problemsOf(installed, settings), '')
  })

test('a command in a drop-in counts like an edit of the unit', async () =>
  assert.match(
    await problemsOf([...units(), dropIn('etcd-job-failed@.service', 'override.conf', override)], {}, true),
    /^fail.*command: COMMAND/,
  ))

test('another choice in the inventory replaces an edit, with a warning', async () => {
  assert.match(await problemsOf(EDITS[0]![0], { command: 'curl' }), /^warn.*ops@example.com/)
  assert.match(await problemsOf(EDITS[1]![0], { mail: 'root' }), /^warn.*own command/)
})

test('any other edit of a unit or of a script needs --adopt', async () => {
  for (const installed of [units('--dry-run', '--yes'), units('05:47', '06:47')]) {
    assert.match(await problemsOf(installed), /^fail.*etcd-drift.*--adopt/)
    assert.equal(await problemsOf(installed, {}, true), '')
  }
  cpSync(STORED, `${directory}/jobs`, { recursive: true })
  assert.equal(await problemsOf(units()), '')
  writeFileSync(`${directory}/jobs/renew-certificates.sh`, 'systemctl reload app\n', { flag: 'a' })
  assert.match(await problemsOf(units()), /^fail.*renew-certificates\.sh.*--adopt/)
})
