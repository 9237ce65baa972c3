import { runbookCommand } from '../../../../lib/errors/advice.ts'
import { notice, Problem, type Problems, refused, warning } from '../../../../lib/errors/problem.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { asWord } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { bytes, linesOf } from '../../../../lib/util/text.ts'
import { isMember, type Member } from '../../cluster/state.ts'
import { ARCHITECTURES, notReleasedFor } from '../../install/release.ts'
import { expectedSha256 } from '../../inventory/checksums.ts'
import { haproxyUnit, releaseDirectory, UNIT } from '../../inventory/paths.ts'
import { supports } from '../../inventory/releases.ts'

/** Checks the distribution, its tools and its limits. */
export const systemProblems = (host: Host): Problems => [
  [missingTools, untestedDistribution, unsupportedInit, pendingReboot, cloudInitHosts].map(check =>
    check(host),
  ),
  isMember(host) &&
    [lowMemory, enforcingSelinux, runningFapolicyd, noReleaseArchive, lowFileLimit].map(check => check(host)),
  !isMember(host) && confinedHaproxy(host),
]

/** The distribution, from os-release(5). */
export const osRelease = async (host: Host) => {
  const text = (await host.text('/etc/os-release')) ?? ''
  const value = (key: string) => new RegExp(`^${key}="?([^"\n]*)`, 'm').exec(text)?.[1] ?? ''
  const ids = `${value('ID')} ${value('ID_LIKE')}`
  return {
    name: value('PRETTY_NAME') || 'unknown',
    version: value('VERSION_ID'),
    isDebian: /\b(debian|ubuntu)\b/.test(ids),
    isRhel: /\b(rhel|fedora|centos)\b/.test(ids),
  }
}

const untestedDistribution = async (host: Host) => {
  const { name, isDebian, isRhel } = await osRelease(host)
  if (isDebian || isRhel || (isMember(host) && host.hasData)) return
  return warning(`${name} is not in the Debian or RHEL family`, {
    because:
      'these runbooks are not tested on it, and you may have to install packages such as haproxy by hand',
    next: 'try it on a test machine first',
  })
}

const PACKAGES = [
  {
    name: 'coreutils',
    tools: [
      'stat',
      'sha256sum',
      'timeout',
      'sync',
      'head',
      'tail',
      'dd',
      'df',
      'readlink',
      'install',
      'base64',
      'od',
      'mkfifo',
    ],
  },
  { name: 'util-linux', tools: ['flock', 'findmnt', 'mountpoint', 'unshare', 'nsenter', 'setpriv'] },
  { name: 'findutils', tools: ['find'] },
  { name: 'gawk', tools: ['awk'] },
  { name: 'libc-bin', onRhel: 'glibc-common', tools: ['getent'] },
  { name: 'iproute2', onRhel: 'iproute', tools: ['ip', 'ss'] },
  { name: 'passwd', onRhel: 'shadow-utils', tools: ['useradd', 'groupadd'] },
  { name: 'systemd', tools: ['systemctl', 'journalctl', 'systemd-analyze', 'systemd-run'] },
  ...['bash', 'tar', 'gzip', 'grep', 'sed', 'curl'].map(name => ({ name, onRhel: name, tools: [name] })),
]

/** The tools that the runbooks need, and that a host lacks. */
export const missingTools = async (host: Host) => {
  const { install, etcd } = host.cluster
  const downloads = isMember(host) && (['release', 'mirror'].includes(install.from) || etcd.discoveryUrl)
  const needed = PACKAGES.flatMap(({ tools }) => tools).filter(tool => tool !== 'curl' || downloads)
  const missing = linesOf(
    await host.output(
      sh`for tool in ${needed}; do command -v "$tool" >/dev/null || printf '%s\\n' "$tool"; done`,
    ),
  )
  if (!missing.length) return
  const { isRhel } = await osRelease(host)
  const packages = PACKAGES.filter(({ tools }) => tools.some(tool => missing.includes(tool)))
  const names = packages.map(({ name, onRhel = name }) => (isRhel ? onRhel : name))
  return refused(`${missing.join(', ')} missing`, {
    because: 'the runbooks need these tools on the host',
    next: onHost(host, `${isRhel ? 'dnf' : 'apt-get'} install -y ${names.join(' ')}`),
  })
}

const unsupportedInit = async (host: Host) => {
  const [init, unit] = await Promise.all([
    host.text('/proc/1/comm'),
    host.unit(isMember(host) ? UNIT : haproxyUnit),
  ])
  if (init && init.trim() !== 'systemd')
    return refused(`process 1 is ${asWord(init.trim())}, not systemd`, {
      because: 'systemd starts etcd, restarts it after a failure, and runs the backups',
      next: 'use a machine or a container that boots with systemd',
    })
  // systemd 239 added this property (systemd NEWS).
  if (unit.PrivateMounts) return
  return refused('systemd is older than 239', {
    because: 'it does not support the sandbox settings of the units',
    next: 'use a newer release of the operating system',
  })
}

const pendingReboot = async (host: Host) =>
  (await host.file('/run/reboot-required')) &&
  notice('a reboot is pending', {
    because: 'an update created /run/reboot-required',
    next: ['after the cluster is set up, run:', runbookCommand('18-reboot', '--if-needed')],
  })

/** The header of cloud-init's templates for /etc/hosts names this setting. */
const cloudInitHosts = async ({ cluster, text }: Host) =>
  cluster.hostsFile &&
  /^#.*'manage_etc_hosts' as True/m.test((await text('/etc/hosts')) ?? '') &&
  warning('cloud-init rewrites /etc/hosts at each boot', {
    because: "that removes the cluster's names, and each later run finds a change",
    next: 'set hostsFile: false in the inventory',
  })

const MIN_MEMORY = 500_000_000

const lowMemory = async (member: Member) => {
  const kilobytes = (await member.text('/proc/meminfo'))?.match(/^MemTotal: +(\d+)/m)?.[1]
  const [total, database] = [1024 * Number(kilobytes), member.status?.size ?? 0]
  if (!kilobytes || total >= Math.max(database, MIN_MEMORY)) return
  return warning(`${bytes(total)} of memory`, {
    because:
      database > total
        ? `its database of ${bytes(database)} does not fit into memory, so reads wait for the disk`
        : 'the kernel may kill etcd when memory runs out',
    next: ['add memory:', onHost(member, 'free -m')],
  })
}

const enforcingSelinux = async (member: Member) => {
  if (member.hasData || (await member.output('selinux_mode')) !== 'Enforcing') return
  const { install, etcd } = member.cluster
  return warning('SELinux is enforcing', {
    because: `etcd may not start if files in ${install.directory} or ${etcd.dataBase} have wrong labels`,
    next: [
      'if etcd does not start:',
      onHost(member, `restorecon -Rv ${install.directory} ${etcd.dataBase} /etc/etcd`),
    ],
  })
}

/** With its default rules, users other than root can start only trusted files. It trusts the files of packages. */
const runningFapolicyd = async (member: Member) => {
  const { cluster, hasData, isInstalled } = member
  if ((hasData && isInstalled) || cluster.install.from === 'package') return
  if ((await member.unit('fapolicyd.service')).ActiveState !== 'active') return
  const directory = releaseDirectory(cluster)
  return warning('fapolicyd is running', {
    because: `the user etcd cannot start the binaries in ${directory} until fapolicyd trusts them`,
    next: [
      'after 01-install, and before etcd starts, run:',
      onHost(member, `fapolicyd-cli --file add ${directory}/`),
      onHost(member, 'fapolicyd-cli --update'),
    ],
  })
}

/** Only a warning, because the ports may have a label that HAProxy can use (haproxy_selinux(8)). */
const confinedHaproxy = async (host: Host) => {
  const [isConfined, { ActiveState }] = await Promise.all([
    host.test(`[ "$(selinux_mode)" = Enforcing ] && getsebool -a | grep -x 'haproxy_connect_any --> off'`),
    host.unit(haproxyUnit),
  ])
  if (ActiveState === 'active' || !isConfined) return
  return warning('SELinux restricts the ports of HAProxy', {
    because: 'with the default policy, HAProxy cannot open its ports or connect to the members',
    next: onHost(host, 'setsebool -P haproxy_connect_any on'),
  })
}

const noReleaseArchive = async (member: Member) => {
  if (member.isInstalled || member.cluster.install.from === 'package') return
  const machine = await member.output('uname -m')
  const architecture = ARCHITECTURES.get(machine)
  if (!architecture) return notReleasedFor(machine)
  const { version } = member.cluster.etcd
  if (!supports(version, 'allArchitectures') && !['amd64', 'ppc64le'].includes(architecture))
    return refused(`the archive of etcd ${version} does not run on ${architecture}`, {
      because: 'etcd 3.4 exits on this architecture',
      next: 'set etcd.version to 3.5 or newer. If the cluster already runs 3.4, first upgrade it without this machine',
    })
  try {
    expectedSha256(member.cluster, architecture)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    return refused(error.message, error.details)
  }
}

/** At its limit etcd refuses clients, and exits when it needs a new WAL file. */
const MIN_OPEN_FILES = 4096

const lowFileLimit = async (member: Member) => {
  const hardLimit = (await member.text('/proc/1/limits'))?.match(/^Max open files +\S+ +(\S+)/m)?.[1]
  const { LoadState, LimitNOFILE } = member.service
  if (Number(hardLimit) < MIN_OPEN_FILES)
    return warning(`etcd can open only ${hardLimit} files`, {
      because: 'the machine sets this limit for all services, and each client needs a file',
      next: ['raise the limit of this container or machine:', onHost(member, 'grep files /proc/1/limits')],
    })
  if (LoadState === 'loaded' && Number(LimitNOFILE) < MIN_OPEN_FILES)
    return warning(`etcd can open only ${LimitNOFILE} files`, {
      because: `${UNIT} or a drop-in sets this limit, and each client needs a file`,
      next: ['remove LimitNOFILE=, and reload systemd:', onHost(member, `systemctl cat ${UNIT}`)],
    })
}
