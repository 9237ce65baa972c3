import { failed, notice, refused } from '../lib/errors/problem.ts'
import { directory, file, link } from '../lib/resources/files.ts'
import { compare } from '../lib/steps/ensure.ts'
import { type Host, hostsWhere, onAll } from '../lib/steps/host.ts'
import type { Run } from '../lib/steps/run.ts'
import { linesOf, names } from '../lib/util/text.ts'
import { otherEtcdData, otherEtcdProcess } from './etcd/cluster/other-etcd.ts'
import { inspect, inspectMembers, type Member } from './etcd/cluster/state.ts'
import { otherMinorVersion } from './etcd/cluster/versions.ts'
import { template } from './etcd/config/template.ts'
import { profileValues } from './etcd/install/etcdctl-wrapper.ts'
import { readPackages } from './etcd/install/packages.ts'
import { binariesOf, etcdBinaries, requireArchive } from './etcd/install/release.ts'
import { binary, profileFile, program, unitFile } from './etcd/inventory/paths.ts'
import { releaseOf } from './etcd/inventory/releases.ts'
import { runbook } from './etcd/launcher/runbook.ts'

export default runbook(
  import.meta,
  {
    title: 'Install',
    summary: 'Install and verify the etcd binaries',
    about: `
Installs etcd, etcdctl and, since 3.5, etcdutl. The release archive comes from etcd's download sites, from your mirror
(install.from: mirror), or from this machine (push). Its SHA-256 is verified before it is unpacked. The unpacked etcd must
print the right version.

Each version has its own directory, so the binary of a running member is never replaced. The unit names that directory.
The links in install.bin are only for login shells. A second run downloads nothing.

With install.from: package, apt or dnf installs the distribution's packages. Their version must match etcd.version.
They are held, so an unattended upgrade restarts no member. The package's own unit never starts, and its defaults file and
data directory stay unchanged.

This runbook restarts nothing. 04-cluster moves running members to a new version or source, one at a time.`,
    examples: [
      'zx runbooks/01-install.ts --dry-run      # show what would change',
      'zx runbooks/01-install.ts                # install; nothing restarts',
      'zx runbooks/01-install.ts --limit etcd2  # install on one member',
    ],
    next: ['zx runbooks/02-unit.ts'],
    prepare: requireArchive,
  },
  async (run, { minorUpgrade = false }: { minorUpgrade?: boolean } = {}) => {
    const { cluster, members, check, ensure } = run
    const { etcd, install } = cluster

    const state = await inspect(cluster)
    if (!minorUpgrade) await check('Check that the members can run this version', otherMinorVersion(state))

    if (install.from === 'package') await installPackages(run)
    else await ensure(`Install etcd ${etcd.version} and check its sha256`, members, etcdBinaries)

    await ensure('Add the etcd binaries to PATH', members, () => [
      directory(install.bin),
      ...binariesOf(etcd.version).map(name => link(`${install.bin}/${name}`, binary(cluster, name))),
      file(profileFile, template('profile.d/etcd.sh', profileValues(cluster))),
    ])
  },
)

async function installPackages({ cluster, members, check, change, ensure, report }: Run) {
  const { version } = cluster.etcd
  await check('Check for an unmanaged etcd', unmanagedEtcd(await inspectMembers(members)))

  const outdated = await hostsWhere(members, needsRefresh)
  await change('Refresh the package lists', outdated, refreshPackageLists, { timeout: 300 })
  await check(
    `Check that the distribution has etcd ${version}`,
    members.map(noPackageManager),
    missingPackages(members),
  )

  // There is only one /usr/bin/etcd. A member that crashes would start the new binary unverified.
  const inspected = await inspectMembers(members)
  const running = await hostsWhere(inspected, runsFromPackage)
  const others = inspected.filter(member => !running.includes(member))
  await ensure(`Install and hold the packages of etcd ${version}`, others, etcdBinaries)
  await report(running.map(postponedPackages))
}

async function needsRefresh(member: Host) {
  const { packages, isRefreshed } = await readPackages(member)
  return !isRefreshed && packages.some(({ wanted }) => !wanted)
}

async function refreshPackageLists(member: Host) {
  const next = 'give the host access to its package sources, or set install.from: push'
  try {
    await member.change({ timeout: 300, state: 'nothing was installed', next })`refresh_packages`
  } catch (error) {
    // A broken package source does not matter if another source has the version.
    if (await needsRefresh(member)) throw error
  }
}

async function unmanagedEtcd(members: Member[]) {
  return (await otherEtcdData(members)) ?? members.map(otherEtcdProcess)
}

async function runsFromPackage(member: Member) {
  return (
    member.hasProcess &&
    linesOf(await member.text(unitFile)).some(line => line.split(' ')[0] === `ExecStart=${program('etcd')}`)
  )
}

async function postponedPackages(member: Host) {
  return (
    (await compare(member, etcdBinaries(member))).length > 0 &&
    notice(`${member.name}: etcd is running. 04-cluster changes its packages, one member at a time.`)
  )
}

async function noPackageManager(member: Host) {
  return (
    !(await readPackages(member)).manager &&
    failed(`${member.name} has no apt-get or dnf`, {
      state: 'nothing was installed',
      next: 'set install.from to release, mirror or push in the inventory',
    })
  )
}

async function missingPackages(members: Host[]) {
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
    offers.set(offer, [...(offers.get(offer) ?? []), host])
  }
  const [newest] = lacking[0].packages[0]!.versions
  const fix = !newest
    ? 'set install.packages, or add a package source on the host'
    : releaseOf(newest) === etcd.version
      ? `set install.packageVersion: ${newest}, or leave it out`
      : `set etcd.version: ${releaseOf(newest)} in the inventory`
  const hosts = names(lacking.map(({ host }) => host))
  return refused(`There is no package of etcd ${install.packageVersion ?? etcd.version} for ${hosts}`, {
    output: [...offers].map(([offer, hosts]) => `${names(hosts)}: ${offer}`).join('\n'),
    because: 'the package version must match the inventory',
    state: 'nothing was installed',
    next: `${fix}; or set install.from: release, which has every version`,
  })
}
