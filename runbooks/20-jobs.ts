// Installs the nightly jobs on this machine. By hand, you would write these files, and enable the three timers:
//
//   /etc/systemd/system/etcd-renew.service, .timer        renews certificates
//   /etc/systemd/system/etcd-defragment.service, .timer   defragments within a window
//   /etc/systemd/system/etcd-drift.service, .timer        checks for drift and urgent problems
//   /etc/systemd/system/etcd-job-failed@.service          sends the log of a failed job, with /etc/etcd-job-failed.sh
import { realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { isMain, wordsAfter } from '../lib/cli/argv.ts'
import { type Advice, notice, runbookCommand, usage, warning } from '../lib/errors/problem.ts'
import { UNITS } from '../lib/resources/files.ts'
import { attempt } from '../lib/util/functions.ts'
import { listed } from '../lib/util/text.ts'
import { loadJobs } from './etcd/inventory/load-jobs.ts'
import { DEFAULT_ADDRESS } from './etcd/inventory/schema/jobs.ts'
import { type LocalRunbook, main } from './etcd/launcher/main.ts'
import { isUnmanaged, readInstalled, requireAdopt } from './tasks/20-jobs/installed.ts'
import { type LocalRun, runOnThisMachine } from './tasks/20-jobs/local-run.ts'
import {
  asRoot,
  codeOf,
  launcherFor,
  ownerOf,
  pathOfJobs,
  requireNpm,
  requireOnlyRootWrites,
  requireRoot,
  requireSystemd,
} from './tasks/20-jobs/machine.ts'
import { proveLogin, requireMailProgram, sendTestMessage } from './tasks/20-jobs/prove.ts'
import { removeJobs } from './tasks/20-jobs/remove.ts'
import { runJob } from './tasks/20-jobs/run-job.ts'
import {
  changesOf,
  idleTimers,
  jobFiles,
  messageFiles,
  noteOf,
  SEND_MESSAGE,
  type Setup,
  TIMERS,
  write,
} from './tasks/20-jobs/units.ts'

const jobs: LocalRunbook = {
  name: '20-jobs',
  number: '20',
  title: 'Jobs',
  summary: 'Install the nightly jobs on this machine',
  examples: [
    'zx runbooks/20-jobs.ts --dry-run    # show the units',
    'zx runbooks/20-jobs.ts              # test the jobs, and start their timers',
    'zx runbooks/20-jobs.ts --run renew  # run one job now, as a pipeline does',
  ],
  options: {
    remove: 'remove the jobs of this inventory',
    'test-message': 'send the test message again',
    'run JOB': 'run renew, defragment or drift now, without systemd',
  },
  onlyCommonOptions: ['dry-run', 'yes', 'adopt', 'hosts', 'cluster', 'verbose', 'json'],
  excludes: {
    remove: ['test-message', 'adopt'],
    run: ['remove', 'test-message', 'dry-run', 'yes', 'adopt', 'verbose', 'json'],
  },
  requires: { cluster: ['run'] },
  script: async () => {
    throw usage('20-jobs.ts cannot be included in another runbook')
  },
  runLocally: options =>
    options.own.has('run') ? runJob(options) : runOnThisMachine(jobs, options, installJobs),
}
export default jobs

if (isMain(import.meta.url))
  void main(jobs, wordsAfter(import.meta.url)).then(exit => {
    process.exitCode = exit
  })

async function installJobs(run: LocalRun): Promise<Advice> {
  const { options, check, changeLocally, testLocally } = run
  const given = resolve(options.hosts)
  const directory = attempt(() => realpathSync(dirname(given))) ?? dirname(given)
  const inventory = join(directory, basename(given))
  if (options.own.has('remove')) return removeJobs(run, inventory)

  // 1. Check this machine, and the units that it has.
  const settings = loadJobs(options.hosts)
  await check('Check that this machine runs systemd', requireSystemd())
  const [node, launcher, path] = [process.execPath, launcherFor(directory), pathOfJobs()]
  const setup: Setup = { inventory, settings, owner: ownerOf(directory), node, launcher, path }
  const installed = await readInstalled()
  const unmanaged = installed.filter(isUnmanaged)
  await check(
    'Check this machine and its units',
    setup.owner.uid === 0 && requireOnlyRootWrites([inventory, node, launcher, ...path], codeOf(directory)),
    !options.adopt && requireAdopt(unmanaged),
    requireMailProgram(setup),
    settings.fetch && requireNpm(directory),
  )
  const other = installed.find(file => file.inventory && file.inventory !== inventory)?.inventory
  if (other) {
    await run.report(warning(`This machine runs the jobs of ${other}, and can run only one set of jobs.`))
    await run.agree(`The clusters of ${other} lose their jobs. Replace them?`)
  }

  const hidden = unmanaged.map(file => file.path)
  const messageChanges = await changesOf(messageFiles(setup), hidden)
  const changes = [...messageChanges, ...(await changesOf(jobFiles(setup), hidden))]
  const oldDropIns = unmanaged.filter(file => file.isDropIn)
  const ownDropIns = installed.filter(file => file.isDropIn && !oldDropIns.includes(file))

  // 2. Test a job, and the way of its message. A message is sent only if that way is new.
  if (!options.dryRun) {
    await requireRoot()
    await testLocally(`Log in from a job, as ${setup.owner.name}`, async () => {
      await proveLogin(setup, ownDropIns)
      if (changes.length)
        await run.report(notice('ssh and sudo work without a terminal and without an ssh agent'))
    })
  }
  const isMessageDue = messageChanges.length > 0 || options.own.has('test-message')
  if (isMessageDue) {
    const way = settings.command ? 'with jobs.command' : `to ${listed(settings.mail ?? [DEFAULT_ADDRESS])}`
    await changeLocally(`Send a test message ${way}`, () => sendTestMessage(setup, ownDropIns))
  }

  // 3. Write the units. Unmanaged units get a private copy, because they can have a secret.
  const copies = unmanaged.filter(({ path }) => path.startsWith(UNITS) || path === SEND_MESSAGE)
  const notes = [
    ...copies.map(file => noteOf(`file ${file.path}.before`, 'create')),
    ...changes.map(({ note }) => note),
    ...oldDropIns.map(file => noteOf(`file ${file.path}`, 'remove')),
  ]
  if (notes.length)
    await changeLocally(
      unmanaged.length ? 'Replace the old units' : 'Write the units',
      async () => {
        for (const { path } of copies) await asRoot()`install -m 600 --backup=numbered ${path} ${path}.before`
        for (const { file } of changes) await write(file)
        for (const { path } of oldDropIns)
          await asRoot()`rm ${path}; rmdir --ignore-fail-on-non-empty ${dirname(path)}`
      },
      { notes },
    )

  // 4. Start the timers. A running timer follows its new file after the reload.
  const idle = notes.length ? TIMERS : idleTimers()
  if (idle.length)
    await changeLocally(
      'Start the timers',
      () => asRoot()`systemctl daemon-reload; systemctl enable --now ${TIMERS}`,
      { notes: idle.map(timer => noteOf(`unit ${timer}`, 'enable and start')) },
    )
  return isMessageDue && ['check that the test message has arrived. Then:', runbookCommand('status')]
}
