import { spawn } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../lab/paths.ts'

/** A secret by name, in every form in which it could show up. */
export type Needle = { name: string; forms: Buffer[] }

/** The base64 forms of some bytes, for each of the three alignments. */
const inBase64 = (bytes: Buffer): string[] =>
  [0, 1, 2].map(before => {
    const text = Buffer.concat([Buffer.alloc(before), bytes]).toString('base64')
    return text.slice(Math.ceil((before * 8) / 6), Math.floor(((before + bytes.length) * 8) / 6))
  })

/** A PEM line break can split only one of the two halves. */
const halves = (text: string): string[] =>
  text.length < 40 ? [text] : [text.slice(0, text.length / 2), text.slice(text.length / 2)]

/** All forms of some secret bytes: as they are, in hex, in base64, and in base64 of a text with that. Pure. */
export const formsOf = (secret: Buffer): Buffer[] => {
  const once = inBase64(secret).flatMap(halves)
  const hex = secret.toString('hex')
  const twice = once.flatMap(text => inBase64(Buffer.from(text)))
  return [secret, ...[hex, hex.toUpperCase(), ...once, ...twice].map(text => Buffer.from(text))]
}

/** 32 secret bytes of a private key, independent of its file format (RFC 7518, section 6). */
export const keyBytes = (pem: string, passphrase?: string): Buffer => {
  const { d, p } = createPrivateKey({ key: pem, passphrase }).export({ format: 'jwk' })
  // A prime reveals an RSA key, and appears unchanged in all formats.
  return Buffer.from((p ?? d) as string, 'base64url').subarray(0, 32)
}

/** Forms by their first four bytes, and which two bytes any of them begins with; none is shorter than four. */
type Index = { pairs: Uint8Array; starts: Map<number, [name: string, form: Buffer][]> }

const indexed = (needles: Needle[]): Index => {
  const index: Index = { pairs: new Uint8Array(0x10000), starts: new Map() }
  for (const { name, forms } of needles)
    for (const form of forms) {
      const start = form.readUInt32BE(0)
      index.pairs[form.readUInt16BE(0)] = 1
      index.starts.set(start, [...(index.starts.get(start) ?? []), [name, form]])
    }
  return index
}

/** Searches for all forms in one pass, and returns the names of the secrets found. */
export const finder = (needles: Needle[]): ((text: Buffer) => string[]) => {
  const { pairs, starts } = indexed(needles)
  return text => {
    const names = new Set<string>()
    for (let at = 0; at + 4 <= text.length; at++) {
      if (!pairs[(text[at]! << 8) | text[at + 1]!]) continue
      for (const [name, form] of starts.get(text.readUInt32BE(at)) ?? [])
        if (form.equals(text.subarray(at, at + form.length))) names.add(name)
    }
    return [...names]
  }
}

/** Skip binaries and databases, which are larger than any generated file. */
const MOST = 4 * 1024 * 1024

const entries = (directory: string): string[] => {
  try {
    return readdirSync(directory)
  } catch {
    return []
  }
}

const attributes = (path: string): Stats | undefined => {
  try {
    return lstatSync(path)
  } catch {
    return undefined
  }
}

/** Whether the file's own mode is world-readable. */
const isOpen = ({ mode }: Stats): boolean => (mode & 0o004) !== 0

/** Files of some size below a directory, not beyond links nor on other file systems than its own. */
export const filesBelow = function* (
  directory: string,
  device = attributes(directory)?.dev,
): Generator<[string, Stats]> {
  for (const name of entries(directory)) {
    const path = join(directory, name)
    const stat = attributes(path)
    if (!stat || stat.dev !== device) continue
    if (stat.isDirectory()) yield* filesBelow(path, device)
    else if (stat.isFile() && stat.size <= MOST) yield [path, stat]
  }
}

/** Scans the files that `which` selects. Returns hits as `NAME in PATH`, and the number of files. */
export const searchFiles = (
  directory: string,
  find: (text: Buffer) => string[],
  which: (stat: Stats) => boolean = isOpen,
): { hits: string[]; files: number } => {
  const result = { hits: [] as string[], files: 0 }
  for (const [path, stat] of filesBelow(directory)) {
    if (!which(stat)) continue
    result.files++
    result.hits.push(...find(readFileSync(path)).map(name => `${name} in ${path}`))
  }
  return result
}

/** The result of the process scan. */
export type Watched = {
  /** `sudo password in the cmdline of ssh (4711)`. */
  hits: string[]
  /** The number of scans, and of distinct texts. */
  rounds: number
  texts: number
}

/** Scans all processes about once a millisecond, until the first stop. The secrets are given at the end. */
export const watchProcesses = (): { stop: (needles: Needle[]) => Promise<Watched> } => {
  const child = spawn('node', [`${ROOT}test/reliability/security/processes.ts`], {
    cwd: ROOT,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  let said = ''
  child.stdout.setEncoding('utf8').on('data', text => {
    said += text
  })
  const closed = new Promise(resolve => child.once('close', resolve))
  let ended: Promise<Watched> | undefined
  const stop = async (needles: Needle[]): Promise<Watched> => {
    child.stdin.end(
      JSON.stringify(
        needles.map(({ name, forms }) => ({ name, forms: forms.map(form => form.toString('base64')) })),
      ),
    )
    await closed
    return JSON.parse(said) as Watched
  }
  return {
    stop: needles => {
      ended ??= stop(needles)
      return ended
    },
  }
}
