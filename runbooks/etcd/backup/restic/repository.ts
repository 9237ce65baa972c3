import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { type Advice, failed, Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { readableBySsh } from '../../../../lib/ssh/key-files.ts'
import { lastLinesOf } from '../../../../lib/ssh/last-lines.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { limiter } from '../../../../lib/util/functions.ts'
import { command } from '../../../../lib/util/quote.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { dataTimeout } from '../../inventory/data-timeout.ts'
import type { Elsewhere } from '../../inventory/schema/elsewhere.ts'
import { environmentOf, resticFlags } from './credentials.ts'

// Runs restic on the operator's machine, so a repository can be read when no host is left.

/** Seconds for a first answer. restic itself retries for up to 15 minutes. */
export const OPEN_TIMEOUT = 30

/** The first release with repository format 2, which compresses. */
export const OLDEST_RESTIC = '0.14.0'
export const INSTALL_RESTIC =
  'install a current binary as /usr/local/bin/restic on that machine. See “Install a newer restic” in docs/restic.md'

const AGAIN = 'then run the same command again'
const CHECK_ACCESS = `check backup.elsewhere and this machine's connection to the server, ${AGAIN}`
/** restic before 0.17 exits with 1 after every error. Each backend has its own text. */
const MISSING =
  /(open config file|Stat\(<config).{0,1000}(does(n't| not) exist|no such file or directory|not ?found)/i
const DENIED = /signature we calculated|Access Key Id you provided|Access Denied|401 Unauthorized/i
const DAMAGED = /ciphertext verification failed|invalid data returned|not found in (repository|index)|<data\//

const explain = (errors: string, { passwordFile, environmentFile, knownHostsFile }: Elsewhere) => {
  if (/wrong password/.test(errors))
    return {
      kind: 'wrong-password',
      because: 'the password is wrong',
      next: `correct ${passwordFile}, ${AGAIN}`,
    }
  if (/unsupported repository version/.test(errors))
    return { because: 'restic on this machine is too old for the repository', next: INSTALL_RESTIC }
  if (DENIED.test(errors))
    return {
      because: 'the server refuses the credentials',
      next: `correct ${environmentFile ?? 'backup.elsewhere.environmentFile'}, ${AGAIN}`,
    }
  if (knownHostsFile && !existsSync(knownHostsFile) && /ssh|sftp/.test(errors))
    return {
      because: `${knownHostsFile} is missing`,
      next: [`create that file, ${AGAIN}:`, runbookCommand('init')],
    }
  if (/Host key verification failed/.test(errors))
    return {
      because: "the server's host key is unknown or has changed",
      next: `verify the host key and put it in ${knownHostsFile}, ${AGAIN}`,
    }
  if (/signed by unknown authority/.test(errors))
    return {
      because: "this machine does not trust the CA of the server's certificate",
      next: `follow “Trust a private CA” in docs/restic.md, ${AGAIN}`,
    }
  if (/x509: /.test(errors))
    return { next: `check the server's certificate, its name in backup.elsewhere, and the clocks, ${AGAIN}` }
  if (/already locked/.test(errors))
    return { because: 'the repository is locked', next: 'see docs/restic.md, “Remove a lock”' }
  if (DAMAGED.test(errors))
    return {
      because: 'stored data is damaged or unreadable. A damaged index affects all copies',
      next: 'see docs/restic.md, “Repair a repository”',
    }
  // restic 0.14 can exit before it prints the error of ssh.
  if (/unable to start the sftp session/.test(errors))
    return { because: 'ssh cannot connect, or the ssh key or the host key is wrong', next: CHECK_ACCESS }
  return { kind: MISSING.test(errors) ? 'no-repository' : undefined, next: CHECK_ACCESS }
}

type Options = { timeout: number; onTimeout: Advice; cwd?: string; stdout?: (bytes: Buffer) => void }

/** Runs restic, and returns its output unless `stdout` takes it. `timeout` is in seconds. @throws Problem exit 1 or 2 */
export const restic = async (settings: Elsewhere, words: string[], options: Options): Promise<string> => {
  const chunks: Buffer[] = []
  const { timeout, onTimeout, cwd, stdout = bytes => chunks.push(bytes) } = options
  const env = Object.fromEntries([
    ['GOGC', '20'], // A download of 300 MB then needs 115 MB of memory, not 160 MB.
    ...Object.entries(process.env).filter(([name]) => !name.startsWith('RESTIC_')),
    ...environmentOf(settings).map(([name, value]) => [name, String(value.reveal())]),
  ])
  // In its own process group, restic survives the first Ctrl-C, and its ssh ends with it.
  const child = spawn('restic', [...words, ...resticFlags(settings, readableBySsh)], {
    env,
    cwd,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  await once(child, 'spawn').catch(({ code }) => {
    const fault = code === 'ENOENT' ? 'is not installed' : `cannot start (${code})`
    throw failed(`restic ${fault} on this machine`, {
      because: `backup.elsewhere needs restic ${OLDEST_RESTIC} or newer`,
      next: [`install restic, ${AGAIN}. On Debian:`, command('sudo apt-get install restic')],
    })
  })
  const kill = () => {
    if (child.exitCode === null && !child.signalCode) process.kill(-child.pid!, 'SIGKILL')
  }
  const deadline = AbortSignal.timeout(timeout * 1000)
  deadline.addEventListener('abort', kill)
  process.once('exit', kill)
  let errors = ''
  child.stderr.on('data', text => {
    errors += text
    // restic 0.18 keeps retrying after these answers of an S3 server.
    if (words[0] === 'cat' && (MISSING.test(errors) || DENIED.test(errors))) kill()
  })
  const closed = once(child, 'close')
  try {
    for await (const bytes of child.stdout) stdout(bytes)
    await closed
  } finally {
    kill()
    process.off('exit', kill)
  }
  if (child.exitCode === 0) return String(Buffer.concat(chunks))
  throw failed(`Cannot use the restic repository ${settings.repository}`, {
    output: lastLinesOf(errors.replaceAll('\r', ''), 5) || undefined,
    state: 'the data and the local backups are unchanged',
    // restic can retry after a certificate error, so that cause also explains a timeout.
    ...(deadline.aborted && !/x509: /.test(errors)
      ? { because: `restic did not finish within ${timeout} s`, next: onTimeout }
      : explain(errors, settings)),
  })
}

const QUICK = { timeout: OPEN_TIMEOUT, onTimeout: CHECK_ACCESS }

/** Undefined if the repository is missing. @throws Problem exit 1 if the server does not answer, or if the password is wrong */
export const repositoryId = async (settings: Elsewhere): Promise<string | undefined> => {
  try {
    return (
      /"id": ?"(\w+)"/.exec(await restic(settings, ['cat', 'config', '--no-lock'], QUICK))?.[1] ?? 'unknown'
    )
  } catch (error) {
    if (!(error instanceof Problem) || error.kind !== 'no-repository') throw error
  }
}

/** A repository that had copies is missing. Only 08-backup asks, because the --yes of a nightly job must not agree. */
export const confirmNewRepository = async (
  { traits, agree }: Run,
  { repository }: Elsewhere,
): Promise<void> => {
  const gone = `${repository} is gone, with all earlier copies`
  const because = 'its volume may not be mounted, and a later mount would hide new copies'
  if (traits.managesBackups && traits.appliesInventory !== 'whole')
    return agree(`${gone}. Check first that its volume is mounted. Create an empty repository?`)
  const next = [
    'mount it on its server. Then copy again, or create an empty repository:',
    runbookCommand('08-backup'),
  ]
  throw refused(gone, { because, state: 'all earlier steps are done', next })
}

const oneAtATime = limiter(1)

/** Creates a missing repository. Members never do this, because two `restic init` at the same time damage it. */
export const createRepository = (settings: Elsewhere): Promise<void> =>
  oneAtATime(async () => {
    if (!(await repositoryId(settings))) await restic(settings, ['init'], QUICK)
  })

type ResticSnapshot = { id: string; time: string; tags: string[] }

/** The cluster's restic snapshots with one of these tags, the newest first. A missing repository has none. */
export const resticSnapshots = async (cluster: ClusterSpec, settings: Elsewhere, ...tags: string[]) => {
  if (!(await repositoryId(settings))) return []
  const words = [
    'snapshots',
    '--json',
    '--no-lock',
    ...tags.map(tag => `--tag=cluster=${cluster.name},${tag}`),
  ]
  const found: ResticSnapshot[] = JSON.parse(await restic(settings, words, dataTimeout(cluster))) ?? []
  return found.sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
}
