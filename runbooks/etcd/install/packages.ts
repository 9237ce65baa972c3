import { failed, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { directory } from '../../../lib/resources/directories.ts'
import { file } from '../../../lib/resources/files.ts'
import { aptInstall, PACKAGE_TIMEOUT } from '../../../lib/resources/packages.ts'
import { whileHeld } from '../../../lib/resources/systemd.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter, linesOf, names } from '../../../lib/util/text.ts'
import { inspect } from '../cluster/state.ts'
import { template } from '../config/template.ts'
import { managedDirectory } from '../inventory/managed-directory.ts'
import { manifestFile, packagedUnitDropIn, program, UNIT, unitDropInDirectory } from '../inventory/paths.ts'
import { releaseOf } from '../inventory/releases.ts'
import { KEEP_DATA_ON_PURGE } from './debian-package.ts'
import { BINARIES, matchesRecordedChecksums } from './manifest.ts'

/** Versions are the distribution's full versions, such as `3.4.23-4+b4`. */
type Package = {
  name: string
  installed?: string
  isHeld: boolean
  /** Newest first. Once the right version is installed, the package lists are not read. */
  versions: string[]
  /** The version that matches the inventory. The installed version comes first. */
  wanted?: string
}

export const DEBIAN_PACKAGES = ['etcd-server', 'etcd-client']

/** Debian Policy 5.6.12, and rpm-version(7). */
const PACKAGE_VERSION = /^\d[\w.+:~^-]*$/

/** The words after `prefix`, of each line that continues with a version. */
const rows = (output: string | undefined, prefix: string): string[][] =>
  linesAfter(output, `${prefix} `)
    .map(line => line.trim().split(/ +/))
    .filter(([version = '']) => PACKAGE_VERSION.test(version))

/** Asks apt or dnf about etcd's packages. Without one of them, `manager` is undefined. Downloads nothing. */
export const readPackages = async (host: Host) => {
  const { etcd, install } = host.cluster
  const matches = (version = '') =>
    install.packageVersion ? version === install.packageVersion : releaseOf(version) === etcd.version
  const debs = install.packages.length ? install.packages : DEBIAN_PACKAGES
  const rpms = install.packages.length ? install.packages : ['etcd']

  const status = await host.output(sh`installed_packages ${debs.join(' ')} ${rpms.join(' ')}`)
  const manager = ['apt', 'dnf'].find(name => linesOf(status).includes(`manager ${name}`))
  const read = async (name: string): Promise<Package> => {
    const [installed, dpkgStatus] = rows(status, `installed ${name}`)[0] ?? []
    const offered = matches(installed) ? '' : await host.output(sh`available_versions ${manager!} ${name}`)
    const versions = [
      ...new Set(
        [...rows(offered, `available ${name}`).map(([version]) => version!), installed ?? []].flat(),
      ),
    ]
    const isHeld = dpkgStatus?.startsWith('h') ?? linesOf(status).includes(`locked ${name}`)
    return { name, installed, isHeld, versions, wanted: [installed, ...versions].find(matches) }
  }
  return {
    host,
    manager,
    /** These runbooks refreshed the package lists in the last ten minutes. */
    isRefreshed: linesOf(status).includes('refreshed'),
    packages: manager ? await Promise.all((manager === 'apt' ? debs : rpms).map(read)) : [],
  }
}

/** The package lists of some members lack the inventory's version. */
export async function missingPackages(members: Host[]) {
  const lacking = (await onAll(members, readPackages)).filter(({ packages }) =>
    packages.some(({ wanted }) => !wanted),
  )
  if (!lacking[0]) return
  const { etcd, install } = lacking[0].host.cluster

  const offers = new Map<string, Host[]>()
  for (const { host, manager, packages } of lacking) {
    const each = packages.map(
      ({ name, versions }) => `${name} ${versions.slice(0, 3).join(' or ') || '(no such package)'}`,
    )
    const offer = `${manager} offers ${each.join(', ')}`
    offers.getOrInsert(offer, []).push(host)
  }
  const [newest] = lacking[0].packages[0]!.versions
  const fix = !newest
    ? 'set install.packages, or add a package source on the host'
    : releaseOf(newest) === etcd.version
      ? `set install.packageVersion: ${newest}, or leave it out`
      : `set etcd.version: ${releaseOf(newest)} in the inventory`
  const hosts = names(lacking.map(({ host }) => host))
  // A new machine must run the version that the cluster has.
  const withData = (await inspect(lacking[0].host.cluster)).members.filter(member => member.hasData)
  const joins =
    withData.length > 0 && !lacking.some(({ host }) => withData.some(({ name }) => name === host.name))
  return refused(`There is no package of etcd ${install.packageVersion ?? etcd.version} for ${hosts}`, {
    output: [...offers].map(([offer, hosts]) => `${names(hosts)}: ${offer}`).join('\n'),
    because: 'the package version must match the inventory',
    state: 'nothing was installed',
    next: joins
      ? `reinstall ${hosts} with the operating system of ${withData[0]!.name}, or add a package source that has this version`
      : `${fix}; or set install.from: release, which has every version`,
  })
}

const holdWithApt = (packages: Package[], reinstall: boolean) => {
  const flags = ['--allow-change-held-packages', '--allow-downgrades', ...(reinstall ? ['--reinstall'] : [])]
  return sh`
    ${aptInstall([...flags, ...packages.map(({ name, wanted }) => `${name}=${wanted}`)])}
    retry_if_locked apt-mark hold -qq ${packages.map(({ name }) => name)}
    ${KEEP_DATA_ON_PURGE}`
}

/** `install` also downgrades. Locking is a plugin, which a minimal RHEL lacks (dnf-versionlock(8)). dnf 5 has it built in. */
const holdWithDnf = (packages: Package[], reinstall: boolean) => {
  const all = packages.map(({ name }) => name)
  const versions = packages.map(({ name, wanted }) => `${name}-${wanted}`)
  return sh`
    dnf -y -q versionlock delete ${all} >/dev/null 2>&1 || :
    dnf -y -q ${reinstall ? ['reinstall', all] : ['install', versions]} >&2
    dnf -y -q versionlock list >/dev/null 2>&1 || dnf -y -q install 'dnf-command(versionlock)' >&2
    dnf -y -q versionlock add ${all} >&2`
}

/** The packages of `etcd.version`, held against unattended upgrades. @throws Problem exit 5 if the host has no such version */
export const etcdPackages: Resource = async host => {
  const { version } = host.cluster.etcd
  const manifest = manifestFile(host.cluster)
  const { found, isIntact, recorded } = await gather({
    found: readPackages(host),
    isIntact: matchesRecordedChecksums(host, '/usr/bin', manifest),
    recorded: host.text(manifest),
  })
  const { packages, manager } = found
  const missing = packages.find(({ wanted }) => !wanted)
  if (missing)
    throw refused(`The package lists on ${host.name} have no ${missing.name} for etcd ${version}`, {
      state: 'nothing was installed',
      next: runbookCommand('01-install'),
    })

  // The manifest is written last, so the next run repeats a killed installation.
  const change = (how: string, mode = 'install') => ({
    resource: 'packages of etcd',
    how,
    script: sh`
      keep_also ${UNIT} ${BINARIES.map(program)}
      rm -f ${manifest}
      ${whileHeld(UNIT, (manager === 'apt' ? holdWithApt : holdWithDnf)(packages, mode === 'reinstall'))}
      require_version ${version} /usr/bin
      put_manifest ${manifest}`,
    restarts: true,
    timeout: PACKAGE_TIMEOUT,
  })
  const from = [...new Set(packages.map(({ installed }) => installed ?? 'none'))].join() || 'none'
  const to = [...new Set(packages.map(({ wanted }) => wanted))].join()
  if (from === 'none') return change(`install ${to}`)
  if (from !== to) return change(`${from} -> ${to}`)
  if (recorded === undefined) return change(`adopt and hold ${from}`)
  if (!isIntact) return change('reinstall: the binaries were modified', 'reinstall')
  if (packages.some(({ isHeld }) => !isHeld)) return { ...change(`hold ${from}`), restarts: false }
}

/** Everything that `install.from: package` installs. */
export const packagedEtcd = ({ cluster }: Host): Resource[] => [
  managedDirectory(cluster.install.directory),
  // The package's unit would bootstrap a single-member cluster, at installation and at each boot. So block it first.
  directory(unitDropInDirectory),
  file(packagedUnitDropIn, template('etcd.service.d/etcd-runbooks.conf')),
  etcdPackages,
]

export async function noPackageManager(member: Host) {
  return (
    !(await readPackages(member)).manager &&
    failed(`${member.name} has no apt-get or dnf`, {
      state: 'nothing was installed',
      next: 'set install.from to release, mirror or push in the inventory',
    })
  )
}
