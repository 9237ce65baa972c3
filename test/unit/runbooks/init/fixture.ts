import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, mock } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import runbook from '../../../../runbooks/init.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

// Each test runs in an empty directory. ssh has its own known_hosts, and ssh-keyscan answers from files.

const tools = temporaryFolder()
export const OWN_KNOWN_HOSTS = join(tools, 'known_hosts')
export const SSH_CONFIG = join(tools, 'config')
const program = (name: string, text: string) =>
  writeFileSync(join(tools, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
program('ssh', `[ "$1" = -G ] && exec /usr/bin/ssh -F ${SSH_CONFIG} "$@"`)
program('ssh-keyscan', `cat "${tools}/scans/$6 $4"`)

let printed: string[] = []
export const output = () => printed.join('\n')

export const write = (path: string, text: string, mode = 0o600) => {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text, { mode })
}
export const text = (path: string) => readFileSync(path, 'utf8')
export const files = () => readdirSync('.', { recursive: true, encoding: 'utf8' }).sort()

/** Each file calls this. Files share a process, so each test restores its directory and its PATH. */
export const useEmptyDirectories = () => {
  const [cwd, { PATH }] = [process.cwd(), process.env]
  beforeEach(() => {
    process.chdir(temporaryFolder())
    process.env.PATH = `${tools}:${PATH}`
    printed = []
    for (const method of ['log', 'error'] as const)
      mock.method(console, method, (text: string) => printed.push(text))
    rmSync(join(tools, 'scans'), { recursive: true, force: true })
    write(OWN_KNOWN_HOSTS, '')
    write(SSH_CONFIG, `UserKnownHostsFile ${OWN_KNOWN_HOSTS}\nGlobalKnownHostsFile /dev/null\n`)
  })
  afterEach(() => {
    process.chdir(cwd)
    process.env.PATH = PATH
    mock.restoreAll()
  })
}

export const serve = (host: string, answer: string, port = 22) =>
  write(`${tools}/scans/${host} ${port}`, answer)

export const hostKey = (type = 'ed25519') => {
  const file = join(temporaryFolder(), 'key')
  execFileSync('ssh-keygen', ['-q', '-t', type, '-N', '', '-C', '', '-f', file])
  const fingerprint = String(execFileSync('ssh-keygen', ['-lf', file])).split(' ')[1]!
  return { key: text(`${file}.pub`).trim(), fingerprint }
}

export const NEW = '--members 192.0.2.1,192.0.2.2,192.0.2.3 --for patroni'

/** `line` is split at spaces, and `more` is not. */
export const init = async (line = '', ...more: string[]) => {
  const words = [...line.split(' ').filter(Boolean), ...more]
  return runbook.runLocally(parseOptions(words, runbook), words)
}

/** A quick start's inventory, with this `backup.elsewhere`. */
export const inventory = (elsewhere: object) =>
  write(
    'hosts.yaml',
    JSON.stringify({ clusters: { demo: { members: { a: '192.0.2.1' }, backup: { elsewhere } } } }),
  )

export const sftp = (repository = 'sftp:restic@store.invalid:etcd') => ({
  repository,
  passwordFile: 'secrets/restic',
  identityFile: 'secrets/sftp',
  knownHostsFile: 'secrets/known_hosts',
})
