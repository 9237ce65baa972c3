import { isIP } from 'node:net'
import { hostsOf } from '../inventory/cluster.ts'
import { quote } from '../show/commands.ts'
import { command, type Resource } from './actions.ts'
import { block, file } from './files.ts'
import type { Host } from './host.ts'

/** A system user with a group of the same name and no shell. */
export const user =
  (name: string, home: string): Resource =>
  host =>
    host.output(`getent passwd -- ${quote(name)}`) === undefined
      ? { resource: `user ${name}`, how: 'create', commands: [command('make_user', name, home)] }
      : undefined

/** A group, made where the machine knows none of that name, from wherever it takes its names. */
export const group =
  (name: string): Resource =>
  host =>
    host.output(`getent group -- ${quote(name)}`) === undefined
      ? { resource: `group ${name}`, how: 'create', commands: [command('make_group', name)] }
      : undefined

/** The machine's own name: the one it boots with (hostname(5)) and the one its kernel has now. */
export const hostname = (name: string): Resource[] => [
  file('/etc/hostname', `${name}\n`, { marker: '' }),
  host => {
    const now = host.text('/proc/sys/kernel/hostname')?.trim()
    if (now === name) return
    return { resource: 'host name', how: `${now} -> ${name}`, commands: [command('set_hostname', name)] }
  },
]

/** The cluster's names as a marked block in /etc/hosts: `address name.domain name` for every host (hosts(5)). */
export const hostNames = ({ cluster }: Host): Resource[] => {
  const names = new Map<string, Set<string>>()
  for (const { address, name, hostname = name } of hostsOf(cluster)) {
    // What DNS names already needs no line, and could have none: it has no address here.
    if (!isIP(address)) continue
    const full = cluster.domain ? [`${name}.${cluster.domain}`] : []
    // Several names of one address share a line.
    names.set(address, new Set([...(names.get(address) ?? []), ...full, name, hostname]))
  }
  const lines = [...names].map(([address, words]) => [address, ...words].join(' '))
  return lines.length ? [block('/etc/hosts', `etcd-runbooks ${cluster.name}`, lines)] : []
}

/** A distribution's package in whatever version there is. The unit it brings does not start by itself. */
export const packaged =
  (name: string, unit?: string): Resource =>
  host =>
    isInstalled(host, name)
      ? undefined
      : {
          resource: `package ${name}`,
          how: 'install',
          commands: [command('install_package', name, ...(unit ? [unit] : []))],
          timeout: 600,
        }

export const isInstalled = (host: Host, name: string): boolean =>
  host.output(`if command -v dpkg-query; then
  dpkg-query -W -f '\${db:Status-Status}' ${quote(name)} | grep -x installed
else
  rpm -q ${quote(name)}
fi`) !== undefined

/** A unit that systemd has read as it is on disk, and that a boot starts. Whether it runs now is not its business. */
export const unit =
  (name: string, { atBoot = true } = {}): Resource =>
  host => {
    const found = host.unit(name)
    const due = [
      // An installation that was killed still holds it.
      found.RefuseManualStart === 'yes' && { how: 'release', commands: [command('release_unit', name)] },
      (found.NeedDaemonReload === 'yes' || found.LoadState === 'not-found') && { how: 'load', commands: [] },
      atBoot &&
        found.UnitFileState !== 'enabled' && { how: 'enable', commands: [command('enable_unit', name)] },
    ].filter(each => each !== false)
    if (!due.length) return
    return {
      resource: `unit ${name}`,
      how: due.map(({ how }) => how).join(', '),
      commands: [...due.flatMap(({ commands }) => commands), command('reload_units')],
    }
  }

/** A unit that runs now; whether it does after a reboot, too, is for `unit`. */
export const running =
  (name: string): Resource =>
  host =>
    ['active', 'activating', 'reloading'].includes(host.unit(name).ActiveState ?? '')
      ? undefined
      : { resource: `unit ${name}`, how: 'start', commands: [command('start_unit', name)] }

/**
 * What no service these runbooks start needs of a machine (systemd.exec(5), "Sandboxing"); each line was tried with the
 * real service. What depends on the service, such as the files it writes and whom it talks to, stands in its own unit.
 */
export const HARDENING = `PrivateDevices=yes
PrivateMounts=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
CapabilityBoundingSet=
AmbientCapabilities=
NoNewPrivileges=yes
DevicePolicy=closed
KeyringMode=private
LockPersonality=yes
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
SystemCallErrorNumber=EPERM`

type Address = { interface: string; address: string; prefix: string }

/** All addresses of a machine; none where ip(8) is missing. */
export const addressesOf = (host: Host): Address[] =>
  [...(host.output('ip -o addr show') ?? '').matchAll(/^\d+: (\S+)\s+inet6? ([^/\s]+)\/?(\d*)/gm)].map(
    ([, name = '', address = '', prefix = '']) => ({ interface: name, address, prefix }),
  )

/** Source addresses of the open connections to the client port of a member or load balancer. */
export const connectedTo = ({ role, cluster, output }: Host): string[] => {
  const port = role === 'member' ? cluster.etcd.clientPort : cluster.haproxy.port
  const sockets = output(`connected ${port} | sort -u`)?.match(/\S+/g) ?? []
  return [
    ...new Set(sockets.map(socket => socket.replace(/:\d+$/, '').replace(/^\[(::ffff:)?|\]$|%.*$/g, ''))),
  ]
}

/** The network interface that has an address there now. */
export const interfaceWith = (host: Host, address: string): string | undefined =>
  addressesOf(host).find(known => known.address === address)?.interface

/** What listens on a machine, and by which process, as far as that is told. */
export const listeners = (host: Host) =>
  [
    ...(host.output('ss -Hltnp') ?? '').matchAll(
      /^LISTEN +\d+ +\d+ +(\S+):(\d+) (?:.*?"([^"]+)",pid=(\d+))?/gm,
    ),
  ].map(([, address = '', port, name = '', pid = '']) => ({ address, port: Number(port), name, pid }))

/** From which of its addresses a machine dials another; undefined where no route leads there. */
export const sourceTowards = (host: Host, address: string): string | undefined =>
  / src (\S+)/.exec(host.output(`ip -o route get ${quote(address)}`) ?? '')?.[1]
