import { type Advice, listOption, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { hasQuorum } from '../../etcd/cluster/quorum.ts'
import { renameByHand } from '../../etcd/cluster/renamed-data.ts'
import { inspect, inspectMembers } from '../../etcd/cluster/state.ts'
import { installedEtcd } from '../../etcd/install/release.ts'
import { compareVersions, minor, minorNumber, newestOf, supports } from '../../etcd/inventory/releases.ts'
import { dataVersion } from './data-version.ts'
import { includedMembers, type RestoreRun, restoreCommand } from './options.ts'
import { needsSetUp } from './progress.ts'

/** The oldest version that a member's unit starts. */
export const oldestVersionOn = async (members: Host[]): Promise<string> =>
  (await onAll(members, installedEtcd)).map(({ version }) => version).sort(compareVersions)[0]!

/** All members must bump the revision, or none. */
export const canBumpRevision = async (members: Host[]): Promise<boolean> =>
  supports(await oldestVersionOn(members), 'bumpRevision')

/** The commands that bring the members from one minor version to another. */
const howToChangeVersion = async (run: RestoreRun, from: string, to: string): Promise<Advice> => {
  const members = includedMembers(run)
  const limit = run.options.own.list('without').length > 0 && listOption('--limit', members)
  const distance = minorNumber(to) - minorNumber(from)
  const withOtherData = await hostsWhere(
    await inspectMembers(members),
    async member => member.hasData && minor((await installedEtcd(member)).version) !== minor(to),
  )
  if (!(await hasQuorum(await inspect(run.cluster))))
    return [
      withOtherData.length > 0 &&
        'stop etcd and rename the data, because a member with data keeps its minor version.',
      renameByHand(withOtherData, { suffix: distance < 0 ? 'newer' : 'older', stop: 'systemctl stop etcd' }),
      `set etcd.version to ${to} in the inventory, then:`,
      ['01-install', '02-unit'].map(runbook => runbookCommand(runbook, limit)),
    ]

  const next = Math.abs(distance) > 1 ? newestOf(`3.${minorNumber(from) + Math.sign(distance)}`) : to
  const upgrade = [
    `set etcd.version to ${next} in the inventory, then:`,
    runbookCommand('10-upgrade', distance < 0 && '--back'),
  ]
  return [upgrade, next !== to && (await howToChangeVersion(run, next, to))]
}

/**
 * Every member must start the snapshot's minor version, or the next one (etcd docs, "Upgrade"). A test restore does not
 * detect a mismatch. etcd 3.5 even starts on data of 3.7, but that cluster can no longer be upgraded to 3.6.
 */
export const versionMismatch = async (run: RestoreRun, snapshot: Snapshot) => {
  const { path, manifest } = snapshot
  // During an upgrade, a member with the new version still writes data for the old version.
  const [saved] = [manifest?.version ?? [], dataVersion(path) ?? []]
    .flat()
    .sort((a, b) => minorNumber(a) - minorNumber(b))
  if (!saved) return

  const members = includedMembers(run)
  const minorOn = async (host: Host) => minorNumber((await installedEtcd(host)).version)
  const refuse = async (hosts: Host[], target: string, because: string) => {
    const version = await oldestVersionOn(hosts)
    // The advice names the file: an upgrade takes a backup, which changes what `latest` means.
    const words =
      run.options.own.list('without').length < members.length ? ['--snapshot', path] : ['--from-survivor']
    const installsEtcd = run.options.own.has('set-up') && (await inspectMembers(members)).every(needsSetUp)
    return refused(`${path} was saved by etcd ${saved}, but ${names(hosts)} would start it with ${version}`, {
      because,
      state: 'no data was replaced',
      next: [
        installsEtcd
          ? `set etcd.version to ${target} in the inventory, then:`
          : [await howToChangeVersion(run, version, target), 'restore the snapshot:'],
        restoreCommand(run, words, snapshot),
      ],
    })
  }

  const tooOld = await hostsWhere(members, async host => (await minorOn(host)) < minorNumber(saved))
  if (tooOld.length)
    return refuse(
      tooOld,
      saved === minor(saved) ? newestOf(saved) : saved,
      'an older etcd cannot safely use newer data',
    )

  // A snapshot without a manifest may be of any older version. That is how keys are imported from a very old etcd.
  if (!manifest) return
  const limit = minorNumber(manifest.version) + 1
  const tooNew = await hostsWhere(members, async host => (await minorOn(host)) > limit)
  if (tooNew.length)
    return refuse(tooNew, newestOf(`3.${limit}`), 'etcd upgrades data one minor version at a time')
}
