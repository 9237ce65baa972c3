import { createHash, createPrivateKey, X509Certificate } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { $ } from 'zx'
import { attempt } from '../../../lib/util/functions.ts'

/** What a path is: `link:TARGET`, or `file:SHA256`; a path that is not there has none. */
export type Tree = Map<string, string>

/** The managed paths, relative to a host's overlay. */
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

/** Temporary names that no service reads. */
const ASIDE = /(^|\/)\.[^/]*(\.new|\.previous|\.previous\.none|\.previous\.new)(\/|$)|\.part$/

// On a running host, a file can disappear during the scan.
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

/** `put_pair` fills a directory such as `.peer-8b4ecfb6`, and then switches the link `peer` to it. */
const isUnusedPair = (root: string, path: string): boolean => {
  const [, parent, version, name] = /^(.*)\/(\.([^/]+)-[0-9a-f]{8})\//.exec(path) ?? []
  return name !== undefined && attempt(() => readlinkSync(join(root, parent!, name))) !== version
}

/** The managed files in a host's changes. */
export const managedIn = (changes: string): Tree =>
  new Map(
    MANAGED.flatMap(path => under(changes, path))
      .filter(path => !ASIDE.test(path) && !isUnusedPair(changes, path))
      .flatMap(path => {
        const what = whatIs(join(changes, path))
        return what ? [[path, what] as const] : []
      }),
  )

/** The directories with a mismatched, missing or invalid key or certificate. */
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

/** Reads a disk copy after replaying its journal (ext4(5)). */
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

/** All observed versions of each path, including `absent`. */
export type Known = Map<string, Set<string>>

const ABSENT = 'absent'
const EMPTY = 'file:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

/** Records the current version of each path. */
export const learn = (known: Known, tree: Tree): void => {
  for (const [path, what] of tree) {
    const all = known.get(path) ?? new Set([ABSENT])
    known.set(path, all.add(what))
  }
}

/** The files that match no observed version after a power cut. */
export const tornIn = (found: Tree, known: Known): string[] =>
  [...found].flatMap(([path, what]) => {
    const all = known.get(path)
    if (all?.has(what)) return []
    if (what === EMPTY) return [`${path} is empty`]
    return [`${path} is neither old nor new${all ? '' : '; nobody has ever seen it'}`]
  })

/** The files that a finished step wrote, but that are missing or older on the disk. `done` has the finished files. */
export const lostIn = (found: Tree, done: Tree): string[] =>
  [...done].flatMap(([path, what]) =>
    found.get(path) === what
      ? []
      : [`${path} was done, and its ${found.has(path) ? 'older content is back' : 'name is gone'}`],
  )

/**
 * The files after a host's steps have finished. `spoilt`: a new step started before the scan, so only `before` is
 * certain.
 */
export type Look = { tree: Tree; at: number; spoilt: boolean; before: Tree }

/** Follows the steps of one host, whose events come in order but late; times are ms since the epoch. */
export type Steps = { underWay: number; look: Look | undefined }

/** A step starts, so later scans may see partial changes. */
export const begins = (steps: Steps, at: number): void => {
  if (steps.look && at <= steps.look.at) steps.look.spoilt = true
  steps.underWay++
}

/** A step has ended. `tree` is the scan, which finished at `at`. */
export const ends = (steps: Steps, tree: Tree, at: number): void => {
  steps.underWay = Math.max(0, steps.underWay - 1)
  if (!steps.underWay) steps.look = { tree, at, spoilt: false, before: doneBy(steps.look) }
}

/** The finished files, from the newest valid scan. */
export const doneBy = (look: Look | undefined): Tree => (look?.spoilt ? look.before : look?.tree) ?? new Map()
