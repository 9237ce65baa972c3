import { posix } from 'node:path'
import { type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { type ClusterState, type Member, serving } from '../../etcd/cluster/state.ts'
import { olderInventory, runningVersions } from '../../etcd/cluster/versions.ts'
import { dataDirectory, revokedFile } from '../../etcd/inventory/paths.ts'
import {
  compareVersions,
  minor,
  minorNumber,
  minorVersionOf,
  newestOf,
  supports,
} from '../../etcd/inventory/releases.ts'
import { hasFrequentSnapshots } from './raft-snapshot.ts'

/** The lowest version of all serving members. */
export const oldestVersion = (state: ClusterState): string | undefined =>
  serving(state)
    .map(member => member.status!.version)
    .sort(compareVersions)[0]

/** Refuses everything but another patch release, or a step of one minor version. A step down needs `back`. */
export const unsupportedVersionChange = (state: ClusterState, back: boolean): Problem | undefined => {
  const wanted = state.etcd.version
  const oldest = oldestVersion(state)
  if (!oldest)
    return refused('No member is serving, and an upgrade needs all members', {
      next: runbookCommand('status'),
    })
  const running = runningVersions(state)
  const [older = oldest, newer = older] = running

  if (back && minorNumber(wanted) < minorNumber(newer)) return unsupportedDowngrade(older, newer, wanted)
  if (!back && compareVersions(wanted, newer) < 0) return olderInventory(state, newer)
  if (!back || minor(wanted) === minor(older)) return unsupportedUpgrade(oldest, wanted)
  const target = older === newer ? `a release of 3.${minorNumber(older) - 1}` : older
  return refused(`--back needs an older etcd.version than ${wanted}`, {
    because: `the members run etcd ${running.join(' and ')}`,
    next: `set etcd.version to ${target}, then run the same command again`,
  })
}

const unsupportedUpgrade = (running: string, wanted: string): Problem | undefined => {
  const stops: string[] = []
  for (let n = minorNumber(running) + 1; n < minorNumber(wanted); n++) stops.push(newestOf(`3.${n}`))
  if (stops.length)
    return refused(`An upgrade from etcd ${running} to ${wanted} must go through ${stops.join(' and ')}`, {
      because: 'the members of a cluster can be at most one minor version apart',
      next: `set etcd.version to ${stops[0]} and upgrade, then repeat with ${[...stops.slice(1), wanted].join(' and ')}`,
    })
  const needed = minorVersionOf(wanted).upgradeFrom
  if (minor(wanted) === minor(running) || compareVersions(running, needed) >= 0) return
  return refused(`etcd ${running} is too old for an upgrade to ${minor(wanted)}`, {
    because: `${minor(wanted)} may not start with the data of a release before ${needed}`,
    next: [
      `set etcd.version to ${newestOf(minor(running))}, and run:`,
      runbookCommand('all'),
      `then upgrade to ${wanted}`,
    ],
  })
}

const unsupportedDowngrade = (older: string, newer: string, wanted: string): Problem | undefined => {
  // While one member runs the older version, the cluster keeps that version's data format.
  if (minor(wanted) === minor(older)) return
  if (older !== newer)
    return refused(`Some members still run etcd ${older}, and ${wanted} is older than that`, {
      because: 'an unfinished upgrade can only be rolled back to the version where it started',
      next: `set etcd.version to ${older}`,
    })
  const message = `etcd ${older} cannot be downgraded to ${wanted}`
  if (!supports(older, 'downgrade'))
    return refused(message, {
      because: 'only etcd 3.6 and later can convert their data to an older format',
      next: [
        `set etcd.version to ${older}. The only rollback is a snapshot from before the upgrade, which discards all later writes.`,
        'A restore alone keeps the version: see “Restore a snapshot of another etcd version” in docs/restore-rare.md',
      ],
    })
  if (minorNumber(wanted) < minorNumber(older) - 1)
    return refused(message, {
      because: 'etcd downgrades by one minor version at a time',
      next: `set etcd.version to ${newestOf(`3.${minorNumber(older) - 1}`)} first`,
    })
}

const endsV2Api = (running: string, wanted: string) =>
  !supports(running, 'noV2Api') && supports(wanted, 'noV2Api')

/** A setting of a 3.5 member that breaks etcd 3.6. */
export const incompatibleSetting = async (member: Member): Promise<Problem | undefined> => {
  const { name, cluster, status, settings = {} } = member
  if (!status || !endsV2Api(status.version, cluster.etcd.version)) return
  if (settings['enable-v2'] === 'true')
    return refused(`${name} serves the v2 API, which etcd 3.6 no longer has`, {
      because: 'etcd 3.6 does not start with v2 requests in its write-ahead log',
      next: [
        `set etcd.version to ${status.version}, remove enable-v2 from etcd.config, and run:`,
        runbookCommand('all'),
        'then upgrade',
      ],
    })
  const crl = settings['peer-crl-file'] && posix.resolve('/', settings['peer-crl-file'])
  if (!crl || crl === revokedFile || !(await member.text(crl))?.startsWith('-----BEGIN')) return
  const file = isPath(crl) ? crl : 'FILE'
  return refused(`etcd 3.6 cannot read the revocation list ${crl} on ${name}, and would reject all peers`, {
    because: 'the list is in PEM format, and etcd 3.6 reads only DER',
    next: onHost(member, `openssl crl -in ${file} -outform DER -out ${file}.der && mv ${file}.der ${file}`),
  })
}

/** Keys of the v2 API in the newest raft snapshot of a 3.5 member (etcd docs, "Upgrade etcd from v3.5 to v3.6"). */
export const v2Keys = async (member: Member): Promise<Problem | undefined> => {
  const { name, cluster, status, output } = member
  if (!status || !endsV2Api(status.version, cluster.etcd.version)) return
  const key = await output(sh`first_v2_key ${dataDirectory(cluster, member)}`)
  if (key)
    return refused(`${name} has keys in its v2 store, such as ${key}`, {
      because: 'etcd 3.6 does not start with v2 keys',
      next: [
        `a restore keeps all v3 keys and discards all v2 keys. Stop all clients, and set etcd.version to ${status.version}. Then save a backup, and restore it by its name:`,
        runbookCommand('08-backup', '--now'),
        runbookCommand('09-restore', '--snapshot', 'NAME'),
        hasFrequentSnapshots(member) && [
          'Then remove the temporary snapshot-count: 1 from the members:',
          runbookCommand('04-cluster'),
        ],
      ],
    })
}

/** Warns if the cluster may have users. 3.4 ignores a password that 3.5 has hashed (etcd docs, "Upgrade etcd from 3.4 to 3.5"). */
export const passwordsAtRisk = async (state: ClusterState): Promise<Problem | undefined> => {
  const hashes = [...runningVersions(state), state.etcd.version].map(one => supports(one, 'hashedPasswords'))
  if (!hashes.includes(true) || !hashes.includes(false)) return
  const authRevision = sh`metrics ${state.etcd.metricsPort} 's/^etcd_debugging_auth_revision //p'`
  const withUsers = await hostsWhere(serving(state), async member => {
    const { text, failure } = await member.tryOutput(authRevision)
    // A member that does not answer may have users.
    return failure || Number(text) > 1
  })
  if (withUsers.length)
    return warning('Do not set the password of an etcd user until all members run the same version', {
      because: 'some members would reject that password permanently',
    })
}
