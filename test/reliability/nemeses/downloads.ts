import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { labPaths } from '../../lab/paths.ts'
import { program } from '../lab.ts'
import type { Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'

/** A fake patch release of the inventory's minor version. */
export const nextPatch = ({ lab }: Testbed): string =>
  `${/version: (\d+\.\d+)/.exec(readFileSync(lab.inventory, 'utf8'))![1]}.99`
const nameOf = (testbed: Testbed) => `etcd-v${nextPatch(testbed)}-linux-amd64`
const PROGRAMS = ['etcd', 'etcdctl', 'etcdutl']

const folderOf = (testbed: Testbed): string =>
  `${labPaths(testbed.lab.name).mirror}/etcd/v${nextPatch(testbed)}`

/** A release archive with fake programs. Optionally, only etcd is fake. */
export const archiveOf = async (
  testbed: Testbed,
  text: Buffer | string,
  others?: string,
): Promise<Buffer> => {
  const folder = mkdtempSync(join(tmpdir(), 'archive-'))
  const programs = `${folder}/${nameOf(testbed)}`
  mkdirSync(programs)
  for (const name of PROGRAMS) writeFileSync(`${programs}/${name}`, text, { mode: 0o755 })
  if (others) {
    const real = ['--strip-components=1', '--wildcards', '*/etcdctl', '*/etcdutl']
    await program('tar', ['-C', programs, '-xzf', others, ...real])
  }
  await program('tar', ['-C', folder, '-czf', `${folder}/archive.tar.gz`, nameOf(testbed)])
  const archive = readFileSync(`${folder}/archive.tar.gz`)
  rmSync(folder, { recursive: true })
  return archive
}

const sumOf = (archive: Buffer): string => createHash('sha256').update(archive).digest('hex')

/** Puts an archive on the mirror, and its expected checksum into the inventory. */
export const publish = (testbed: Testbed, archive: Buffer, expected = archive): void => {
  mkdirSync(folderOf(testbed), { recursive: true })
  writeFileSync(`${folderOf(testbed)}/${nameOf(testbed)}.tar.gz`, archive)
  testbed.inventory(text =>
    text
      .replace(/version: .*/, `version: ${nextPatch(testbed)}`)
      .replace(/sha256: .*/, `sha256: { amd64: ${sumOf(expected)} }`),
  )
}

/** Removes the fake version. */
export const withdraw = (testbed: Testbed): void => {
  testbed.settings()
  rmSync(folderOf(testbed), { recursive: true, force: true })
}

/** A program that only prints a version. */
export const saying = (version: string): string =>
  `#!/bin/sh\n[ "$1" != --version ] || { echo 'etcd Version: ${version}'; exit 0; }\necho 'this etcd does not start' >&2\nexit 1\n`

/** An ELF file for a machine that no lab host is: AArch64 (elf(5), e_machine 183). */
const foreign = (): Buffer => {
  const header = Buffer.alloc(64)
  Buffer.from([0x7f, 0x45, 0x4c, 0x46, 2, 1, 1]).copy(header)
  header.writeUInt16LE(2, 16)
  header.writeUInt16LE(183, 18)
  return header
}

/** @throws Error if the bad download was installed or linked */
const untouched = async (testbed: Testbed): Promise<undefined> => {
  for (const member of testbed.members) {
    const found = await testbed.inside(
      member,
      'sh',
      '-c',
      `ls -d /opt/etcd/${nextPatch(testbed)} 2>/dev/null; readlink /opt/etcd/bin/etcd`,
    )
    if (found.includes(nextPatch(testbed))) throw new Error(`${member} has ${found}`)
  }
  return undefined
}

const PAGE = Buffer.from('<!doctype html><title>Sign in to continue</title>\n')

const flipped = (archive: Buffer): Buffer => {
  const other = Buffer.from(archive)
  other[Math.floor(other.length / 2)]! ^= 1
  return other
}

/** The bad downloads, whether their checksum matches, and the expected error. */
const DOWNLOADS: [
  id: string,
  title: string,
  come: (good: Buffer, testbed: Testbed) => Promise<Buffer>,
  known: boolean,
  says: RegExp,
][] = [
  ['N26', 'one bit is flipped', async good => flipped(good), false, /sha256 .* expected .* not unpacked/],
  [
    'N26 · truncated',
    'half of it is missing',
    async good => good.subarray(0, good.length / 2),
    false,
    /sha256 .* expected/,
  ],
  ['N26 · page', 'it is a page that asks to sign in', async () => PAGE, false, /sha256 .* expected/],
  [
    'N26 · architecture',
    'its programs are for another machine',
    (_, testbed) => archiveOf(testbed, foreign()),
    true,
    /wrong architecture/,
  ],
  [
    'N26 · version',
    'its programs are of an old version',
    (_, testbed) => archiveOf(testbed, saying('3.5.0')),
    true,
    /prints 'etcd Version: 3\.5\.0', expected/,
  ],
]

/** The previous inventory, which may have settings from earlier cases. */
let inventory = ''

/** N26: bad downloads. */
export const downloads: Nemesis[] = DOWNLOADS.map(([id, title, come, known, says]) => ({
  id,
  title: `A new version is downloaded, and ${title}`,
  run: { book: '01-install', flags: ['--yes', '--wait', '2m'] },
  when: 'before',
  inject: async testbed => {
    inventory = readFileSync(testbed.lab.inventory, 'utf8')
    const good = await archiveOf(testbed, saying(nextPatch(testbed)))
    const comes = await come(good, testbed)
    publish(testbed, comes, known ? comes : good)
  },
  check: untouched,
  heal: async testbed => {
    withdraw(testbed)
    writeFileSync(testbed.lab.inventory, inventory)
  },
  exits: [1],
  says: [says],
  gapMs: 5000,
}))
