import { type Problems, refused } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { asWord, isPath } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { isMountPoint, type Mount, readMounts, volumesOf } from '../../etcd/cluster/disk-space.ts'
import { REMOTE } from '../../etcd/health/preflight/disks.ts'

// States that do no harm while a machine runs, but keep it from coming back with ssh. The messages leave out its name.

/** The machine may not come back from a reboot. */
export const bootProblems = (machine: Host): Problems => [
  failingMounts(machine),
  fullBootDisk(machine),
  wrongDefaultTarget(machine),
  invalidSshdSettings(machine),
  disabledSshd(machine),
]

const OPTIONAL = ['nofail', 'noauto', '_netdev', 'x-systemd.automount']

/** Whether local-fs.target requires this line of /etc/fstab (systemd.mount(5)). */
const isRequired = ({ type, options }: Mount): boolean =>
  !['swap', ...REMOTE].includes(type) && !options.some(option => OPTIONAL.includes(option))

/**
 * The exit code of `findmnt --verify` does not help. A missing device is only a warning there, and a missing mount point is
 * an error, although systemd creates it.
 */
const WRONG_SOURCE = /unreachable.{0,200} source: (\/|[A-Z]+=).*|(?<!\S)\S+ does not match with on-disk.*/

const failingMount = async (machine: Host, path: string, mounts: Mount[]) => {
  const shown = asWord(path)
  const operand = path === '/' || isPath(path) ? path : 'MOUNT_POINT'
  const because = 'if a mount fails, the machine boots into emergency mode, without ssh'
  // The path may be a link.
  const isMounted =
    ['/', ...mounts.map(({ mountPoint }) => mountPoint)].includes(path) || (await isMountPoint(machine, path))
  if (!isMounted)
    return refused(`the boot needs ${shown}, which is not mounted`, {
      because,
      next: [
        'if the machine can do without it, add the option nofail to its line in /etc/fstab. Otherwise test that line:',
        onHost(machine, `mount ${operand}`),
      ],
    })

  if (path === '/' && (await machine.test('systemd-detect-virt --container'))) return
  const [output] =
    WRONG_SOURCE.exec(await machine.output(sh`findmnt --verify --mountpoint ${path} || [ $? = 1 ]`)) ?? []
  if (!output) return
  return refused(`/etc/fstab is wrong for ${shown}`, {
    because,
    output,
    next: [
      'correct that line. To see what is mounted now:',
      onHost(machine, `findmnt -o SOURCE,UUID,FSTYPE ${operand}`),
    ],
  })
}

const failingMounts = async (machine: Host) => {
  const [fstab, mounts] = await Promise.all([
    readMounts(machine, '/etc/fstab'),
    readMounts(machine, '/proc/mounts'),
  ])
  return fstab.filter(isRequired).map(({ mountPoint }) => failingMount(machine, mountPoint, mounts))
}

/** Bytes. A write that has failed for lack of space leaves less than this. */
const MIN_FREE = 1_000_000

const fullBootDisk = async (machine: Host) => {
  const [volume] = await volumesOf(machine, [{ content: 'packages', path: '/boot' }])
  if (!volume || volume.free >= MIN_FREE) return
  return refused('/boot is full', {
    because: 'its newest kernel or initramfs may be incomplete',
    next: [
      'free some space, for example by removing old kernels. Then reinstall the newest kernel. To see the files:',
      onHost(machine, 'ls -l /boot/'),
    ],
  })
}

/** A file that the boot loader needs is missing or damaged. An upgrade can repair that. */
export const brokenBootFile = async (machine: Host) => {
  const [path] = linesOf(await machine.output('broken_boot_files'))
  if (!path) return
  const repair = path.endsWith('grub.cfg') ? 'create it again with grub-mkconfig' : 'reinstall that kernel'
  return refused(`${asWord(path)} is missing or damaged`, {
    because: 'the machine may not boot without it',
    next: `${repair}, then run the same command again`,
  })
}

/** systemd.special(7) */
const WITHOUT_SSH = /^(rescue|emergency|poweroff|halt|reboot)\.target$/

const wrongDefaultTarget = async (machine: Host) => {
  const target = await machine.output('systemctl get-default')
  if (!WITHOUT_SSH.test(target)) return
  return refused(`it would boot into ${target}`, {
    because: 'that target starts neither sshd nor other services',
    next: onHost(machine, 'systemctl set-default multi-user.target'),
  })
}

const invalidSshdSettings = async (machine: Host) => {
  const output = await machine.output('sshd_errors')
  if (!output) return
  return refused('sshd rejects its settings', {
    because: 'sshd would not start at boot',
    output,
    next: ['correct the settings until this passes:', onHost(machine, 'sshd -t')],
  })
}

const SSH_UNITS = ['ssh.service', 'sshd.service', 'ssh.socket', 'sshd.socket']

const disabledSshd = async (machine: Host) => {
  const units = await Promise.all(SSH_UNITS.map(machine.unit))
  const running = SSH_UNITS[units.findIndex(({ ActiveState }) => ActiveState === 'active')]
  if (!running || units.some(({ UnitFileState }) => UnitFileState === 'enabled')) return
  return refused(`${running} is not enabled`, {
    because: 'sshd would not start at boot',
    next: onHost(machine, `systemctl enable ${running}`),
  })
}
