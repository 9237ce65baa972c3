import { createHash, createPrivateKey, X509Certificate } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { $ } from 'zx'
import { attempt } from '../../../lib/util/functions.ts'

/** What a path is: `link:TARGET`, or `file:SHA256`; a path that is not there has none. */
export type Tree = Map<string, string>

/** Where runbooks put files; paths within the changes that a host has made to its image. */
const MANAGED = [
  'etc/etcd',
  'etc/default/etcd',
  'etc/haproxy/haproxy.cfg',
  'etc/haproxy/ssl',
  'etc/hosts',
  'etc/profile.d',
  'etc/systemd/system',
  'opt',
  'usr/local/bin',
  'usr/local/lib',
  'usr/local/sbin',
]

/** Names that only exist on the way: staged, kept for a moment, or put aside; nobody reads them. */
const ASIDE = /(^|\/)\.[^/]*(\.new|\.previous|\.previous\.none|\.previous\.new)(\/|$)|\.part$/

// Of a host that runs, something may go away while it is looked at.
const under = (root: string, path: string): string[] => {
  const full = join(root, path)
  if (!lstatSync(full, { throwIfNoEntry: false })?.isDirectory()) return [path]
  return (attempt(() => readdirSync(full)) ?? []).flatMap(name => under(root, join(path, name)))
}

const whatIs = (full: string): string | undefined => {
  const stat = lstatSync(full, { throwIfNoEntry: false })
  if (stat?.isSymbolicLink()) return `link:${readlinkSync(full)}`
  // Overlay's mark of a file that was deleted is a device (kernel docs, overlayfs).
  const content = stat?.isFile() && attempt(() => readFileSync(full))
  return content ? `file:${createHash('sha256').update(content).digest('hex')}` : undefined
}

/** The managed files in a host's changes. */
export const managedIn = (changes: string): Tree =>
  new Map(
    MANAGED.flatMap(path => under(changes, path))
      .filter(path => !ASIDE.test(path))
      .flatMap(path => {
        const what = whatIs(join(changes, path))
        return what ? [[path, what] as const] : []
      }),
  )

/** Directories in which a key does not fit the certificate beside it, or one of the two is missing or no good. */
export const brokenPairs = (changes: string, tree: Tree): string[] =>
  [...tree.keys()]
    .filter(path => /\/tls\.(key|pem)$/.test(path))
    .flatMap(path => {
      const key = join(changes, path)
      try {
        const certificate = new X509Certificate(readFileSync(key.replace(/[^/]*$/, 'tls.crt')))
        if (certificate.checkPrivateKey(createPrivateKey(readFileSync(key)))) return []
        return [`${path} is not the key of the certificate beside it`]
      } catch (error) {
        return [`${path} or the certificate beside it can't be read: ${(error as Error).message}`]
      }
    })

export type Examined = { tree: Tree; broken: string[] }

/** What the copy of a disk has, as a host finds it that boots from it: with its journal replayed (ext4(5)). */
export const examine = async (file: string): Promise<Examined> => {
  const place = `${file}.mounted`
  await mkdir(place, { recursive: true })
  await $`mount -o loop ${file} ${place}`
  try {
    const tree = managedIn(`${place}/changes`)
    return { tree, broken: brokenPairs(`${place}/changes`, tree) }
  } finally {
    await $`umount ${place}`
    await rm(file)
    await rm(place, { recursive: true })
  }
}

/** Everything that a path has been seen to be, as programs saw it; `absent` is one of them. */
export type Known = Map<string, Set<string>>

const ABSENT = 'absent'
const EMPTY = 'file:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

/** Takes in what programs see now: a path is old, new, or was not there yet. */
export const learn = (known: Known, tree: Tree): void => {
  for (const [path, what] of tree) {
    const all = known.get(path) ?? new Set([ABSENT])
    known.set(path, all.add(what))
  }
}

/** Files of a disk after a power cut that are neither of what they have ever been: torn, emptied or mixed. Pure. */
export const tornIn = (found: Tree, known: Known): string[] =>
  [...found].flatMap(([path, what]) => {
    const all = known.get(path)
    if (all?.has(what)) return []
    if (what === EMPTY) return [`${path} is empty`]
    return [`${path} is neither old nor new${all ? '' : '; nobody has ever seen it'}`]
  })

/**
 * Files that a step had reported as done before, and that the disk does not have: they are missing or older. Pure.
 * @param done what programs saw when the last step on this host had ended, and have seen ever since
 */
export const lostIn = (found: Tree, done: Tree): string[] =>
  [...done].flatMap(([path, what]) =>
    found.get(path) === what
      ? []
      : [`${path} was done, and its ${found.has(path) ? 'older content is back' : 'name is gone'}`],
  )

/**
 * What programs saw once all steps begun on a host had ended; `spoilt` when one had begun again before they looked, so
 * that what was done `before` is all that is sure.
 */
export type Look = { tree: Tree; at: number; spoilt: boolean; before: Tree }

/** Follows the steps of one host, whose events come in order but late; times are ms since the epoch. */
export type Steps = { underWay: number; look: Look | undefined }

/** A step begins: what is seen from then on may be half of it. */
export const begins = (steps: Steps, at: number): void => {
  if (steps.look && at <= steps.look.at) steps.look.spoilt = true
  steps.underWay++
}

/** A step has ended; `tree` is what programs see by then, `at` when it was looked at to the end. */
export const ends = (steps: Steps, tree: Tree, at: number): void => {
  steps.underWay = Math.max(0, steps.underWay - 1)
  if (!steps.underWay) steps.look = { tree, at, spoilt: false, before: doneBy(steps.look) }
}

/** What was done as of a look, by the newest that nothing has spoilt since. */
export const doneBy = (look: Look | undefined): Tree => (look?.spoilt ? look.before : look?.tree) ?? new Map()
