import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { which } from 'zx'
import { batch } from '../../../../lib/ssh/batch.ts'
import { readError } from '../../../../lib/ssh/read-error.ts'
import type { HostSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { exitsWith } from '../../../simulation/fake-hosts.ts'
import { shellFunctions } from '../../../simulation/sandbox.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

// What a host answers while a read fails. The script runs in a real shell, so a function that hides the failure shows here.

export const FAULTS = ['a timeout', 'a missing program'] as const
export type Fault = (typeof FAULTS)[number]

/** These programs only process text and files, so they stay real. No other program of this machine can run. */
const FILTERS =
  'awk base64 cat cut date dirname find grep head ls od readlink sed sort stat tail tr uniq wc xargs'

/** Each of these programs logs its name, and then fails as it does after a timeout. */
const STUBS: Record<string, string> = {
  ...Object.fromEntries(
    `apt apt-cache apt-get apt-mark bash df dpkg-query findmnt getent id ip journalctl mountpoint nsenter runuser setpriv
    ss sshd systemd-analyze systemd-detect-virt uname`
      .split(/\s+/)
      .map(name => [name, 'exit 124']),
  ),
  etcdctl: 'echo "Error: context deadline exceeded" >&2; exit 1',
  systemctl: 'echo "Failed to get properties: Connection timed out" >&2; exit 1',
  curl: '[ "$1" != --version ] || { echo gopher && exit; }; echo "curl: (28) Operation timed out" >&2; exit 28',
}
/** Logs the program that it would run. */
const TIMEOUT = `for word; do case $word in -* | KILL | [0-9]*) ;; *) break ;; esac; done
echo "\${word##*/}" >>"$SESSION/called"; exit 124`

const root = temporaryFolder()
const SESSION = `${root}/session`
const moved = (script: string) => script.replace(/\/(etc|var|opt|run|usr)\/|\/proc\/\[/g, `${root}$&`)
const program = (path: string, body: string) => writeFileSync(path, `#!/bin/sh\n${body}\n`, { mode: 0o755 })

const programs = (missing: string[]) => {
  const folder = `${root}/without-${missing.join('-')}`
  if (!mkdirSync(folder, { recursive: true })) return folder
  for (const name of FILTERS.split(' ')) symlinkSync(which.sync(name), `${folder}/${name}`)
  for (const [name, body] of Object.entries(STUBS))
    if (!missing.includes(name)) program(`${folder}/${name}`, `echo ${name} >>"$SESSION/called"\n${body}`)
  if (missing.length) symlinkSync(which.sync('timeout'), `${folder}/timeout`)
  else program(`${folder}/timeout`, TIMEOUT)
  program(`${folder}/sleep`, '')
  return folder
}

mkdirSync(SESSION)
mkdirSync(`${root}/run/systemd/system`, { recursive: true })
writeFileSync(`${SESSION}/functions`, `CLIENT_PORT=2379 PROBE_TIMEOUT=1\n${moved(shellFunctions())}`)

const runWithout = (missing: string[], host: HostSpec, query: string) => {
  const { script, read } = batch(host, [query])
  writeFileSync(`${SESSION}/called`, '')
  writeFileSync(`${SESSION}/run`, `. "$SESSION/functions"\n${moved(script)}`)
  const env = { PATH: programs(missing), SESSION, LC_ALL: 'C' }
  const { stdout } = spawnSync('/bin/sh', [`${SESSION}/run`], {
    env,
    cwd: root,
    encoding: 'utf8',
    timeout: 60_000,
  })
  const called = readFileSync(`${SESSION}/called`, 'utf8').match(/.+/g) ?? []
  rmSync(`${SESSION}/called`)
  return { answer: read(stdout).get(query), called: [...new Set(called)] }
}

const answersTo = (host: HostSpec, query: string): Record<Fault, unknown> => {
  const { answer, called = [] } = query.startsWith('output ') ? runWithout([], host, query) : {}
  if (called.length)
    return { 'a timeout': answer, 'a missing program': runWithout(called, host, query).answer }
  return {
    'a timeout': readError(host, query, 'a command did not finish within 60 s'),
    'a missing program': exitsWith(127, host, 'output cat', `${SESSION}/run: 1: cat: not found`),
  }
}

const known = new Map<string, Record<Fault, unknown>>()

/** A read that calls none of `STUBS` fails as a whole. */
export const answerDuring = (fault: Fault, host: HostSpec, query: string): unknown =>
  known.getOrInsertComputed(`${host.name} ${query}`, () => answersTo(host, query))[fault]
