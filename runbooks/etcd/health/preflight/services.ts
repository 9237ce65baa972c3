import { notice, type Problems, refused, runbookCommand, warning } from '../../../../lib/errors/problem.ts'
import { namespacesDisabled } from '../../../../lib/resources/namespaces.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { isMember, type Member } from '../../cluster/state.ts'
import * as paths from '../../inventory/paths.ts'

/** Checks that systemd can start the host's services, now and after a reboot. */
export const serviceProblems = (host: Host): Problems => [
  maskedUnits(host),
  noRequiredNamespaces(host),
  isMember(host) && noUserNamespaces(host),
]

/** systemd cannot start etcd now. */
export const systemdCannotStart = (member: Host): Problems => [
  maskedUnits(member, [paths.UNIT]),
  noRequiredNamespaces(member, { onlyNow: true }),
]

const unitsOf = ({ role, cluster }: Host) => [
  ...(role === 'member' ? [paths.UNIT, paths.backupService, paths.backupTimer] : [paths.haproxyUnit]),
  ...(role === 'loadBalancer' && cluster.virtualAddress ? [paths.keepalivedUnit] : []),
  ...(cluster.firewall.tool === 'off' ? [] : [paths.firewallUnit]),
]

const maskedUnits = (host: Host, units = unitsOf(host)) =>
  units.map(async name => {
    const { LoadState, UnitFileState } = await host.unit(name)
    if (LoadState !== 'masked') return
    const runtime = UnitFileState === 'masked-runtime' ? ' --runtime' : ''
    return refused(`${name} is masked`, {
      because: 'systemd does not start a masked unit',
      next: ['find out why it was masked, then run:', onHost(host, `systemctl unmask${runtime} ${name}`)],
    })
  })

const SYSCTL_FOLDERS = '/etc/sysctl.d /run/sysctl.d /usr/lib/sysctl.d'
const DISABLED = { now: 'are disabled', boot: 'will be disabled at the next boot' }

const noRequiredNamespaces = (host: Host, { onlyNow = false } = {}) =>
  (['mnt', 'uts'] as const).map(async type => {
    const when = await namespacesDisabled(host, type)
    if (!when || (onlyNow && when !== 'now')) return
    const setting = `max_${type}_namespaces`
    const next = {
      now: [
        'in a container, allow nested namespaces. Otherwise:',
        onHost(host, `echo 10000 >/proc/sys/user/${setting}`),
      ],
      boot: ['remove this line:', onHost(host, `grep -Rs ${setting} ${SYSCTL_FOLDERS}`)],
    }
    return refused(`${type} namespaces ${DISABLED[when]}`, {
      because: 'services with a sandbox cannot start without them',
      next: next[when],
    })
  })

const PRIVATE_USERS = 'PrivateUsers=yes'

const noUserNamespaces = async (member: Member) => {
  const when = await namespacesDisabled(member, 'user')
  if (!when) return
  const message = `user namespaces ${DISABLED[when]}`
  if (!member.settingsTexts[paths.unitFile]?.includes(PRIVATE_USERS))
    return notice(`${message}, so the units leave out PrivateUsers`)
  return warning(message, {
    because: `etcd and its backups cannot start without them, until ${PRIVATE_USERS} is removed from their units`,
    next: ['update the units:', runbookCommand('all')],
  })
}
