import { readFileSync } from 'node:fs'
import { directory, file, HEADER } from '../../../../lib/resources/files.ts'
import { osPackage } from '../../../../lib/resources/packages.ts'
import { HARDENING, SERVICE_DEFAULTS, unit } from '../../../../lib/resources/systemd.ts'
import type { Resource } from '../../../../lib/steps/ensure.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh, upload } from '../../../../lib/steps/script.ts'
import { commandLine, quote } from '../../../../lib/util/quote.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { protectHomeAndTmp } from '../../config/unit.ts'
import type { ClusterSpec, HostSpec } from '../../inventory/cluster.ts'
import * as paths from '../../inventory/paths.ts'
import type { Elsewhere } from '../../inventory/schema/elsewhere.ts'
import { type Manifest, parseManifest } from '../manifest.ts'
import { backupTimeout, withVariables } from '../service.ts'
import { environmentOf, flagsOf, sshKeysOf } from './credentials.ts'
import { OPEN_TIMEOUT } from './repository.ts'

const { copyScript, copyService, copyState, resticDirectory } = paths

const UNIT_FILE = `/etc/systemd/system/${copyService}`
const ENVIRONMENT = `${resticDirectory}/environment`
const SSH = { identityFile: `${resticDirectory}/ssh-key`, knownHostsFile: `${resticDirectory}/known-hosts` }
const RECORD = `${copyState}/copied`
const metricsFile = ({ monitoring }: ClusterSpec) => `${monitoring.textfiles}/etcd-backup-copy.prom`

/** The last backup that this member has copied and read back with its current credentials. */
export const lastCopyOf = async (host: Host): Promise<Manifest | undefined> =>
  parseManifest((await host.text(RECORD)) ?? '')

/** The program that copies a member's newest backup. It has no secrets. */
export const renderCopyProgram = (cluster: ClusterSpec, member: HostSpec, elsewhere: Elsewhere): string =>
  withVariables(readFileSync(new URL('../../../templates/etcd-backup-copy.sh', import.meta.url), 'utf8'), {
    CLUSTER: cluster.name,
    MEMBER: member.name,
    DIRECTORY: paths.backupDirectory(cluster),
    ENVIRONMENT,
    STATE: copyState,
    METRICS: metricsFile(cluster),
    KEEP_HOURLY: cluster.backup.keepHourly,
    KEEP_DAILY: elsewhere.keepDaily,
    PRUNE: elsewhere.prune,
    OPEN_TIMEOUT: 2 * OPEN_TIMEOUT,
    STEP_TIMEOUT: cluster.etcd.dataTimeoutSeconds,
  })

/** This service has the network, but it cannot read etcd's keys or change a local backup. */
export const renderCopyService = (cluster: ClusterSpec, { repository }: Elsewhere): string => {
  const writable = [cluster.monitoring.textfiles, ...(repository.startsWith('/') ? [repository] : [])]
  return `${HEADER}

[Unit]
Description=Copy of the newest etcd backup to restic, cluster ${cluster.name}
After=${paths.backupService} network-online.target

[Service]
Type=oneshot
User=root
UMask=0077
ExecStart=${copyScript(cluster)}
TimeoutStartSec=${backupTimeout(cluster)}
# restic 0.14 releases its lock only after this signal.
KillSignal=SIGINT
TimeoutStopSec=10
Nice=19
IOSchedulingClass=idle
OOMScoreAdjust=500
LimitCORE=0
${SERVICE_DEFAULTS}

StateDirectory=etcd-backup-copy
StateDirectoryMode=0700
ProtectSystem=strict
ReadWritePaths=${writable.map(path => `-${path}`).join(' ')}
InaccessiblePaths=-${paths.sslDirectory} -${cluster.etcd.dataBase}
${protectHomeAndTmp([paths.backupDirectory(cluster), cluster.install.directory, ...writable])}
MemoryDenyWriteExecute=yes
RestrictAddressFamilies=AF_INET AF_INET6
ProcSubset=pid
${HARDENING}
`
}

/** A credentials file, or none. No output has its checksum, because a checksum lets an attacker test guesses. */
const secretFile =
  (path: string, secret?: Secret): Resource =>
  async host => {
    const resource = `file ${path}`
    if (!secret)
      return (await host.file(path)) && { resource, how: 'remove', script: sh`remove_file ${path}` }
    const change = await file(path, secret.reveal(), { mode: '0600', secret: true })(host)
    const script = sh`
      reset_copy_service ${copyService} ${RECORD}
      put_secret ${path} ${upload(secret.reveal())}`
    return change && { resource, how: change.how, script }
  }

/** The files with which a member opens the repository. @throws Problem exit 2 */
export const credentialFiles = (elsewhere: Elsewhere): Resource[] => {
  const lines = [
    HEADER,
    ...environmentOf(elsewhere).map(([name, value]) => `export ${name}=${quote(String(value.reveal()))}`),
    `with_flags() { "$@" ${commandLine(flagsOf({ ...elsewhere, ...SSH }))}; }`,
  ]
  const keys = sshKeysOf(elsewhere)
  return [
    secretFile(SSH.identityFile, keys?.identity),
    secretFile(SSH.knownHostsFile, keys?.knownHosts),
    secretFile(ENVIRONMENT, new Secret(`${lines.join('\n')}\n`)),
  ]
}

/** A binary from restic's releases replaces the package. */
const resticProgram: Resource = async host => {
  const [own, change] = await Promise.all([
    host.output('ls /usr/local/bin/restic'),
    osPackage('restic')(host),
  ])
  return own ? undefined : change
}

/** Everything that a member needs for `backup.elsewhere`. */
export const copyServiceResources = (member: Host, elsewhere: Elsewhere): Resource[] => [
  resticProgram,
  directory(resticDirectory, { mode: '0700' }),
  ...credentialFiles(elsewhere),
  file(copyScript(member.cluster), renderCopyProgram(member.cluster, member, elsewhere), { mode: '0700' }),
  file(UNIT_FILE, renderCopyService(member.cluster, elsewhere)),
  unit(copyService, { atBoot: false }),
]

/** Removes the service and its credentials. The package and the repository stay. */
export const noCopyService: Resource = async ({ cluster, file }) =>
  // This directory is created first and removed last.
  (await file(resticDirectory)) && {
    resource: `unit ${copyService}`,
    how: 'remove, with its credentials',
    script: sh`
      reset_copy_service ${copyService} ${RECORD}
      rm -rf ${UNIT_FILE} ${copyScript(cluster)} ${metricsFile(cluster)} ${copyState} ${resticDirectory}`,
    daemonReload: true,
  }
