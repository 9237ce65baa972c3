import { runLocally } from '../util/local.ts'
import { linesOf } from '../util/text.ts'
import { sshArguments } from './arguments.ts'
import type { SshTarget } from './target.ts'

/** A host key's fingerprint, as OpenSSH prints it. */
export const FINGERPRINT = /SHA256:[A-Za-z0-9+/]{43}/g

/** An entry in a known_hosts file. `line` starts at 1. */
type KnownKey = { file: string; line: number; fingerprint: string }

const ENTRY = new RegExp(`^# Host \\S+ found: line (\\d+).*\\n\\S+ \\S+ (${FINGERPRINT.source})`, 'gm')

/**
 * The name under which ssh looks up a host, and the keys that it finds. Both follow from the inventory and the operator's
 * ssh configuration. ssh's error output also names a file, but a server can write any text there.
 */
export const knownKeys = (target: SshTarget): { name: string; keys: KnownKey[] } => {
  const lines = linesOf(runLocally('ssh', '-G', sshArguments(target, ':')).stdout)
  const setting = (key: string) => lines.find(line => line.startsWith(`${key} `))?.slice(key.length + 1)
  const host = setting('hostname') ?? target.host
  const port = setting('port') ?? '22'
  // sshd(8), SSH_KNOWN_HOSTS FILE FORMAT
  const name = setting('hostkeyalias') ?? (port === '22' ? host : `[${host}]:${port}`)
  const files = [
    ...(target.knownHostsFile ? [target.knownHostsFile] : (setting('userknownhostsfile')?.split(' ') ?? [])),
    ...(setting('globalknownhostsfile')?.split(' ') ?? []),
  ]
  const keys = files.flatMap(file =>
    [...runLocally('ssh-keygen', '-l', '-F', name, '-f', file).stdout.matchAll(ENTRY)].map(
      ([, line, fingerprint]) => ({
        file,
        line: Number(line),
        fingerprint: fingerprint!,
      }),
    ),
  )
  return { name, keys }
}
