// The tests use temporary units from the same templates. So the installed jobs stay as they are until the tests pass.
import { type Details, failed, NO_CHANGE, type Problem, paste } from '../../../lib/errors/problem.ts'
import { lastLinesOf } from '../../../lib/ssh/last-lines.ts'
import { type Installed, settingsIn } from './installed.ts'
import { asRoot, findProgram } from './machine.ts'
import { FAILED, jobService, messageFiles, type Setup, type SystemFile, write } from './units.ts'

const RUNTIME = '/run/systemd/system/'
const CHECK = `etcd-jobs-check-${process.pid}.service`
const MESSAGE = `etcd-jobs-message-${process.pid}@`

/** The variables that the operator's drop-ins give to a unit. */
const variablesOf = (dropIns: Installed[], unit: string): string =>
  dropIns
    .filter(file => file.unit === unit)
    .flatMap(({ text }) => settingsIn(text).match(/^Environment(File)? *=(.*\\\n)*.*/gm) ?? [])
    .map(line => `${line}\n`)
    .join('')

/** Starts a temporary unit, and waits for its end. @throws Problem exit 1 with its log */
const runOnce = async (unit: string, files: SystemFile[], message: string, details: Details) => {
  const since = `@${Math.floor(Date.now() / 1000)}`
  try {
    for (const file of files) await write(file)
    await asRoot()`systemctl daemon-reload`
    const { ok, stderr } = await asRoot({ nothrow: true })`systemctl start ${unit}`
    if (ok) return
    const { stdout } = await asRoot()`journalctl --sync; journalctl -q -o cat --since ${since} -u ${unit}`
    const log = stdout
      .split('\n')
      .filter(line => !/^(Starting|Failed to start) |: (Consumed|Failed with)|world-inaccessible/.test(line))
    throw failed(message, {
      output: lastLinesOf(log.join('\n').trim() || stderr, 20),
      state: 'no job was installed or changed',
      ...details,
    })
  } finally {
    await asRoot({ nothrow: true })`systemctl stop ${unit} || true; systemctl reset-failed ${unit} || true
      rm -f ${files.map(({ path }) => path)}; systemctl daemon-reload`
  }
}

/** A dry run of all.ts logs in to each host, uses sudo there, and opens the local files. */
export const proveLogin = (setup: Setup, dropIns: Installed[]): Promise<void> => {
  const text = jobService(setup, 'check') + variablesOf(dropIns, 'etcd-renew.service')
  const { name } = setup.owner
  return runOnce(CHECK, [{ path: RUNTIME + CHECK, text, owner: 0 }], `A job cannot run as ${name}`, {
    because: `a job has no terminal and no ssh agent. So ${name} needs an ssh key without a passphrase, and sudo without a password on the hosts`,
    next: 'fix the cause that the output names. Then run the same command again',
  })
}

const OTHER_WAY = ['or name a command in the inventory:', paste('jobs: { command: COMMAND }')]

export const requireMailProgram = ({ settings, path }: Setup): Problem | false =>
  !settings.command &&
  !findProgram('mail', path) &&
  failed('A failed job cannot send its message: this machine has no program mail', {
    state: NO_CHANGE,
    next: ['install mail and a mail server, such as Debian’s bsd-mailx and exim4,', OTHER_WAY],
  })

export const sendTestMessage = (setup: Setup, dropIns: Installed[]): Promise<void> => {
  const [program, unit] = messageFiles(setup, `${RUNTIME}${MESSAGE}.service`, `/run/${MESSAGE}.sh`, true)
  const files = [program!, { ...unit!, text: unit!.text + variablesOf(dropIns, FAILED), owner: 0 }]
  return runOnce(`${MESSAGE}test.service`, files, 'The test message was not sent', {
    because: `${setup.settings.command ? 'jobs.command' : 'mail'} failed, or did not finish within 60 s`,
    next: 'fix the cause, then run the same command again',
  })
}
