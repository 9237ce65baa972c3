import { createHash } from 'node:crypto'
import { lstat, readdir, readFile, readlink } from 'node:fs/promises'
import { attempt } from '../../lib/util/functions.ts'
import { certificatesIn, inspectCertificate, splitPem } from '../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../runbooks/etcd/pki/crl.ts'
import { diskOf } from '../lab/disk.ts'
import { entering } from '../lab/login.ts'
import { existing, type Lab, type LabHost } from '../lab/state.ts'
import { program, type TestLab } from './lab.ts'

/** A file, link or directory on a host. */
export type Entry = {
  path: string
  kind: 'file' | 'directory' | 'link' | 'other'
  /** Permission bits. */
  mode: number
  uid: number
  gid: number
  /** A file's content, or a link's target. */
  content?: Buffer
}

// Ignored paths: system state, data, and files that depend on time.
const LEFT_OUT =
  /^\/(?:var\/(?:log|tmp|cache|lib\/(?:apt|dpkg|systemd|dbus|etcd\/[^/]+\/.*))|tmp|root|run)(?:\/|$)|^\/var\/lib\/etcd\/[^/]+\/|^\/etc\/(?:passwd-|group-|g?shadow-?|subuid-?|subgid-?|\.pwd\.lock|ld\.so\.cache|machine-id)$|\/\.sums$|^\/var\/backups\/etcd\/[^/]+\/(?:[^/]+\.(?:db|json)|\.lock)$/

/** Whether a path is part of the fingerprint. */
export const counts = (path: string): boolean => !LEFT_OUT.test(path)

// Masks values that differ between runs: serial numbers, CA names, timestamps and snapshot names.
const unserialled = (text: string): string =>
  text
    .replace(/(^|\/)(\.(?:server|peer|client|check))-[0-9a-f]+/g, '$1$2-SERIAL')
    .replace(/(etcd (?:client|peer) CA) [0-9a-f]{8}/g, '$1 NUMBER')
    .replace(/("(?:again|sha256)":)"[^"]*"/g, '$1SNAPSHOT')
    .replace(/("(?:bump|revision)":)\d+/g, '$1REVISIONS')
    .replace(/\d{8}T\d{6}Z/g, 'TIME')

const certificate = (pem: string): string => {
  const facts = inspectCertificate(pem)
  if (!facts) return 'unreadable'
  const [{ issuer } = {}] = certificatesIn(pem)
  const { commonName, organization, sans, purposes, isCa, algorithm } = facts
  return unserialled(JSON.stringify({ commonName, organization, issuer, sans, purposes, isCa, algorithm }))
}

// Serial numbers are random, and every renewal or removal adds more of them.
const SERIAL_LISTS = /^\/etc\/(?:etcd\/ssl\/(?:member-serials|revoked\.crl)|haproxy\/etcd\/serials)$/
const serialsOf = (path: string, content: Buffer): string =>
  path.endsWith('.crl')
    ? (attempt(() => (decodeCrl(content).length ? 'some revoked' : 'none revoked')) ?? 'unreadable')
    : `serials of ${[...new Set(String(content).match(/^[^#\s]+/gm))].join()}`

const contentOf = (content: Buffer, masked: readonly string[]): string => {
  const text = content.toString('latin1')
  const certificates = splitPem(text)
  if (certificates.length)
    return `certificates ${certificates.map(certificate).join()}${text.includes('PRIVATE KEY') ? ' and a key' : ''}`
  if (text.includes('PRIVATE KEY')) return 'key'
  let plain = text
  // A binary can contain any five digits by chance.
  if (!content.includes(0)) for (const value of masked) plain = plain.replaceAll(value, 'GIVEN')
  return createHash('sha256').update(unserialled(plain), 'latin1').digest('hex').slice(0, 16)
}

const TYPES = { file: '-', directory: 'd', link: 'l', other: '?' }

/** Describes an entry without serial numbers, keys, times, or values that are unique to this run. */
export const describe = ({ path, kind, mode, uid, gid, content }: Entry, masked: readonly string[]): string =>
  [
    `${TYPES[kind]}${mode.toString(8).padStart(4, '0')} ${uid}:${gid}`,
    unserialled(path),
    content &&
      (kind === 'link'
        ? `-> ${unserialled(content.toString())}`
        : SERIAL_LISTS.test(path)
          ? serialsOf(path, content)
          : contentOf(content, masked)),
  ]
    .filter(Boolean)
    .join(' ')

/** What differs between two lists of lines, as a diff without context: `-` was expected, `+` was found. Pure. */
export const difference = (expected: readonly string[], found: readonly string[]): string[] => {
  const left = new Map<string, number>()
  for (const line of expected) left.set(line, (left.get(line) ?? 0) + 1)
  for (const line of found) left.set(line, (left.get(line) ?? 0) - 1)
  return [...left]
    .flatMap(([line, count]) => Array<string>(Math.abs(count)).fill(`${count > 0 ? '-' : '+'} ${line}`))
    .sort((a, b) => (a.slice(2) < b.slice(2) ? -1 : 1))
}

/**
 * All changes on a host's disk since the image or the last checkpoint, sorted by path. Includes leftovers of killed
 * runs.
 */
export const changedOn = async (
  lab: string,
  host: string,
  since: 'image' | 'checkpoint' = 'image',
): Promise<Entry[]> => {
  const { directory, root, place } = diskOf(lab, host)
  const layers = (await readFile(`${directory}/image`, 'utf8')).split(':').slice(0, -1)
  const below = since === 'image' ? layers : []
  const paths = new Set(
    (await Promise.all([`${place}/changes`, ...below].map(layer => pathsBelow(layer)))).flat(),
  )
  const entries = await Promise.all([...paths].sort().map(path => entryOf(root, path)))
  return entries.filter(entry => entry !== undefined)
}

const pathsBelow = async (top: string, path = ''): Promise<string[]> => {
  const entries = await readdir(`${top}${path}`, { withFileTypes: true })
  const found = await Promise.all(
    entries.map(async entry => {
      const here = `${path}/${entry.name}`
      if (!counts(here)) return []
      return entry.isDirectory() ? [here, ...(await pathsBelow(top, here))] : [here]
    }),
  )
  return found.flat()
}

/** Nothing when a layer above has removed it; then it is absent for the host. */
const entryOf = async (root: string, path: string): Promise<Entry | undefined> => {
  try {
    const found = await lstat(`${root}${path}`)
    const at = { path, mode: found.mode & 0o7777, uid: found.uid, gid: found.gid }
    if (found.isDirectory()) return { ...at, kind: 'directory' }
    if (found.isSymbolicLink())
      return { ...at, kind: 'link', content: Buffer.from(await readlink(`${root}${path}`)) }
    if (found.isFile()) return { ...at, kind: 'file', content: await readFile(`${root}${path}`) }
    return { ...at, kind: 'other' }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

// The runtime state: units, pending restarts, the member list and health.
const STATE = `
while [ "$(systemctl is-active etcd-backup.service)" = activating ]; do sleep 0.5; done
systemctl show etcd.service etcd-backup.timer etcd-backup.service haproxy.service \\
  -p Id,LoadState,ActiveState,Result,UnitFileState | paste -sd ' ' | sed 's/  /\\n/g'
systemctl list-units --failed --plain --no-legend | sed 's/^/failed: /'
for pending in /run/etcd-runbooks/pending/*; do [ ! -e "$pending" ] || echo "pending: $pending"; done
[ ! -x /opt/etcd/bin/etcdctls ] || {
  own=$(sed -n 's/^advertise-client-urls: \\([^,]*\\).*/\\1/p' /etc/etcd/etcd.yaml 2>/dev/null)
  /opt/etcd/bin/etcdctls \${own:+--endpoints="$own"} member list -w simple | cut -d, -f2- | sort
  ! /opt/etcd/bin/etcdctls endpoint health >/dev/null 2>&1 || echo healthy
}
`

/** Reads a host's runtime state without ssh. */
export const stateOf = async (lab: Lab, host: LabHost): Promise<string[]> => {
  const [file, ...words] = await entering(lab, host, ['sh', '-c', STATE])
  return (await program(file!, words, { timeout: 90_000 })).trim().split('\n')
}

/** Lines that describe each host. Equal work gives equal lines. */
export type Fingerprint = string[]

/** Fingerprints all hosts. `masked` are values that are unique to this run. */
export const fingerprintOf = async (lab: TestLab, masked: readonly string[]): Promise<Fingerprint> => {
  const now = existing(lab.name)
  const lines = await Promise.all(
    now.hosts.map(async host => {
      const { name } = host
      // The state comes first, because it waits for a backup that the hourly timer has started.
      const state = await stateOf(now, host)
      const entries = await changedOn(lab.name, name)
      return [...entries.map(entry => describe(entry, masked)), ...state].map(line => `${name} ${line}`)
    }),
  )
  return lines.flat()
}
