import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { runLocally } from '../util/local.ts'
import { linesOf } from '../util/text.ts'
import { sshArguments } from './arguments.ts'
import { readableBySsh } from './key-files.ts'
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
  const asRead = (file: string) => (file === target.knownHostsFile ? readableBySsh(file) : file)
  const keys = files.flatMap(file =>
    [...runLocally('ssh-keygen', '-l', '-F', name, '-f', asRead(file)).stdout.matchAll(ENTRY)].map(
      ([, line, fingerprint]) => ({
        file,
        line: Number(line),
        fingerprint: fingerprint!,
      }),
    ),
  )
  return { name, keys }
}

/** `key` has the type and the key, as in a known_hosts file. */
export type HostKey = { key: string; fingerprint: string }

/** In the order in which ssh prefers them. */
const KEY_TYPES = ['ssh-ed25519', ...[256, 384, 521].map(bits => `ecdsa-sha2-nistp${bits}`), 'ssh-rsa']
const KEY_LINE = /^\s*(?:(@\S+)\s+)?[^\s#@]\S*\s+(\S+)\s+([A-Za-z0-9+/]{40,4000}={0,2})(?:\s|$)/

/** The keys of the lines that have this marker, or none. Names and comments are dropped. */
const keysIn = (lines: string[], marker?: '@revoked'): HostKey[] =>
  KEY_TYPES.flatMap(wanted =>
    lines.flatMap(line => {
      const [, found, type, blob] = KEY_LINE.exec(line) ?? []
      if (!blob || type !== wanted || found !== marker) return []
      const digest = hash('sha256', Buffer.from(blob, 'base64'), 'base64')
      return { key: `${type} ${blob}`, fingerprint: `SHA256:${digest.replace('=', '')}` }
    }),
  )

/** The keys of a host that the operator's ssh trusts, and those that it has revoked. */
export const trustedKeys = (target: SshTarget) => {
  const { name, keys } = knownKeys(target)
  const lines = keys.map(({ file, line }) => readFileSync(file, 'utf8').split('\n')[line - 1] ?? '')
  const revoked = new Set(keysIn(lines, '@revoked').map(({ fingerprint }) => fingerprint))
  return { name, revoked, trusted: keysIn(lines).filter(({ fingerprint }) => !revoked.has(fingerprint)) }
}

/** The keys that a host presents. Nothing has verified them. */
export const scanKeys = ({ host, port = 22 }: SshTarget): HostKey[] =>
  keysIn(linesOf(runLocally('ssh-keyscan', '-T', '5', '-p', String(port), '--', host).stdout))
