// The units that 0.10.0 had in examples/, and other units with the names of the jobs.
import { hash } from 'node:crypto'
import { readFileSync, realpathSync } from 'node:fs'
import { basename } from 'node:path'
import { type Problem, paste, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { listed } from '../../../lib/util/text.ts'
import { DEFAULT_ADDRESS, DEFAULT_WINDOW, type JobSettings } from '../../etcd/inventory/schema/jobs.ts'
import { type Installed, settingsIn } from './installed.ts'
import { FAILED } from './units.ts'

const OLD_DIRECTORY = '/srv/etcd'
const OLD_MESSAGE = `ExecStart=/bin/sh -c 'journalctl --sync; journalctl -o cat -n 100 -u %i | mail -s "%i failed on %H" `
const OLD_WINDOW = /(?<=\/defragment-between\.sh ).*/g

/** The start of the SHA-256 of each file's settings. */
const OLD_FILES: Record<string, string> = {
  'etcd-renew.service': 'c8544eaa6cf7ff0f',
  'etcd-renew.timer': '8985b1d9db239c63',
  'etcd-defragment.service': '8d9505304081adbc',
  'etcd-defragment.timer': '5679050522c2b90a',
  'etcd-drift.service': '762de5873e06b761',
  'etcd-drift.timer': 'f0859bf1b2dd570a',
  'etcd-job-failed@.service': '5428cc66e272c8b3',
  'fetch-first.conf': '8501f29922717fb5',
  'renew-certificates.sh': '2afa5ecc2ce352c5',
  'defragment-between.sh': '84ad7d55100a7a49',
}

const isPathDropIn = ({ path, text }: Pick<Installed, 'path' | 'text'>) =>
  basename(path) === 'path.conf' && /^\[Service\]\nEnvironment="PATH=.*"$/.test(settingsIn(text))
const isFetchDropIn = ({ path }: Installed) => basename(path) === 'fetch-first.conf'

/** Any other drop-in stays, such as one with another time or with a variable. */
const mustGo = (file: Installed) =>
  file.isDropIn
    ? isPathDropIn(file) || isFetchDropIn(file) || /^(ExecStart|User) *=/m.test(settingsIn(file.text))
    : !file.inventory

/** The directory that the units of 0.10.0 work in. */
const oldDirectoryOf = (installed: Installed[]): string | undefined => {
  const texts = installed.filter(mustGo).map(({ text }) => settingsIn(text))
  return /^ExecStart=(\/.*)\/jobs\/(?:renew-certificates|defragment-between)\.sh/m.exec(texts.join('\n'))?.[1]
}

export const oldInventoryOf = (installed: Installed[]): string | undefined => {
  const directory = oldDirectoryOf(installed)
  return directory && `${attempt(() => realpathSync(directory)) ?? directory}/hosts.yaml`
}

/** The edits that the inventory can hold, as its keys. `line` is undefined for a command, which can have a secret. */
const oldSettings = (old: Installed[]) => {
  const last = (unit: string, pattern: RegExp) =>
    old.findLast(file => file.unit === unit && settingsIn(file.text).match(pattern))
  const found: { keys: (keyof JobSettings)[]; path: string; what: string; value?: string | boolean }[] = []

  const message = last(FAILED, /^ExecStart *=/m)
  const commands = settingsIn(message?.text ?? '').match(/^ExecStart *=.+/gm) ?? []
  const [, address] = /^(["']?\w[\w.+@-]*["']?)'$/.exec(commands.join().replace(OLD_MESSAGE, '')) ?? []
  const mail = address?.replace(/["']/g, '')
  if (message && mail !== DEFAULT_ADDRESS)
    found.push({
      keys: mail ? ['mail', 'command'] : ['command', 'mail'],
      path: message.path,
      what: mail ? `the address ${mail}` : 'its own command for messages',
      value: mail,
    })

  const defragment = last('etcd-defragment.service', OLD_WINDOW)
  const times = settingsIn(defragment?.text ?? '')
    .match(OLD_WINDOW)
    ?.at(-1)
    ?.split(/ +/)
  const window = times?.map(time => time.replace(/["']/g, '').padStart(5, '0')).join('-')
  if (defragment && window !== DEFAULT_WINDOW)
    found.push({ keys: ['window'], path: defragment.path, what: `the window ${window}`, value: window })

  const fetch = old.find(isFetchDropIn)
  if (fetch) found.push({ keys: ['fetch'], path: fetch.path, what: 'a fetch before the job', value: true })
  return found
}

/** What the jobs of this inventory would replace, and the problems with that. */
export const planTakeover = (installed: Installed[], settings: JobSettings, adopt: boolean) => {
  const old = installed.filter(mustGo)
  const directory = oldDirectoryOf(installed)
  const edits = oldSettings(old)

  const isOriginal = (file: Pick<Installed, 'path' | 'text'>) => {
    const text = settingsIn(file.text).replaceAll(directory ?? OLD_DIRECTORY, OLD_DIRECTORY)
    return isPathDropIn(file) || OLD_FILES[basename(file.path)] === hash('sha256', text).slice(0, 16)
  }
  const start = String(edits.find(({ keys }) => keys.includes('window'))?.value ?? DEFAULT_WINDOW).slice(0, 5)
  const withoutKnownEdits = ({ path, text, unit }: Installed) => {
    const plain = settingsIn(text)
    if (unit === FAILED)
      return { path, text: plain.replace(/^ExecStart=(.*\\\n)*.*/m, `${OLD_MESSAGE}root'`) }
    const timer = plain.replace(/(?<=^OnCalendar=).*/m, time =>
      unit === 'etcd-defragment.timer' && time.padStart(5, '0') === start ? '02:00' : time,
    )
    return { path, text: timer.replace(OLD_WINDOW, '02:00 04:00') }
  }
  const scripts = (directory ? ['renew-certificates.sh', 'defragment-between.sh'] : []).flatMap(name => {
    const path = `${directory}/jobs/${name}`
    return attempt(() => ({ path, text: readFileSync(path, 'utf8') })) ?? []
  })
  const unknown = [...old.map(withoutKnownEdits), ...scripts].filter(file => !isOriginal(file))

  const missing = edits.filter(({ keys }) => keys.every(key => settings[key] === undefined))
  const replaced = edits.filter(edit => {
    const chosen = settings[edit.keys[0]!]
    return !missing.includes(edit) && (edit.value ? chosen !== edit.value : !chosen)
  })
  const lines = missing.map(({ keys: [key], value }) => paste(`  ${key}: ${value ?? 'COMMAND'}`))
  const problems: (Problem | false)[] = [
    missing.length > 0 &&
      refused(missing.map(({ path, what }) => `${path} has ${what}, and the inventory does not`).join('\n'), {
        next: [
          'add this at the top level of the inventory. Then run the same command again',
          paste('jobs:'),
          lines,
          missing.some(({ value }) => !value) &&
            'COMMAND is the command of that unit. It gets the message on standard input, and the subject in $SUBJECT. Keep a secret URL in a file in secrets/, because the inventory goes into git.',
        ],
      }),
    unknown.length > 0 &&
      !adopt &&
      !missing.length &&
      refused(`The jobs would replace ${listed(unknown.map(({ path }) => path))}`, {
        because:
          'each of these files belongs to another program, or has an edit that the inventory cannot hold',
        next: [
          'to keep an edit, see docs/runbooks/20-jobs.md. Then replace the units, and keep copies as *.before:',
          runbookCommand('20-jobs', '--adopt'),
        ],
      }),
    ...replaced.map(({ path, what }) => warning(`${path} has ${what}. The inventory replaces that setting.`)),
  ]
  return {
    old,
    inventory: oldInventoryOf(installed),
    problems,
    edited: old.filter(file => !isOriginal(file)),
  }
}
