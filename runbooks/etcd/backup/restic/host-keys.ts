import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Options } from '../../../../lib/cli/options.ts'
import { prompter } from '../../../../lib/cli/prompts.ts'
import { type Advice, refused, runbookCommand, unreachable, usage } from '../../../../lib/errors/problem.ts'
import { loginByHand } from '../../../../lib/ssh/arguments.ts'
import { type HostKey, scanKeys, trustedKeys } from '../../../../lib/ssh/known-hosts.ts'
import { SHOW_FINGERPRINTS } from '../../../../lib/ssh/login-errors.ts'
import type { SshTarget } from '../../../../lib/ssh/target.ts'
import { command } from '../../../../lib/util/quote.ts'
import { scratchDirectory } from '../../../../lib/util/scratch.ts'
import type { RunSpec } from '../../inventory/run-state.ts'
import { type Elsewhere, sftpServer } from '../../inventory/schema/elsewhere.ts'
import { repositoriesOf } from './credentials.ts'
import { createFiles, isMissing, type NewFile, NOTHING_WRITTEN, shown } from './new-files.ts'

// Creates a missing knownHostsFile. A server's own answer is never a reason to trust its key.

type Trust = {
  /** The values of --fingerprint. */
  fingerprints?: string[]
  /** The arguments of init.ts for the advice, without --fingerprint. */
  initWords?: string[]
}

/** The name under which a member looks up the server: sshd(8), SSH_KNOWN_HOSTS FILE FORMAT. */
const nameOf = ({ host, port = 22 }: SshTarget) => (port === 22 ? host : `[${host}]:${port}`)

const described = ({ key, fingerprint }: HostKey) => `${fingerprint} (${key.split(' ')[0]})`

const howToTrust = (server: SshTarget, { initWords = [] }: Trust): Advice => [
  SHOW_FINGERPRINTS,
  'Write one of them in place of FINGERPRINT:',
  runbookCommand('init', initWords, '--fingerprint', 'FINGERPRINT'),
  'Or accept the key in your own ssh, and then run your command again. This login may fail:',
  command(loginByHand(server)),
]

/** The keys to trust for a server, and the name under which the operator's own ssh looks it up. */
const keysToTrust = async (server: SshTarget, trust: Trust): Promise<{ alias: string; keys: HostKey[] }> => {
  const { fingerprints = [] } = trust
  const { name: alias, trusted, revoked } = trustedKeys(server)
  const [name, state] = [nameOf(server), NOTHING_WRITTEN]
  const given = (keys: HostKey[]) => keys.filter(({ fingerprint }) => fingerprints.includes(fingerprint))
  if (given(trusted).length) return { alias, keys: given(trusted) }
  if (trusted.length && !fingerprints.length) return { alias, keys: trusted }

  const presented = scanKeys(server).filter(({ fingerprint }) => !revoked.has(fingerprint))
  if (given(presented).length) return { alias, keys: given(presented) }
  // The fingerprint can be that of the second server.
  if (trusted.length) return { alias, keys: trusted }
  const [key] = presented
  if (!key)
    throw unreachable(`The backup server ${name} presents no usable host key`, {
      because: revoked.size
        ? 'your known_hosts has revoked its key, or it does not answer'
        : 'its sshd does not answer',
      state,
      next: [
        'check its address and its port in the repository. Then try a login:',
        command(loginByHand(server)),
      ],
    })
  const { hasTerminal, agree } = prompter({ yes: false }, '')
  if (fingerprints.length)
    throw refused(`No host key of the backup server ${name} matches --fingerprint`, {
      because: `it presents ${described(key)}`,
      state,
      next: [
        'check the address in the repository. For two servers, give both fingerprints. To compare,',
        SHOW_FINGERPRINTS,
      ],
    })
  if (!hasTerminal)
    throw usage(`The host key of the backup server ${name} is not known yet`, {
      because: `it presents ${described(key)}, and there is no terminal to ask you`,
      state,
      next: howToTrust(server, trust),
    })
  await agree(
    `The backup server ${name} presents the host key\n${described(key)}\nCompare it with the output of this command on that server:\n${SHOW_FINGERPRINTS[1].command}\nTrust this key?`,
  )
  return { alias, keys: [key] }
}

/** The missing knownHostsFiles of these repositories. It writes nothing. @throws Problem exit 2, 3, 5 or 130 */
export const missingKnownHosts = async (repositories: Elsewhere[], trust: Trust = {}): Promise<NewFile[]> => {
  const found = new Map<string, Awaited<ReturnType<typeof keysToTrust>>>()
  const files = new Map<string, Set<string>>()
  for (const { repository, knownHostsFile } of repositories) {
    const server = sftpServer(repository)
    if (!server || !isMissing(knownHostsFile!)) continue
    if (!found.has(nameOf(server))) found.set(nameOf(server), await keysToTrust(server, trust))
    files.getOrInsert(knownHostsFile!, new Set()).add(nameOf(server))
  }
  const used = [...found.values()].flatMap(({ keys }) => keys.map(({ fingerprint }) => fingerprint))
  const unused = trust.fingerprints?.find(fingerprint => !used.includes(fingerprint))
  if (unused && !found.size)
    throw usage('--fingerprint has no effect', {
      because: 'no SFTP server with a known address lacks its knownHostsFile',
      next: 'leave it out',
    })
  if (unused)
    throw refused(`No host key of ${[...found.keys()].join(' or ')} matches --fingerprint ${unused}`, {
      state: NOTHING_WRITTEN,
      next: ['check the address in the repository. To compare,', SHOW_FINGERPRINTS],
    })
  return [...files].map(([path, names]) => {
    const entries = [...names].flatMap(name => {
      const { alias, keys } = found.get(name)!
      return keys.map(key => ({ name, key, hosts: [...new Set([name, alias])].join() }))
    })
    return {
      path,
      text: entries.map(({ hosts, key }) => `${hosts} ${key.key}\n`).join(''),
      mode: 0o600,
      about: entries.map(({ name, key }) => `trusts ${name} with the host key ${described(key)}`).join('\n'),
    }
  })
}

/** For the `prepare` of a runbook that opens the repositories. A dry run uses temporary files. */
export const ensureKnownHosts = async (cluster: RunSpec, { dryRun }: Pick<Options, 'dryRun'>) => {
  // A clone without the password needs a copy of secrets/, and no question.
  const usable = repositoriesOf(cluster).filter(({ passwordFile }) => existsSync(passwordFile))
  for (const file of await missingKnownHosts(usable)) {
    const path = dryRun ? join(scratchDirectory(), basename(file.path)) : file.path
    createFiles([{ ...file, path }])
    const moved = <Section extends { knownHostsFile?: string }>(section: Section): Section =>
      section.knownHostsFile === file.path ? { ...section, knownHostsFile: path } : section
    const elsewhere = moved(cluster.backup.elsewhere!)
    cluster.override('backup', { elsewhere: { ...elsewhere, pki: elsewhere.pki && moved(elsewhere.pki) } })
    console.error(`${dryRun ? 'Would create' : 'Created'} ${shown(file.path)}, which ${file.about}`)
  }
}
