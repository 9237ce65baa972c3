import { createHash } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { $, which } from 'zx'
import { usage } from '../../lib/errors/problem.ts'
import { compareVersions } from '../../runbooks/etcd/inventory/releases.ts'
import { privateApt } from './archive.ts'
import { cached } from './cache.ts'
import { CACHE, OFFICIAL, ROOT } from './paths.ts'
import type { Image } from './settings.ts'

/** The Debian suites that have etcd, with the version if it is fixed. */
const SUITES: Record<string, string> = { '3.4.23': 'bookworm', '3.5.16': 'trixie' }
const NEWEST = 'sid'
/** Debian's builds need glibc 2.34, which Debian 11 lacks. This is conda-forge's newest build, and it runs there. */
const PORTABLE = '3.4.16'

/** One archive in the shape of an official release. */
export type Release = { version: string; architecture: string; file: string; sha256: string }

/** Debian's and etcd's names for the architecture are the same. */
export const architecture = async (): Promise<string> => (await $`dpkg --print-architecture`).stdout.trim()

/**
 * The archive of an etcd version, from test/lab/mirror, Debian or conda-forge.
 * The default is the version in ETCD_RUNBOOKS_ETCD, or else Debian's newest.
 * @throws Problem exit 2
 */
export const release = async (version = process.env['ETCD_RUNBOOKS_ETCD'] || undefined): Promise<Release> => {
  const arch = await architecture()
  const official = version && `${OFFICIAL}/${archiveName(version, arch)}`
  if (official && existsSync(official)) return describe(version, arch, official)
  if (version === PORTABLE)
    return describe(version, arch, `${await fromCondaForge(arch)}/${archiveName(version, arch)}`)
  const suite = version === undefined ? NEWEST : (SUITES[version] ?? NEWEST)
  const directory = await fromDebian(suite, arch)
  const made = (await readFile(`${directory}/version`, 'utf8')).trim()
  if (version !== undefined && version !== made)
    throw usage(`There is no etcd ${version} for the lab.`, {
      because: `Debian has ${[...Object.keys(SUITES), made].join(', ')}`,
      next: `put ${archiveName(version, arch)} into ${OFFICIAL.replace(ROOT, '')}, or choose another version`,
    })
  return describe(made, arch, `${directory}/${archiveName(made, arch)}`)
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
  const arch = await architecture()
  const official = names(OFFICIAL).flatMap(name => versionIn(name, arch) ?? [])
  const portable = (await which('micromamba', { nothrow: true })) ? [PORTABLE] : []
  const built = image === 'bullseye' ? portable : [...Object.keys(SUITES), (await release()).version]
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
