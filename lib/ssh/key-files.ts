import { chmodSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { attempt } from '../util/functions.ts'
import { scratchDirectory } from '../util/scratch.ts'
import { decodeText } from '../util/typed-text.ts'

// ssh cannot read a pasted key: one with CRLF, a byte order mark, indentation, or no last newline.

/** The text of a private key or of known_hosts, as ssh needs it. @throws Problem exit 2 if it is not UTF-8 */
export const keyText = (bytes: Uint8Array, path: string): string => {
  const lines = decodeText(bytes, path).trimEnd().split('\n')
  // A key must start in the first line. known_hosts keeps its line numbers, because errors name them.
  return `${lines.map(line => line.trim()).join('\n')}\n`.replace(/^\n+(?=-----)/, '')
}

const copies = new Map<string, string>()

/** The file for ssh: this file, or a temporary copy with its `keyText`. ssh itself reports a file that cannot be read. */
export const readableBySsh = (path: string): string => {
  const bytes = attempt(() => readFileSync(path))
  const text = bytes && attempt(() => keyText(bytes, path))
  // restic cannot pass a path with a quote on to ssh.
  if (!text?.trim() || (text === String(bytes) && !/["']/.test(path))) return path
  return copies.getOrInsertComputed(`${path}\0${text}`, () => {
    const copy = join(scratchDirectory(), basename(path).replace(/["']/g, ''))
    writeFileSync(copy, text, { mode: 0o600 })
    // ssh refuses a key that others can read, unless it belongs to another user.
    const { uid, mode } = statSync(path)
    if (uid === process.getuid?.()) chmodSync(copy, mode)
    // ssh looks for these files next to a key.
    for (const ending of ['.pub', '-cert.pub']) symlinkSync(resolve(path + ending), copy + ending)
    return copy
  })
}

/** ssh splits the value of an option at spaces, and interprets quotes (ssh_config(5)). */
export const oneValue = (text: string): string =>
  /[\s"'\\]/.test(text) ? `"${text.replace(/["\\]/g, '\\$&')}"` : text

/** A path as the value of an option, in which ssh would expand `%`. */
export const literalPath = (path: string): string => oneValue(path.replaceAll('%', '%%'))
