import { spawn } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../lab/paths.ts'

/** A secret by name, in every form in which it could show up. */
export type Needle = { name: string; forms: Buffer[] }

/** What stays of some bytes in base64 wherever in a longer text they begin: one string for each of three places. */
const inBase64 = (bytes: Buffer): string[] =>
  [0, 1, 2].map(before => {
    const text = Buffer.concat([Buffer.alloc(before), bytes]).toString('base64')
    return text.slice(Math.ceil((before * 8) / 6), Math.floor(((before + bytes.length) * 8) / 6))
  })

/** PEM breaks its lines anywhere, but not twice within so little: one half is always whole. */
const halves = (text: string): string[] =>
  text.length < 40 ? [text] : [text.slice(0, text.length / 2), text.slice(text.length / 2)]

/** All forms of some secret bytes: as they are, in hex, in base64, and in base64 of a text with that. Pure. */
export const formsOf = (secret: Buffer): Buffer[] => {
  const once = inBase64(secret).flatMap(halves)
  const hex = secret.toString('hex')
  const twice = once.flatMap(text => inBase64(Buffer.from(text)))
  return [secret, ...[hex, hex.toUpperCase(), ...once, ...twice].map(text => Buffer.from(text))]
}

/** 32 bytes of a private key that nobody else may know, whatever file they lie in (RFC 7518 section 6). */
export const keyBytes = (pem: string, passphrase?: string): Buffer => {
  const { d, p } = createPrivateKey({ key: pem, passphrase }).export({ format: 'jwk' })
  // A prime gives an RSA key away, and is what all its forms have as it is.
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

/** Looks for all forms at once, since a disk is long; gives the names of the secrets that a text has in it. Pure. */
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

/** Programs and databases of others are larger than whatever a runbook writes. */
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

/** Whether everybody on that machine may read it, going by its own mode alone. */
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

/** What is found in the files below a directory that `which` chooses, as `NAME in PATH`, and how many those are. */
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

/** What was in the processes of this machine and of the lab's hosts while they were watched. */
export type Watched = {
  /** `sudo password in the cmdline of ssh (4711)`. */
  hits: string[]
  /** How often all of them were looked at, and how many different texts that gave. */
  rounds: number
  texts: number
}

/** Looks at every process each millisecond or so from now on; secrets may be known only afterwards. The first stop counts. */
export const watchProcesses = (): { stop: (needles: Needle[]) => Promise<Watched> } => {
  const child = spawn('node', ['--import', 'tsx', `${ROOT}test/reliability/security/processes.ts`], {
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
