import { statSync } from 'node:fs'
import { delimiter, dirname } from 'node:path'
import { unifiedDiff } from '../../../lib/output/diff.ts'
import type { ChangeNote } from '../../../lib/output/events.ts'
import { UNITS } from '../../../lib/resources/files.ts'
import { runLocally } from '../../../lib/util/local.ts'
import { template } from '../../etcd/config/template.ts'
import { DEFAULT_ADDRESS, DEFAULT_WINDOW, type JobSettings } from '../../etcd/inventory/schema/jobs.ts'
import { type Account, asRoot, readAsRoot } from './machine.ts'

/** The jobs of one inventory. `inventory`, `node` and `launcher` are absolute paths. */
export type Setup = {
  inventory: string
  settings: JobSettings
  owner: Account
  node: string
  launcher: string
  path: string[]
}

/** A file of the system. Only its `owner` can read a file that has one. */
export type SystemFile = { path: string; text: string; owner?: number }

const DESCRIPTIONS = {
  renew: 'Renew the certificates of all etcd clusters',
  defragment: 'Defragment all etcd clusters',
  drift: 'Check all etcd clusters for drift and urgent problems',
  check: 'Test the login of the etcd jobs',
}
const NIGHTLY = ['renew', 'defragment', 'drift'] as const
export const SERVICES = NIGHTLY.map(job => `etcd-${job}.service`)
export const TIMERS = NIGHTLY.map(job => `etcd-${job}.timer`)
export const FAILED = 'etcd-job-failed@.service'
/** Not in /etc/etcd-runbooks: this machine can also be a host, and 19-remove cleans that directory. */
export const SEND_MESSAGE = '/etc/etcd-job-failed.sh'

/** One word in a unit file: systemd.syntax(7), and the specifiers of systemd.unit(5). */
const unitWord = (text: string): string =>
  `"${text
    .replace(/["\\]/g, '\\$&')
    .replace(/(?=\p{ASCII})\p{Cc}/gu, one => `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`)
    .replaceAll('%', '%%')}"`

/** Only in a command line does systemd also expand variables. */
const unitArguments = (...words: string[]): string =>
  words.map(word => unitWord(word).replaceAll('$', () => '$$')).join(' ')

const valuesOf = ({ inventory, owner, path }: Setup) => ({
  inventory: JSON.stringify(inventory),
  path: unitWord(`PATH=${path.join(delimiter)}`),
  // User= cannot quote a name.
  user: /^[a-z_][\w-]*$/i.test(owner.name) ? owner.name : owner.uid,
})

export const jobService = (setup: Setup, job: keyof typeof DESCRIPTIONS): string =>
  template('jobs/job.service', {
    ...valuesOf(setup),
    job,
    description: DESCRIPTIONS[job],
    fetch: setup.settings.fetch ?? false,
    inDirectory: `/bin/sh -c 'cd "$$0" && exec "$$@"' ${unitArguments(dirname(setup.inventory))}`,
    runbooks: unitArguments(setup.node, setup.launcher),
    hosts: unitArguments(setup.inventory),
  })

/** The unit that reports a failure, and its program. The test message uses other paths. */
export const messageFiles = (
  setup: Setup,
  unit = UNITS + FAILED,
  program = SEND_MESSAGE,
  isTest = false,
): SystemFile[] => {
  const { name, uid, gid, home } = setup.owner
  const { mail: addresses = [DEFAULT_ADDRESS], command = '' } = setup.settings
  const account = unitArguments(
    `HOME=${home}`,
    `USER=${name}`,
    `LOGNAME=${name}`,
    `PATH=${setup.path.join(delimiter)}`,
  )
  return [
    {
      path: program,
      text: template('jobs/send-message.sh', {
        ...valuesOf(setup),
        directory: dirname(setup.inventory),
        addresses,
        command,
      }),
      owner: uid,
    },
    {
      path: unit,
      text: template('jobs/failed.service', { ...valuesOf(setup), uid, gid, account, program, isTest }),
    },
  ]
}

/** The service and the timer of each job. */
export const jobFiles = (setup: Setup): SystemFile[] => {
  const { window = DEFAULT_WINDOW } = setup.settings
  // An hourly backup starts within 5 minutes, and its copy times out after 30. status ignores a running backup.
  const times = { renew: '01:00', defragment: window.slice(0, 5), drift: '05:47' }
  return NIGHTLY.flatMap(job => [
    { path: `${UNITS}etcd-${job}.service`, text: jobService(setup, job) },
    {
      path: `${UNITS}etcd-${job}.timer`,
      text: template('jobs/job.timer', {
        ...valuesOf(setup),
        job,
        description: DESCRIPTIONS[job],
        time: times[job],
      }),
    },
  ])
}

const modeOf = ({ owner }: SystemFile) => (owner === undefined ? 0o644 : 0o400)

/** Replaces the file in one step. */
export const write = async (file: SystemFile): Promise<void> => {
  const [{ path, text, owner = 0 }, mode] = [file, modeOf(file).toString(8)]
  await asRoot({ input: text })`umask 077; cat >${path}.new
    chown ${`${owner}`} ${path}.new; chmod ${mode} ${path}.new; sync ${path}.new; mv ${path}.new ${path}`
}

export const noteOf = (what: string, how: string): ChangeNote => ({ host: 'here', what, how })

/** The files that differ. A private file has no diff, and neither has a file of `hidden`: both can have a secret. */
export const changesOf = async (files: SystemFile[], hidden: string[]) => {
  const changes: { file: SystemFile; note: ChangeNote }[] = []
  for (const file of files) {
    const { path, text, owner } = file
    const old = await readAsRoot(path)
    const { uid, mode = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {}
    if (old === text && uid === (owner ?? 0) && (mode & 0o777) === modeOf(file)) continue
    const isShown = owner === undefined && !hidden.includes(path)
    const shown = old === undefined ? { content: text } : { diff: unifiedDiff(old, text) }
    const note = noteOf(`file ${path}`, old === undefined ? 'create' : 'update')
    changes.push({ file, note: { ...note, ...(isShown && shown) } })
  }
  return changes
}

/** The timers that are off, or that have missed a change of their files. */
export const idleTimers = (): string[] =>
  TIMERS.filter(timer => {
    const properties = '--property=ActiveState,UnitFileState,NeedDaemonReload'
    const { stdout } = runLocally('systemctl', 'show', properties, timer, timer.replace(/timer$/, 'service'))
    return !/^ActiveState=active$/m.test(stdout) || !/=enabled$/m.test(stdout) || /=yes$/m.test(stdout)
  })
