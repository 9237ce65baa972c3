import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { HEADER } from '../../../../lib/resources/files.ts'
import { aptInstall } from '../../../../lib/resources/packages.ts'
import { BOOT_ID } from '../../../../lib/steps/boot.ts'
import { sh } from '../../../../lib/steps/script.ts'
import reboot from '../../../../runbooks/18-reboot.ts'
import { haproxyConfig, rebootMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { killedRuns, moments } from '../../../simulation/kill.ts'
import { type Answers, hasKeepalived, inventory } from '../../../simulation/load-balancers.ts'
import { planOf } from '../../../simulation/plan.ts'
import { sandbox, sent } from '../../../simulation/sandbox.ts'
import { started } from '../../../simulation/started.ts'
import { skipWaits } from '../../promises/fixture.ts'

const TWO = inventory()
const ONE = { ...inventory(''), loadBalancers: TWO.loadBalancers.slice(0, 1) }
const ORDER = ['etcd2', 'etcd3', 'lb2', 'lb1', 'etcd1']

/** etcd1 is the leader, and lb1 holds the virtual IP. `changed` answers apply after the setup. */
const site = async (changed: Answers = {}, spec = TWO) => {
  const boots: string[] = []
  const drained = new Set<string>()
  const answers: Answers = { ...hasKeepalived('lb1'), ...hasKeepalived('lb2') }
  let holder = 'lb1'
  const starting = new Set<string>()
  const stateOf = (name: string) => (starting.has(name) ? 'DOWN' : drained.has(name) ? 'DRAIN' : 'UP')
  const w = await started(spec, {
    functions: {
      until_vrrp_settles: () => {},
      'systemctl reboot': (_, __, { name }) => {
        boots.push(name)
        if (!answers[`${name} text ${BOOT_ID}`]) starting.add(name)
      },
      until_ok: (_, __, { name }) => void starting.delete(name),
      'systemctl restart keepalived.service': (_, __, { name }) => {
        holder = name === 'lb1' ? 'lb2' : 'lb1'
      },
      haproxy_command: (_, [, command = '']) =>
        void drained[command.endsWith('drain') ? 'add' : 'delete'](/etcd\d/.exec(command)![0]),
      ...Object.fromEntries(['apt-get', 'dpkg', 'dnf'].map(name => [name, () => {}])),
    },
    query: ({ name, role }, query) => {
      const given = Object.keys(answers).find(start => `${name} ${query}`.startsWith(start))
      if (given) return answers[given]
      if (query === `text ${BOOT_ID}`) return `${boots.lastIndexOf(name)}`
      if (query === 'output needs_reboot') return 'no'
      if (query === 'output pending_upgrades') return ''
      if (role === 'member') return
      if (query.startsWith('unit')) return { ActiveState: 'active', UnitFileState: 'enabled' }
      if (query.startsWith('output ip -o addr')) return name === holder ? '2: eth0 inet 10.0.0.20/32' : ''
      if (name !== 'lb1') return
      if (query === `text ${haproxyConfig}`) return HEADER
      if (query === 'output has_socket_client') return 'socat'
      if (query.includes('haproxy_backends'))
        return spec.members.map(({ name }) => `${name} ${stateOf(name)}`).join('\n')
    },
  })
  Object.assign(answers, changed)
  return { ...w, boots, drained, answers }
}

test('clients, leadership and the virtual IP move before a reboot', async () => {
  const w = await site()
  const plan = await planOf(w, async () => assert.equal(await w.run(reboot, ['--dry-run', '--upgrade']), 5))
  assert.match(plan.join('\n'), /lb1: systemctl restart keepalived.*lb1: systemctl reboot/s)
  assert.doesNotMatch(JSON.stringify(w.events), /Refresh/)
  assert.equal(w.log.length, 0)
  await w.run(reboot)
  assert.deepEqual(w.boots, ORDER)
  assert.equal(
    w.log
      .join()
      .match(/drain|move-leader|systemctl reboot|is healthy|state ready|restart keepalived/g)
      ?.slice(-7)
      .join(),
    'restart keepalived,systemctl reboot,move-leader,drain,systemctl reboot,is healthy,state ready',
  )
  assert.ok(!w.state().includes(rebootMarker))
})

test('after a kill at any command, each machine has rebooted once and no member stays drained', async () => {
  const whole = await site()
  await whole.run(reboot)
  const points = moments(whole.log.length, 8)
  for await (const { w, at } of killedRuns(points, site, w => w.run(reboot))) {
    // The last step removes the marker files. A machine without one reboots again, as after a finished run.
    const again = w.log.flatMap(line => /^(\w+): remove_file/.exec(line)?.[1] ?? [])
    await w.run(reboot)
    assert.deepEqual(
      [w.boots.toSorted(), w.drained.size],
      [[...ORDER, ...again].sort(), 0],
      `killed at ${at}`,
    )
  }
})

test('no machine reboots if a member goes down while the question is open', async t => {
  const w = await site()
  w.onAsked(() => w.crash('etcd3'))
  skipWaits(t)
  await assert.rejects(w.run(reboot), { exit: 5, message: /etcd3 is down/ })
  assert.deepEqual(w.log, [])
})

test('a unit that stops with HAProxy or keepalived is named, starts again, and must keep running', async t => {
  for (const own of ['haproxy', 'keepalived']) {
    const running = { ActiveState: 'active', UnitFileState: 'enabled' }
    const w = await site({
      [`lb1 unit ${own}`]: { ...running, RequiredBy: 'pooler.service' },
      'lb1 output pending_upgrades': 'libc6',
    })
    const upgrade = () => w.run(reboot, ['--upgrade', '--if-needed', '--limit', 'lb1'])
    await upgrade()
    assert.match(JSON.stringify(w.events), /haproxy or keepalived also stops pooler.service \(lb1\)/)
    assert.match(
      w.log.join(),
      /stop haproxy.*start haproxy.service,lb1: systemctl start --no-block pooler.service/,
    )

    if (own === 'haproxy') continue
    w.onRequest((_, { text }) => {
      if (text.includes('apt-get upgrade')) w.answers['lb1 unit pooler'] = { ActiveState: 'failed' }
    })
    skipWaits(t)
    await assert.rejects(upgrade, { exit: 1, message: 'pooler.service on lb1 does not run' })
    await assert.rejects(upgrade, { exit: 1, message: 'pooler.service on lb1 does not run' })
  }
})

const STOPPED = { ActiveState: 'inactive', UnitFileState: 'enabled' }
const DISABLED = { ActiveState: 'active', UnitFileState: 'disabled' }
const FULL_BOOT = {
  'lb2 output free_space /boot': 'Avail\n0 100 90 /boot',
  'lb2 text /proc/mounts': '/dev/sda1 /boot ext4 rw',
  'lb2 output pending_upgrades': 'curl',
}
const fstab = (...lines: string[]) => ({ 'lb2 text /etc/fstab': lines.join('\n') })
/** /srv is mounted, and findmnt has this finding. */
const mounted = (finding: string) => ({
  ...fstab('UUID=old /srv ext4 defaults 0 2'),
  'lb2 output mountpoint -q /srv': '',
  'lb2 output findmnt --verify --mountpoint /srv': `/srv\n   ${finding}`,
})

for (const [title, words, answers, expected] of [
  ['--if-needed selects machines', '--if-needed', { 'lb2 output needs_reboot': 'yes' }, 'lb2'],
  [
    'the boot does not need optional mounts, network mounts or swap',
    '--limit=lb2',
    fstab(
      '/dev/a /a ext4 nofail',
      '/dev/b /b ext4 noauto',
      'nas:/c /c nfs4 rw',
      '/dev/d /d xfs _netdev',
      '/e /e swap sw',
    ),
    'lb2',
  ],
  [
    'a ZFS dataset needs no device',
    '--limit=lb2',
    mounted('[W] unreachable source: tank/srv: No such'),
    'lb2',
  ],
  [
    'a container does not mount its root',
    '--limit=lb2',
    {
      ...fstab('LABEL=cloudimg-rootfs / ext4 defaults'),
      'lb2 output systemd-detect-virt': 'lxc',
      'lb2 output findmnt': '[E] unreachable on boot required source: LABEL=cloudimg-rootfs',
    },
    'lb2',
  ],
  [
    'a socket may start sshd',
    '--limit=etcd2',
    { 'etcd2 unit ssh.service': DISABLED, 'etcd2 unit ssh.socket': STOPPED },
    'etcd2',
  ],
  ['--limit leaves out a host that is down', '--limit=etcd3', { 'lb2 unit haproxy': STOPPED }, 'etcd3'],
  [
    'an old marker file is ignored',
    '--limit=lb2',
    { [`lb2 text ${rebootMarker}`]: '{"boot":"x","at":1}' },
    'lb2',
  ],
] as const)
  test(title, async () => {
    const w = await site(answers)
    await w.run(reboot, [words])
    assert.deepEqual(w.boots, [expected])
  })

for (const [message, answers, words = []] of [
  [
    /etcd3 did not pass the health check, and without etcd2 only 1 of 3/,
    { 'etcd3 output member_status': '' },
  ],
  [
    /Not rebooting etcd2: it is the last member that HAProxy on lb1 can use/,
    { 'lb1 output haproxy_backends': 'etcd1 DOWN\netcd2 UP\netcd3 DOWN' },
    ['--limit=etcd2'],
  ],
  [/lb2 is not healthy/, { 'lb2 unit keepalived': STOPPED }],
  [/no other load balancer serves/, { 'lb2 unit haproxy': STOPPED }, ['--limit=lb1']],
  [/etcd1: this command runs on it/, { [`etcd1 text ${BOOT_ID}`]: readFileSync(BOOT_ID, 'utf8') }],
  [/etcd1 is shutting down/, { 'etcd1 output systemctl show -p SystemState': 'stopping' }, ['--limit=etcd2']],
  [/etcd.service is not enabled/, { 'etcd1 unit etcd.service': { ActiveState: 'active' } }],
  [/haproxy.service is not verified/, { 'lb1 file /var/lib/etcd-runbooks/kept/haproxy': {} }],
  [/is not in .etc.fstab/, { 'etcd1 output manual_mounts': '/var/lib/etcd' }],
  [/disabled at the next boot/, { 'etcd1 output disabled_namespaces': 'user boot' }],
  [/lb1: these packages are not fully installed: grub-pc/, { 'lb1 output unfinished_packages': 'grub-pc' }],
  [/etcd1: apt-get is changing packages/, { 'etcd1 output running_package_manager': 'apt-get' }],
  [/lb2: the boot needs .mnt.data, which is not mounted/, fstab('tmpfs /mnt/data ext5 defaults 0 2')],
  [/lb2: .etc.fstab is wrong for .srv/, mounted('[E] unreachable on boot required source: UUID=old')],
  [/lb2: .etc.fstab is wrong for .srv/, mounted('[W] unreachable source: /dev/sdb1: No such file')],
  [/lb2: .etc.fstab is wrong for .srv/, mounted('[W] ext4 does not match with on-disk xfs')],
  [/lb2: .boot is full/, FULL_BOOT, ['--upgrade', '--if-needed', '--dry-run']],
  [/lb2: .boot.initrd.img-6 is missing or damaged/, { 'lb2 output broken_boot_files': '/boot/initrd.img-6' }],
  [/lb2: it would boot into rescue.target/, { 'lb2 output systemctl get-default': 'rescue.target' }],
  [/lb2: sshd rejects its settings/, { 'lb2 output sshd_errors': 'line 3: Bad configuration option' }],
  [/etcd1: ssh.service is not enabled/, { 'etcd1 unit ssh.service': DISABLED }],
  [/runs the PostgreSQL primary/, { 'etcd1 output patroni_databases': 'main leads' }],
] as [RegExp, Answers, string[]?][])
  test(`refused before any change: ${message.source}`, async () => {
    const w = await site(answers)
    await assert.rejects(w.run(reboot, words), { exit: 5, message })
    assert.deepEqual(w.log, [])
  })

test('--upgrade may finish a failed upgrade, and reboots only if it did', async t => {
  const w = await site({
    'lb2 output unfinished_packages': 'grub-pc',
    'lb2 output pending_upgrades': 'grub-pc',
  })
  const words = ['--upgrade', '--limit=lb2']
  await w.run(reboot, [...words, '--dry-run'])
  let now = Date.now()
  const clock = t.mock.method(Date, 'now', () => (now += 10_000))
  await assert.rejects(w.run(reboot, words), { exit: 5, message: /not fully installed/ })
  clock.mock.restore()
  assert.match(w.log.join(), /apt-get upgrade|dnf .*upgrade/)
  assert.deepEqual(w.boots, [])
  w.answers['lb2 output unfinished_packages'] = ''
  await w.run(reboot, words)
  assert.deepEqual(w.boots, ['lb2'])
})

test('--upgrade names the packages that apt keeps back', async () => {
  const w = await site({ 'etcd2 output kept_back_packages': 'linux-image-amd64' })
  await w.run(reboot, ['--upgrade', '--if-needed'])
  assert.match(JSON.stringify(w.events), /"warning".*apt does not upgrade linux-image-amd64 on etcd2/)
})

test('--upgrade is refused if the etcd packages are not held', async () => {
  const w = await site({
    'etcd2 output installed_packages': 'manager apt\ninstalled etcd-server 3.5.16-4 ii',
  })
  const packaged = { ...TWO, install: { ...TWO.install, from: 'package' as const } }
  await assert.rejects(w.run(reboot, ['--upgrade'], packaged), {
    exit: 5,
    message: /version of etcd on etcd2/,
  })
})

test('an unchanged boot ID stops the run, and ends the drain', async () => {
  const w = await site({ [`etcd2 text ${BOOT_ID}`]: 'same' })
  await assert.rejects(w.run(reboot, ['--boot-timeout=0']), { exit: 1, message: /etcd2 did not reboot/ })
  assert.deepEqual([w.boots, w.drained.size], [['etcd2'], 0])
})

test('an error of dnf does not count as an answer', async () => {
  const w = await site({ 'lb1 output needs_reboot': 'No such command' })
  await assert.rejects(w.run(reboot, ['--if-needed']), { exit: 1, message: /whether lb1 needs a reboot/ })
})

test('the clients of the only load balancer are named, and Patroni among them must be paused', async () => {
  const node = {
    value: btoa('{"api_url":"http://10.0.0.77:8008/patroni"}'),
  }
  const withClient = (address: string) =>
    site(
      {
        'lb1 output connected': `${address}:4000`,
        'etcd1 output client_keys': '/service/pg/initialize\n/service/pg/config\ncomplete',
        'etcd1 output patroni_values': `{}\n${JSON.stringify({ kvs: [node] })}`,
      },
      ONE,
    )
  const w = await withClient('10.0.0.88')
  await w.run(reboot, ['--limit=lb1'])
  assert.match(JSON.stringify(w.events), /lb1 is the only load balancer.*Connected now: 10.0.0.88/)
  assert.match(w.asked.at(-1)!, /get no answer/)
  await assert.rejects((await withClient('10.0.0.77')).run(reboot), { exit: 5, message: /Patroni uses it/ })
})

test('keys of Patroni that cannot be read are a warning before the only load balancer reboots', async () => {
  const w = await site(
    { 'lb1 output connected': '10.0.0.77:4000', 'etcd1 output client_keys': '/service/x' },
    ONE,
  )
  await w.run(reboot, ['--limit=lb1'])
  assert.match(JSON.stringify(w.events), /Cannot list the keys on etcd1 to look for Patroni/)
})

test('package scripts get the usual umask, and needrestart does not run', async t => {
  const box = sandbox(t)
  for (const name of ['sync', 'dpkg']) box.stub(name, '')
  box.stub('apt-get', 'echo "$(umask) $NEEDRESTART_SUSPEND"')
  box.stub('dnf', 'echo "$(umask) $*"')
  for (const [manager, printed] of Object.entries({ 'apt-get': '0022 1\n', dnf: '0022 -y -q upgrade\n' })) {
    const w = await site({ 'lb2 output pending_upgrades': 'curl', 'lb2 output command -v apt-get': manager })
    await w.run(reboot, ['--upgrade', '--if-needed'])
    assert.equal((await box.run([sh`umask 077`, sent(w, ' upgrade ')])).stderr, printed)
  }
  assert.match((await box.run([aptInstall(['haproxy'])])).stderr, / 1\n/)
})

test('HAProxy starts again, also if the virtual IP cannot be released', async t => {
  const w = await site()
  await w.run(reboot, ['--limit=lb1'])
  for (const [failing, code, calls] of [
    ['nothing', 0, 'stop restart start '],
    ['stop', 1, 'stop start '],
    ['restart', 1, 'stop restart start '],
  ] as const) {
    const { run, stub, at, read } = sandbox(t)
    stub('systemctl', `printf '%s ' $1 >>${at('calls')}; [ $1 != ${failing} ]`)
    assert.deepEqual([(await run([sent(w, 'keepalived')])).code, read('calls')], [code, calls])
  }
})
