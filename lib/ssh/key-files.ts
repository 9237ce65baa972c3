import { chmodSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { attempt } from '../util/functions.ts'
import { scratchDirectory } from '../util/scratch.ts'
import { decodeText } from '../util/typed-text.ts'

// ssh cannot read a pasted key: one with CRLF, a byte order mark, indentation, or no last newline.

/** The text of a private key or of known_hosts, as ssh needs it. @throws Problem exit 2 if it is not UTF-8 */
export const keyText = (bytes: Uint8Array, path: string): string =>
  `${decodeText(bytes, path)
    .trim()
    .split('\n')
    .map(line => line.trim())
    .join('\n')}\n`

const copies = new Map<string, string>()

/** The file for ssh: this file, or a temporary copy with its `keyText`. ssh itself reports a file that cannot be read. */
export const readableBySsh = (path: string): string => {
  const bytes = attempt(() => readFileSync(path))
  const text = bytes && attempt(() => keyText(bytes, path))
  if (!text?.trim() || text === String(bytes)) return path
  return copies.getOrInsertComputed(`${path}\0${text}`, () => {
    const copy = join(scratchDirectory(), basename(path))
    writeFileSync(copy, text)
    // ssh must still refuse a key that others can read.
    chmodSync(copy, statSync(path).mode)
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
