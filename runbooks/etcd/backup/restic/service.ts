import { directory } from '../../../../lib/resources/directories.ts'
import {
  contains,
  file,
  MANAGED,
  requireHeader,
  sha256,
  unmanagedFile,
} from '../../../../lib/resources/files.ts'
import { osPackage } from '../../../../lib/resources/packages.ts'
import { unit } from '../../../../lib/resources/systemd.ts'
import { type Resource, withLosses } from '../../../../lib/steps/ensure.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { protection } from '../../../../lib/steps/losses.ts'
import { sh, upload } from '../../../../lib/steps/script.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { template } from '../../config/template.ts'
import { homeAndTmpValues } from '../../config/unit.ts'
import type { ClusterSpec, HostSpec } from '../../inventory/cluster.ts'
import * as paths from '../../inventory/paths.ts'
import type { Elsewhere } from '../../inventory/schema/elsewhere.ts'
import { copyProgramLosses, movedCopies } from '../losses.ts'
import { type Manifest, parseManifest } from '../manifest.ts'
import { backupTimeout, noMetrics } from '../service.ts'
import { environmentOf, resticFlags, sshKeysOf } from './credentials.ts'
import { OPEN_TIMEOUT } from './repository.ts'

const { copyScript, copyService, copyState, resticDirectory, resticEnvironment } = paths

const UNIT_FILE = `/etc/systemd/system/${copyService}`
const SSH = { identityFile: `${resticDirectory}/ssh-key`, knownHostsFile: `${resticDirectory}/known-hosts` }
const RECORD = `${copyState}/copied`

/** The last backup that this member has copied and read back with its current credentials. */
export const lastCopyOf = async (host: Host): Promise<Manifest | undefined> =>
  parseManifest((await host.text(RECORD)) ?? '')

/** The values of etcd-backup-copy.sh, the program that copies a member's newest backup. It has no secrets. */
export const copyProgramValues = (cluster: ClusterSpec, member: HostSpec, elsewhere: Elsewhere) => ({
  cluster: cluster.name,
  member: member.name,
  directory: paths.backupDirectory(cluster),
  keepHourly: cluster.backup.keepHourly,
  keepDaily: elsewhere.keepDaily,
  prune: elsewhere.prune,
  openTimeout: 2 * OPEN_TIMEOUT,
  stepTimeout: cluster.etcd.dataTimeoutSeconds,
})

/** The values of etcd-backup-copy.service. */
const copyServiceValues = (cluster: ClusterSpec, { repository }: Elsewhere) => {
  const localRepository = repository.startsWith('/') ? repository : ''
  return {
    cluster: cluster.name,
    program: copyScript(cluster),
    timeout: backupTimeout(cluster),
    backupProgram: paths.backupScript(cluster),
    localRepository,
    dataBase: cluster.etcd.dataBase,
    ...homeAndTmpValues([paths.backupDirectory(cluster), cluster.install.directory, localRepository]),
  }
}

/** Earlier results do not apply to new credentials. */
const RESET = sh`
  systemctl stop ${copyService} 2>/dev/null || :
  systemctl reset-failed ${copyService} 2>/dev/null || :
  rm -f ${RECORD}`

/** `environment` has the header, and names the two files for ssh. So it is written first and removed last. */
const isOwn = async (host: Host, path: string): Promise<boolean> => {
  if (!Object.values(SSH).includes(path)) return contains(host, path)
  const proofs = [MANAGED, path]
  return (await Promise.all(proofs.map(text => contains(host, resticEnvironment, text)))).every(Boolean)
}

/** A credentials file, or none. No output has its checksum, because a checksum lets an attacker test guesses. */
const secretFile =
  (path: string, secret?: Secret): Resource =>
  async host => {
    const resource = `file ${path}`
    const [found, isManaged] = await Promise.all([host.file(path), isOwn(host, path)])
    if (!secret)
      return found && isManaged ? { resource, how: 'remove', script: sh`remove_file ${path}` } : undefined
    if (found?.sha256 === sha256(secret.reveal()) && found.mode === '0600' && found.owner === 'root') return
    const unmanaged =
      found && !isManaged ? unmanagedFile(host, `${path} was not written by these runbooks`) : undefined
    const script = sh`
      ${RESET}
      ${unmanaged ? sh`keep_before ${path}` : []}
      put_secret ${path} ${upload(secret)}`
    return { resource, how: found ? 'update' : 'create', refusalWithoutAdopt: unmanaged, script }
  }

/** The files with which a member opens the repository. @throws Problem exit 2 or 5 */
export const credentialFiles = (elsewhere: Elsewhere): Resource[] => {
  const environment = template('restic/environment.sh', {
    variables: environmentOf(elsewhere).map(([name, value]) => ({ name, value: String(value.reveal()) })),
    flags: resticFlags({ ...elsewhere, ...SSH }),
  })
  requireHeader(resticEnvironment, environment)
  const keys = sshKeysOf(elsewhere)
  const files = [
    secretFile(resticEnvironment, new Secret(environment)),
    secretFile(SSH.identityFile, keys?.identity),
    secretFile(SSH.knownHostsFile, keys?.knownHosts),
  ]
  return keys ? files : files.reverse()
}

/** A binary from restic's releases replaces the package. */
const resticProgram: Resource = async host => {
  const [own, change] = await Promise.all([
    host.test('test -e /usr/local/bin/restic'),
    osPackage('restic')(host),
  ])
  return own ? undefined : change
}

/** New settings clear the last failure, such as a refused prune. They also apply to a copy that is running. */
export const copyProgram =
  (elsewhere: Elsewhere): Resource =>
  async member => {
    const text = template('etcd-backup-copy.sh', copyProgramValues(member.cluster, member, elsewhere))
    const change = await file(copyScript(member.cluster), text, { mode: '0700' })(member)
    if (!change) return
    const script = sh`
      systemctl reset-failed ${copyService} 2>/dev/null || :
      ${change.script ?? []}
      systemctl try-restart ${copyService} --no-block 2>/dev/null || :`
    return { ...change, script, losses: await copyProgramLosses(member, copyService) }
  }

/** The member has copied to another repository. The part after `://` is also in a URL with a login. */
const otherRepository = async (member: Host, { repository }: Elsewhere) => {
  const [copy, isSame] = await Promise.all([
    lastCopyOf(member),
    contains(member, resticEnvironment, repository.replace(/^.*:\/\//, '')),
  ])
  return copy && !isSame ? [movedCopies('the installed repository of backup.elsewhere')] : []
}

/** Everything that a member needs for `backup.elsewhere`. */
export const copyServiceResources = (member: Host, elsewhere: Elsewhere): Resource[] => [
  resticProgram,
  directory(resticDirectory, { mode: '0700' }),
  ...credentialFiles(elsewhere).map(one => withLosses(one, () => otherRepository(member, elsewhere))),
  copyProgram(elsewhere),
  file(UNIT_FILE, template('etcd-backup-copy.service', copyServiceValues(member.cluster, elsewhere))),
  unit(copyService),
]

/** Removes the service and its credentials. The package, the repository and unmanaged files stay. */
export const noCopyService: Resource = async host => {
  const all = [UNIT_FILE, copyScript(host.cluster), ...Object.values(SSH), resticEnvironment]
  const proofs = await Promise.all(all.map(path => isOwn(host, path)))
  const own = all.filter((_, at) => proofs[at])
  if (!own.length) return
  const metrics = await noMetrics('etcd-backup-copy.prom')(host)
  const script = sh`
    ${RESET}
    ${metrics?.script ?? []}
    rm -rf ${copyState}
    rm -f ${own}
    rmdir ${resticDirectory} 2>/dev/null || :`
  return {
    resource: `unit ${copyService}`,
    how: 'remove, with its credentials',
    script,
    daemonReload: true,
    losses: [protection('the copies of the backups (backup.elsewhere)')],
  }
}
