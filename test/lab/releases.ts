import { createHash } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { $, which } from 'zx'
import { usage } from '../../lib/errors/problem.ts'
import { compareVersions, minor } from '../../runbooks/etcd/inventory/releases.ts'
import { privateApt } from './archive.ts'
import { cached } from './cache.ts'
import { CACHE, OFFICIAL, ROOT } from './paths.ts'
import type { Image } from './settings.ts'

/** The etcd of Debian's stable suites. These versions never change. */
const SUITES: Record<string, string> = { '3.4.23': 'bookworm', '3.5.16': 'trixie' }
const DEFAULT = '3.5.16'
/** The minor version of glibc in Debian 12, the default image. */
const GLIBC = 36
/** Debian's builds need glibc 2.34, which Debian 11 lacks. This is conda-forge's newest build, and it runs there. */
const PORTABLE = '3.4.16'

/** One archive in the shape of an official release. */
export type Release = { version: string; architecture: string; file: string; sha256: string }

/** Debian's and etcd's names for the architecture are the same. */
export const architecture = async (): Promise<string> => (await $`dpkg --print-architecture`).stdout.trim()

/** The version in ETCD_RUNBOOKS_ETCD, or else Debian 13's. */
export const labVersion = (): string => process.env['ETCD_RUNBOOKS_ETCD'] || DEFAULT

/**
 * The archive of an etcd version, from test/lab/mirror, Debian or conda-forge.
 * @throws Problem exit 2
 */
export const release = async (version = labVersion()): Promise<Release> => {
  const arch = await architecture()
  const official = `${OFFICIAL}/${archiveName(version, arch)}`
  if (existsSync(official)) return describe(version, arch, official)
  if (version === PORTABLE)
    return describe(version, arch, `${await fromCondaForge(arch)}/${archiveName(version, arch)}`)
  const suite = SUITES[version] ?? 'sid'
  const inSid = suite === 'sid' ? await versionsInSid() : []
  if (suite === 'sid' && !inSid.includes(version))
    throw usage(`There is no etcd ${version} for the lab.`, {
      because: `Debian has ${[...Object.keys(SUITES), ...inSid].join(', ')}`,
      next: `put ${archiveName(version, arch)} into ${OFFICIAL.replace(ROOT, '')}, or choose another version`,
    })
  return describe(version, arch, `${await fromDebian(suite, arch)}/${archiveName(version, arch)}`)
}

/** Empty if Debian sid is out of reach, has no etcd, or has one that the lab's hosts cannot run. */
const versionsInSid = async (): Promise<string[]> =>
  fromDebian('sid', await architecture()).then(
    async directory => [(await readFile(`${directory}/version`, 'utf8')).trim()],
    () => [],
  )

/** The newest patch release from `oldest` on. Debian sid is asked only if test/lab/mirror has none. @throws Problem exit 2 */
export const newestPatch = async (oldest: string): Promise<string> => {
  const fits = (version: string) => minor(version) === minor(oldest) && compareVersions(version, oldest) >= 0
  const found = (await versionsInMirror()).findLast(fits) ?? (await versionsInSid()).find(fits)
  if (found) return found
  throw usage(`needs etcd ${oldest} or a later ${minor(oldest)} in test/lab/mirror`)
}

const versionsInMirror = async (): Promise<string[]> => {
  const arch = await architecture()
  return names(OFFICIAL)
    .flatMap(name => versionIn(name, arch) ?? [])
    .sort(compareVersions)
}

/** All existing archives. Those in test/lab/mirror come last, so they take precedence. */
export const releasesAtHand = async (): Promise<Release[]> => {
  const arch = await architecture()
  const files = [...names(`${CACHE}/etcd`).map(name => `${CACHE}/etcd/${name}`), OFFICIAL].flatMap(
    directory =>
      names(directory).map(name => ({ version: versionIn(name, arch), file: `${directory}/${name}` })),
  )
  return Promise.all(files.flatMap(({ version, file }) => (version ? [describe(version, arch, file)] : [])))
}

/** The versions that run on an image, oldest first. */
export const versionsAtHand = async (image: Image): Promise<string[]> => {
  const official = await versionsInMirror()
  const portable = (await which('micromamba', { nothrow: true })) ? [PORTABLE] : []
  const built = image === 'bullseye' ? portable : [...Object.keys(SUITES), ...(await versionsInSid())]
  return [...new Set([...built, ...official])].sort(compareVersions)
}

const versionIn = (name: string, arch: string): string | undefined => {
  const version = /^etcd-v(\d+\.\d+\.\d+)-/.exec(name)?.[1]
  return version && name === archiveName(version, arch) ? version : undefined
}

/** As etcd names its release archives. */
export const archiveName = (version: string, arch: string): string => `etcd-v${version}-linux-${arch}.tar.gz`

const describe = async (version: string, arch: string, file: string): Promise<Release> => ({
  version,
  architecture: arch,
  file,
  sha256: createHash('sha256')
    .update(await readFile(file))
    .digest('hex'),
})

const names = (directory: string): string[] => {
  try {
    return readdirSync(directory).filter(name => !name.endsWith('.part'))
  } catch {
    return []
  }
}

/** Packs Debian's binaries like an etcd release. */
const fromDebian = (suite: string, arch: string): Promise<string> =>
  cached(`etcd/${suite}-${arch}`, `Make an etcd release of Debian ${suite}’s packages`, async directory => {
    const work = `${directory}/work`
    await mkdir(work)
    const options = await privateApt(suite, work)
    await $({ cwd: work })`apt-get ${options} -qq download etcd-server/${suite} etcd-client/${suite}`
    const debs = names(work).filter(name => name.endsWith('.deb'))
    for (const deb of debs) await $({ cwd: work })`dpkg -x ${deb} unpacked`
    const server = debs.find(name => name.startsWith('etcd-server'))!
    const full = (await $({ cwd: work })`dpkg-deb -f ${server} Version`).stdout.trim()
    const version = full.replace(/^\d+:/, '').replace(/[-+~].*$/, '')
    const depends = (await $({ cwd: work })`dpkg-deb -f ${server} Depends`).stdout
    if (Number(/libc6 \(>= 2\.(\d+)/.exec(depends)?.[1]) > GLIBC)
      throw usage(`The etcd of Debian ${suite} needs a newer glibc than Debian 12 has.`)
    await pack(directory, 'unpacked/usr/bin', version, arch)
  })

const fromCondaForge = (arch: string): Promise<string> =>
  cached(`etcd/${PORTABLE}-${arch}`, 'Make an etcd release of conda-forge’s package', async directory => {
    if (!(await which('micromamba', { nothrow: true })))
      throw usage(`The lab needs micromamba to get etcd ${PORTABLE}.`, {
        next: 'install micromamba, or put an official archive into test/lab/mirror and name it with --etcd',
      })
    const channel = ['--override-channels', '--channel', 'conda-forge']
    await $`micromamba create --quiet --yes --no-deps ${channel} --prefix ${directory}/work etcd=${PORTABLE}`
    await pack(directory, 'bin', PORTABLE, arch)
  })

/** Replaces `directory`/work with a reproducible archive of the programs in its folder `bin`. */
const pack = async (directory: string, bin: string, version: string, arch: string): Promise<void> => {
  const work = `${directory}/work`
  const top = archiveName(version, arch).replace('.tar.gz', '')
  await $({ cwd: work })`mkdir ${top} && cp ${bin}/etcd* ${top} && chmod 755 ${top} ${top}/*`
  const same = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--mtime=@0', '--format=ustar']
  await $({ cwd: work })`tar ${same} -cf archive.tar ${top} && gzip -n archive.tar`
  await rename(`${work}/archive.tar.gz`, `${directory}/${top}.tar.gz`)
  await writeFile(`${directory}/version`, `${version}\n`)
  await rm(work, { recursive: true })
}
