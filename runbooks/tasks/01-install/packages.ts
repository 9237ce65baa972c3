import { notice } from '../../../lib/errors/problem.ts'
import { APT_UPDATE, PACKAGE_TIMEOUT, packageManager } from '../../../lib/resources/packages.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { otherEtcdProcess } from '../../etcd/cluster/other-etcd.ts'
import { inspectMembers, type Member } from '../../etcd/cluster/state.ts'
import { keepsVersion } from '../../etcd/health/minor-version.ts'
import { missingPackages, noPackageManager, packagedEtcd, readPackages } from '../../etcd/install/packages.ts'
import { program, unitFile } from '../../etcd/inventory/paths.ts'

// install.from: package. etcd/install/packages.ts has the commands of apt-get and dnf.

export async function installPackages({ cluster, members, check, change, ensure, report }: Run) {
  const { version } = cluster.etcd
  await check('Check for an unmanaged etcd', members.map(otherEtcdProcess))

  const outdated = await hostsWhere(members, needsRefresh)
  await change('Refresh the package lists', outdated, refreshPackageLists, { timeout: PACKAGE_TIMEOUT })
  await check(
    `Check that the distribution has etcd ${version}`,
    members.map(noPackageManager),
    missingPackages(members),
  )

  // There is only one /usr/bin/etcd. A member that crashes would start the new binary unverified.
  const inspected = await inspectMembers(members)
  const postponed = await hostsWhere(
    inspected,
    async one => (await runsFromPackage(one)) || keepsVersion(one),
  )
  const others = inspected.filter(member => !postponed.includes(member))
  await ensure(`Install and hold the packages of etcd ${version}`, others, packagedEtcd)
  await report((await inspectMembers(postponed)).map(postponedPackages))
}

async function needsRefresh(member: Host) {
  const { packages, isRefreshed } = await readPackages(member)
  return !isRefreshed && packages.some(({ wanted }) => !wanted)
}

async function refreshPackageLists(member: Host) {
  const next = 'fix the cause. If the host has no access to package sources, set install.from: push'
  try {
    await member.change({ timeout: PACKAGE_TIMEOUT, state: 'nothing was installed', next })`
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

async function postponedPackages(member: Member) {
  if (!(await compare(member, packagedEtcd(member))).length) return
  const oldVersion = await keepsVersion(member)
  if (oldVersion && !(member.status && (await member.file(program('etcdctl'))))) return oldVersion
  const runbook = oldVersion ? '10-upgrade' : '04-cluster'
  return notice(`${member.name}: etcd is running. ${runbook} changes its packages, one member at a time.`)
}
