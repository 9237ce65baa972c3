import { HEADER } from '../hosts/files.ts'
import type { Host } from '../hosts/host.ts'
import { HARDENING } from '../hosts/system.ts'
import type { Cluster, EtcdStyle, Host as Target } from '../inventory/cluster.ts'
import {
  binary,
  bootstrapMarker,
  configFile,
  dataDirectory,
  ETCD_USER,
  environmentFile,
  logDirectory,
  restoreMark,
  UNIT,
  walDirectory,
  within,
} from '../inventory/paths.ts'
import { type Problem, refused, warning } from '../show/problem.ts'
import { canonical, commandOf, execWords, readFlags, unitLines } from './config-formats.ts'
import { foundOn } from './found.ts'

/** Lines that hide whole trees from a service, unless the inventory puts something there that it needs. */
export const hiding = (needed: string[]): string => {
  const hides = (...trees: string[]) =>
    needed.some(path => trees.some(tree => within(path, tree))) ? 'no' : 'yes'
  return `ProtectHome=${hides('/home', '/root', '/run/user')}\nPrivateTmp=${hides('/tmp', '/var/tmp')}`
}

const NO_DATA = 'Refusing to start etcd without its data'

/**
 * Lets etcd start only with its data, during a bootstrap, or while 11-members adds the member. Unlike a failed
 * ConditionPathExists, a failed command is retried, so a disk may be mounted late. `+` runs it as root, who owns the markers.
 */
const startGuard = (cluster: Cluster, member: Target): string =>
  `ExecStartPre=+/bin/sh -c '${[
    `ls ${dataDirectory(cluster, member)}/member ${logDirectory(cluster, member)}/*.wal >/dev/null 2>&1`,
    `test -e ${bootstrapMarker(cluster, member)}`,
    `grep -qsw exchanged ${restoreMark(cluster, member)}`,
    `! echo "${NO_DATA}. Run the status runbook."`,
  ].join(' || ')}'`

export const hasStartGuard = (unit = ''): boolean => unit.includes(NO_DATA)

/**
 * The systemd unit of a member, in style `flags` with its settings as ready words. `systemd-analyze security` rates it
 * about 1.2; every line was tried with a running etcd. Not in it, on purpose: ProcSubset=pid, which would hide
 * net.core.somaxconn and shrink etcd's listen backlog. The directories it may write must exist before the start
 * (systemd.exec(5), ReadWritePaths).
 */
export const renderUnit = (cluster: Cluster, member: Target, flags: string[] = []): string => {
  const wal = walDirectory(cluster, member)
  const writable = [dataDirectory(cluster, member), ...(wal ? [wal] : [])]
  const etcd = binary(cluster, 'etcd')
  // Exactly one source of settings: a file silences flags and variables, and a flag that is also a variable is fatal.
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
# Not "always": a member removed from its cluster ends well and must stay ended.
Restart=on-failure
RestartSec=5
# Ready means joined with a quorum, which may take until the other members are up.
TimeoutStartSec=infinity
TimeoutStopSec=60
LimitNOFILE=65536
LimitCORE=0
OOMScoreAdjust=-900

ReadWritePaths=${writable.join(' ')}
ProtectSystem=strict
${hiding([...writable, cluster.install.directory])}
PrivateUsers=yes
MemoryDenyWriteExecute=yes
RemoveIPC=yes
# AF_UNIX carries the readiness message; without it systemd kills a healthy member.
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
${HARDENING}

[Install]
WantedBy=multi-user.target
`
}

/**
 * What a unit means to a running service: equal texts need no restart. Comments (`#` and `;`), blank lines, spaces
 * around `=`, descriptions, [Install], the order of etcd's flags and those it reads only once do not count
 * (systemd.syntax(7)). Nor does the start guard.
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

/** What else could tell etcd something: variables that systemd hands to every service, and drop-ins of its unit. */
const OTHER_SOURCES = `systemctl show -p Environment
for file in /etc/systemd/system/${UNIT}.d/*.conf /run/systemd/system/${UNIT}.d/*.conf \\
  /usr/lib/systemd/system/${UNIT}.d/*.conf /etc/systemd/system/service.d/*.conf; do
  [ ! -f "$file" ] || { printf '== %s\\n' "$file"; cat "$file"; }
done`

/**
 * Lines that tell etcd something our own source does not: where they stand, and whether etcd would heed them. A second command
 * line always counts, variables unless a configuration file silences them.
 */
export const intrudersIn = (found: string, style: EtcdStyle) => {
  const [everywhere = '', ...dropIns] = found.split(/^== /m)
  const lines = [
    ...dropIns.flatMap(part => {
      const [where = '', ...text] = part.split('\n')
      return unitLines(text.join('\n')).map(line => ({ where, line }))
    }),
    // Its words are quoted as in a unit.
    ...execWords(everywhere.trim().replace(/^Environment=/, ''))
      .filter(variable => variable.startsWith('ETCD_'))
      .map(variable => ({ where: 'the environment of systemd itself', line: `Environment=${variable}` })),
  ]
  return lines
    .filter(({ line }) => /^(ExecStart=|EnvironmentFile=.|(Pass)?Environment=.*\bETCD_)/.test(line))
    .map(one => ({ ...one, heeded: style !== 'file' || one.line.startsWith('ExecStart=') }))
}

/**
 * Nothing beside our own source tells etcd anything. Where etcd ignores it, that is only told: somebody may believe that it
 * works.
 */
export const secondSources = (members: Host[]): Problem[] =>
  members.flatMap(host => {
    const all = intrudersIn(host.output(OTHER_SOURCES) ?? '', host.cluster.etcd.style)
    const heeded = all.filter(one => one.heeded)
    const [first] = heeded
    const isTheirs = foundOn(host) !== undefined
    if (!first)
      return (isTheirs ? [] : all).map(({ where, line }) =>
        warning(
          `${host.name}: etcd ignores “${line}” in ${where}, because it has a configuration file; say it in the inventory, under etcd.config`,
        ),
      )
    return refused(`${host.name} has a second source of settings: ${first.where}`, {
      host: `${host.name} (${host.address})`,
      output: heeded.map(({ where, line }) => `${where}: ${line}`).join('\n'),
      because: first.line.startsWith('ExecStart=')
        ? 'it starts etcd with another command line than the one these runbooks write'
        : 'etcd would heed it besides what these runbooks write, and does not start with an option that is in both',
      // Without that line the old etcd would restart as another, or as an empty one.
      next: isTheirs
        ? `move it into the unit itself (systemctl edit --full ${UNIT}), and only then remove it there; then the same command again`
        : 'say it in the inventory, under etcd.config, and remove that line; then the same command again',
    })
  })
