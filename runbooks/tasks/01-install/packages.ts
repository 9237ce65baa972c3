import { failed, notice, refused } from '../../../lib/errors/problem.ts'
import { APT_UPDATE, packageManager } from '../../../lib/resources/packages.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { otherEtcdProcess } from '../../etcd/cluster/other-etcd.ts'
import { inspectMembers, type Member } from '../../etcd/cluster/state.ts'
import { packagedEtcd, readPackages } from '../../etcd/install/packages.ts'
import { program, unitFile } from '../../etcd/inventory/paths.ts'
import { releaseOf } from '../../etcd/inventory/releases.ts'

// install.from: package. etcd/install/packages.ts has the commands of apt-get and dnf.

export async function installPackages({ cluster, members, check, change, ensure, report }: Run) {
  const { version } = cluster.etcd
  await check('Check for an unmanaged etcd', members.map(otherEtcdProcess))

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
  await ensure(`Install and hold the packages of etcd ${version}`, others, packagedEtcd)
  await report(running.map(postponedPackages))
}

async function needsRefresh(member: Host) {
  const { packages, isRefreshed } = await readPackages(member)
  return !isRefreshed && packages.some(({ wanted }) => !wanted)
}

async function refreshPackageLists(member: Host) {
  const next = 'give the host access to its package sources, or set install.from: push'
  try {
    await member.change({ timeout: 300, state: 'nothing was installed', next })`
      ${(await packageManager(member)) === 'apt' ? APT_UPDATE : sh`dnf -y -q makecache >&2`}
      touch /run/etcd-runbooks/packages-refreshed`
  } catch (error) {
    // A broken package source does not matter if another source has the version.
    if (await needsRefresh(member)) throw error
  }
}

async function runsFromPackage(member: Member) {
  return (
    member.hasProcess &&
    linesOf(await member.text(unitFile)).some(line => line.split(' ')[0] === `ExecStart=${program('etcd')}`)
  )
}

async function postponedPackages(member: Host) {
  return (
    (await compare(member, packagedEtcd(member))).length > 0 &&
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
