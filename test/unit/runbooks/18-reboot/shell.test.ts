import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

const WITHOUT_APT = sh`command() { [ "$2" = dnf ]; }`

test('Debian needs a reboot for a kernel that is newer than the boot, or for reboot-required', async t => {
  const box = sandbox(t, { '/boot/': 'work', '/proc/stat': 'stat', '/run/reboot-required': 'required' })
  const needs = async (bootedIn: number) => {
    box.write('stat', `btime ${Math.round(Date.now() / 1000) + bootedIn}\n`)
    await box.run([sh`needs_reboot`])
    return box.read('printed')?.trim()
  }
  box.stub('apt-get', '')
  box.write('work/vmlinuz-6.1.0-40-amd64', '')
  assert.deepEqual([await needs(-60), await needs(60)], ['yes', 'no'])
  box.write('required', '')
  assert.equal(await needs(60), 'yes')
})

for (const [name, dnf, code, printed] of [
  ['needs_reboot', 'echo Reboot should not be necessary.', 0, 'no\n'],
  ['needs_reboot', 'echo Reboot is required to fully utilize these updates.; exit 1', 0, 'yes\n'],
  ['needs_reboot', 'echo No such command >&2; exit 1', 0, 'No such command\n'],
  [
    'pending_upgrades',
    'echo; echo python3.11.x86_64 3.11-2 appstream; echo Obsoleting Packages; exit 100',
    0,
    'python3.11\n',
  ],
  ['pending_upgrades', 'exit 0', 0, ''],
  ['pending_upgrades', 'exit 1', 1, ''],
  ['unfinished_packages', 'exit 0', 0, ''],
  ['unfinished_packages', 'echo a-1 is a duplicate with a-2; exit 1', 0, 'a-1\n'],
  ['unfinished_packages', 'echo Error: rpmdb open failed >&2; exit 1', 1, ''],
] as const)
  test(`${name} with a dnf that does: ${dnf}`, async t => {
    const box = sandbox(t, { '/run/reboot-required': 'required' })
    box.stub('dnf', dnf)
    assert.deepEqual([(await box.run([WITHOUT_APT, sh`${name}`])).code, box.read('printed')], [code, printed])
  })

test('unfinished and kept-back packages are listed, but not held or removed packages', async t => {
  const box = sandbox(t)
  const printed = async (name: string) => {
    await box.run([sh`${name}`])
    return box.read('printed')
  }
  box.stub('apt-mark', 'echo etcd-server')
  box.stub('dpkg-query', 'printf "ii  a\nhi  b\nrc  c\nun  d\niF  e\niU  f\niHR g\nit  h\n"')
  box.stub('apt', 'echo Listing...; printf "%s/stable 2 all\n" curl etcd-server linux grub')
  box.stub('apt-get', 'echo Inst curl:amd64 [1]')
  assert.equal(await printed('unfinished_packages'), 'e\nf\ng\nh\n')
  assert.equal(await printed('kept_back_packages'), 'linux\ngrub\n')
  box.stub('dpkg-query', 'exit 2')
  assert.equal((await box.run([sh`unfinished_packages`])).code, 2)
})

test('a process that has the lock of dpkg open for writing is a running package manager', async t => {
  const box = sandbox(t, { '/var/lib/dpkg': 'work' })
  box.write('work/lock-frontend', '')
  for (const [open, printed] of [
    [sh`exec 7<>/var/lib/dpkg/lock-frontend`, /^\w+\n$/],
    [sh`exec 7</var/lib/dpkg/lock-frontend`, /^$/],
  ] as const) {
    await box.run([open, sh`running_package_manager`])
    assert.match(box.read('printed')!, printed)
  }
})

test('the newest kernel needs an intact initramfs, if an older kernel has one', async t => {
  for (const [files, broken] of [
    [{}, ''],
    [{ 'vmlinuz-6.9': 'x' }, ''],
    [{ 'vmlinuz-6.9': '' }, 'vmlinuz-6.9'],
    [{ 'vmlinuz-6.9': '', 'vmlinuz-6.10': 'x', 'initrd.img-6.10': 'x', 'vmlinuz-0-rescue': 'x' }, ''],
    [{ 'vmlinuz-6.9': 'x', 'initrd.img-6.9': 'x', 'vmlinuz-6.10': 'x' }, 'initrd.img-6.10'],
    [{ 'vmlinuz-6.9': 'x', 'initrd.img-6.9': 'cut' }, 'initrd.img-6.9'],
    [{ 'vmlinuz-6.9': 'x', 'initramfs-6.9.img': '' }, 'initramfs-6.9.img'],
    [{ 'grub/grub.cfg': '' }, 'grub/grub.cfg'],
  ] as const) {
    const box = sandbox(t, { '/boot': 'work', '/proc/stat': 'stat' })
    box.write('stat', 'btime 1\n')
    box.stub('lsinitramfs', 'grep -qx x "$1"')
    mkdirSync(box.at('work/grub'))
    for (const [name, text] of Object.entries(files)) box.write(`work/${name}`, text)
    assert.equal((await box.run([sh`broken_boot_files`])).code, 0)
    assert.equal(box.read('printed'), broken && `${box.at(`work/${broken}`)}\n`)
  }
})

test('only a failed test of sshd counts, and not its warnings', async t => {
  const box = sandbox(t)
  for (const [code, printed] of [
    [0, ''],
    [127, ''],
    [255, 'line 3\n'],
  ] as const) {
    box.stub('sshd', `echo line 3 >&2; exit ${code}`)
    await box.run([sh`sshd_errors`])
    assert.equal(box.read('printed'), printed)
  }
})
