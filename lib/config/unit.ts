import { basename } from 'node:path'
import type { ClusterSpec, HostSpec } from '../inventory/cluster.ts'
import {
  binary,
  bootstrapMarker,
  configFile,
  dataDirectory,
  ETCD_USER,
  environmentFile,
  isInDirectory,
  logDirectory,
  logFiles,
  restoreMarker,
  walDirectory,
  walFilesDirectory,
} from '../inventory/paths.ts'
import { HEADER } from '../system/files.ts'
import { PRIVATE_USERS } from '../system/namespaces.ts'
import { HARDENING, SERVICE_DEFAULTS } from '../system/systemd.ts'
import { canonical, commandOf, readFlags, unitLines } from './formats.ts'

/** ProtectHome and PrivateTmp for a unit. Each is off if it would hide a needed path. */
export const protectHomeAndTmp = (needed: string[]): string => {
  const hides = (...trees: string[]) =>
    needed.some(path => trees.some(tree => isInDirectory(path, tree))) ? 'no' : 'yes'
  return `ProtectHome=${hides('/home', '/root', '/run/user')}\nPrivateTmp=${hides('/tmp', '/var/tmp')}`
}

const NO_DATA = 'Refusing to start etcd without its data'

/**
 * Lets etcd start only with its data, during a bootstrap, or while 11-members adds the member. Unlike a failed
 * ConditionPathExists, a failed command is retried, so a disk may be mounted late. `+` runs it as root, who owns the markers.
 */
const startGuard = (cluster: ClusterSpec, member: HostSpec): string =>
  `ExecStartPre=+/bin/sh -c '${[
    `ls ${dataDirectory(cluster, member)}/member ${walFilesDirectory(cluster, member)}/*.wal >/dev/null 2>&1`,
    `test -e ${bootstrapMarker(cluster, member)}`,
    `grep -qsw exchanged ${restoreMarker(cluster, member)}`,
    `! echo "${NO_DATA}. Run the status runbook."`,
  ].join(' || ')}'`

/** Whether a unit, or one of its lines, has the start guard. */
export const hasStartGuard = (unit = ''): boolean => unit.includes(NO_DATA)

/**
 * The unit of a member. `flags` are the quoted settings for style `flags`. The data directories must exist before the start.
 * ProcSubset=pid is left out: it would hide net.core.somaxconn, and shrink etcd's listen backlog.
 */
export const renderUnit = (cluster: ClusterSpec, member: HostSpec, flags: string[] = []): string => {
  const wal = walDirectory(cluster, member)
  const writable = [dataDirectory(cluster, member), ...(wal ? [wal] : [])]
  const etcd = binary(cluster, 'etcd')
  // With a file, etcd ignores flags and variables. It refuses a setting that is both a flag and a variable.
  const start = {
    file: `ExecStart=${etcd} --config-file ${configFile}`,
    env: `EnvironmentFile=${environmentFile}\nExecStart=${etcd}`,
    flags: `ExecStart=${[etcd, ...flags].join(' \\\n  ')}`,
  }
  return `${HEADER}

[Unit]
Description=etcd member ${member.name} of ${cluster.name}
Documentation=https://etcd.io/docs/
After=network-online.target time-sync.target
Wants=network-online.target time-sync.target
# A member that cannot start must keep trying: its peers may come back in an hour.
StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=main
User=${ETCD_USER}
Group=${ETCD_USER}
UMask=0077
WorkingDirectory=${dataDirectory(cluster, member)}
# Without its data, etcd would bootstrap a new, empty cluster.
${startGuard(cluster, member)}
${start[cluster.etcd.style]}
# Not "always": a removed member exits with code 0 and must stay stopped.
Restart=on-failure
RestartSec=5
# Ready means joined with a quorum, which may take until the other members are up.
TimeoutStartSec=infinity
TimeoutStopSec=60
LimitNOFILE=65536
LimitCORE=0
${SERVICE_DEFAULTS}
OOMScoreAdjust=-900
# etcd would connect to its peers through a proxy.
UnsetEnvironment=HTTP_PROXY HTTPS_PROXY ALL_PROXY http_proxy https_proxy all_proxy
# Ignore Go settings that are meant for other services. A drop-in can still set them.
Environment=GOGC= GOMAXPROCS= GOMEMLIMIT=

ReadWritePaths=${writable.join(' ')}${logFiles(cluster.etcd).length ? `\nLogsDirectory=${basename(logDirectory)}` : ''}
ProtectSystem=strict
${protectHomeAndTmp([...writable, cluster.install.directory])}
${PRIVATE_USERS}
MemoryDenyWriteExecute=yes
RemoveIPC=yes
# AF_UNIX carries the readiness message. Without it, systemd kills a healthy member.
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
${HARDENING}

[Install]
WantedBy=multi-user.target
`
}

/**
 * The part of a unit that affects a running etcd. If it is unchanged, etcd needs no restart.
 * It leaves out comments, descriptions, [Install], the start guard, bootstrap flags and the order of flags.
 */
export const effectiveUnit = (text: string): string => {
  let section = ''
  return unitLines(text)
    .filter(line => {
      if (line.startsWith('[')) section = line
      return section !== '[Install]' && !/^(Description|Documentation)=/.test(line) && !hasStartGuard(line)
    })
    .map(line => {
      const command = commandOf(line)
      return command.length ? `ExecStart=${command[0]} ${canonical(readFlags(command))}` : line
    })
    .join('\n')
}
