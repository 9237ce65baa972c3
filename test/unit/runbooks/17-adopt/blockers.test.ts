import assert from 'node:assert/strict'
import { test } from 'node:test'
import chalk from 'chalk'
import { detailLines } from '../../../../lib/output/lines.ts'
import adopt from '../../../../runbooks/17-adopt.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import { call, sandbox } from '../../../simulation/sandbox.ts'
import { DEBIAN, discovery, unmanaged, withVariables } from './fixture.ts'

test('one dry run lists the blockers of all members and of the guards, each with its advice', async () => {
  const w = unmanaged(n => withVariables(DEBIAN, { FORCE_NEW_CLUSTER: String(n === 2) })(n), {
    'systemctl show -p Environment': '\n== /etc/a.conf\nExecStart=/usr/bin/etcd\n',
    'ss -Hltnp': 'LISTEN 0 128 *:2381 *:* users:(("exporter",pid=99,fd=3))',
  })
  const paths = ['/opt', '/opt/etcd', '/var/backups']
  for (const { files } of w.machines.values()) {
    for (const path of paths) files.set(path, { ...FILE, type: 'directory', owner: 'deploy', mode: '0755' })
    files.set('/var/lib/etcd/etcd1.etcd.restored', { ...FILE, owner: 'etcd' })
  }
  w.write('etcd3', '/proc/mounts', '/dev/sda / ext4 rw\n/dev/sdb /var/lib/etcd/default ext4 rw\n')

  const { exit, details } = await w.run(adopt, ['--dry-run']).catch(error => error)
  assert.equal(exit, 5)
  const advice = adviceText(details.next)
  for (const expected of [
    'mv -bT /var/lib/etcd/etcd1.etcd.restored',
    'etcd2 runs with force-new-cluster',
    'set etcd.dataBase to a directory on the file system at /var/lib/etcd/default',
    ...[1, 2, 3].flatMap(n => [
      ...paths.map(path => `10.0.0.1${n} chown -h root ${path}\n`),
      `10.0.0.1${n} systemctl edit`,
      `etcd${n}: port 2381 is taken by exporter`,
    ]),
  ])
    assert.equal(advice.split(expected).length, 2, `${expected} once in:\n${advice}`)
})

test('the list has the refusals of the later steps, before anything changes', async () => {
  const w = unmanaged(DEBIAN, { 'unprotected_files /etc/etcd': '/etc/etcd/old.key' })
  for (const machine of w.machines.values()) {
    machine.free = 100_000_000
    machine.files.set('/etc/etcd', { ...FILE, type: 'directory', owner: 'root', group: 'etcd', mode: '0750' })
  }
  for (const name of ['etcd1', 'etcd3']) w.write(name, '/etc/profile.d/etcd.sh', 'export ETCDCTL_API=3')

  const { exit, details } = await w.run(adopt, ['--yes']).catch(error => error)
  assert.deepEqual([exit, w.log], [5, []])
  for (const expected of [
    /etcd2 has 100 MB free .* the snapshot needs/,
    /etcd.sh was not written.*etcd1/,
    /etcd.sh was not written.*etcd3/,
    /10.0.0.13 .*chown -h root:etcd .etc.etcd.old.key && chmod g\+rX,o= /,
  ])
    assert.match(adviceText(details.next), expected)
  assert.doesNotMatch((await w.run(adopt, ['--adopt']).catch(error => error)).message, /etcd.sh/)
})

test('the dry run for one member names --allow-downtime once, also next to another blocker', async () => {
  const w = unmanaged(n => ({ ...DEBIAN(n), size: 1 }))
  const { exit, details } = await w.run(adopt, ['--dry-run']).catch(error => error)
  assert.equal(exit, 5)
  assert.match(adviceText(details.next), /--allow-downtime/)
  assert.doesNotMatch(JSON.stringify(w.events), /--allow-downtime/)

  w.write('etcd1', '/etc/profile.d/etcd.sh', 'export ETCDCTL_API=3')
  await assert.rejects(w.run(adopt, ['--dry-run']), /etcd.sh was not written/)
  assert.match(JSON.stringify(w.events), /add --allow-downtime/)
})

for (const [unit, is_easy_to_rename, expected] of [
  ['vitastor-etcd.service', 'yes', /^rename the unit.*disable --now vitastor-etcd.service.*16-move/s],
  ['etcd@main.service', undefined, /^first delete each dependency.*Then rename(?!.*systemctl).*16-move/s],
  ['snap.etcd.etcd.service', 'yes', /^keep using that tool.*16-move/],
  ['docker-0a1b.scope', 'yes', /^keep using that tool.*16-move/],
] as const)
  test(`an etcd in ${unit} gets the advice that fits`, async () => {
    const processes = `net:1\n55 net:1 /usr/bin/etcd 0::/system.slice/${unit}`
    const w = unmanaged(
      DEBIAN,
      {
        describe_process: '',
        member_status: '',
        '/proc/self/ns/net': processes,
        ...(is_easy_to_rename && { is_easy_to_rename }),
      },
      { query: (_, question) => (question === `unit ${unit}` ? { MainPID: '55' } : undefined) },
    )
    const { details } = await discovery(w)
      .run()
      .catch(error => error)
    assert.match(adviceText(details.next), expected)
  })

test('no command renames a unit that would take another unit with it, also through a target', async t => {
  for (const [line, expected] of [
    ['WantedBy=multi-user.target', 0],
    ['WantedBy=patroni.service', 1],
    ['RequiredBy=db.target', 1],
    ['RequisiteOf=patroni.service', 1],
    ['PropagatesStopTo=patroni.service', 1],
  ] as const) {
    const box = sandbox(t, { '/etc/systemd/system': 'units' })
    const shown = `case $3 in *${line.split('=')[0]}*) echo ${line} ;; *) echo BoundBy= ;; esac`
    box.stub('systemctl', `if [ "$1" = cat ]; then echo WantedBy=multi-user.target; else ${shown}; fi`)
    assert.equal((await box.run([call(['is_easy_to_rename', 'old.service'])])).code, expected, line)
  }
})

const BY_HAND = 'user ann\nbinary /usr/bin/etcd\ncwd /home/ann\nargument etcd'
const ONLY_DOCS = /^[^=]*Started[^=]*$/
for (const [title, describe_pid, expected] of [
  [
    'gets a unit with its settings, and without unknown variables',
    `${BY_HAND}\nargument --name=a\nvariable ETCD_DATA_DIR=data\nvariable ETCD_ROOT_PASSWORD=hunter2`,
    /User=ann\s+WorkingDirectory=.home.ann\s+Environment=ETCD_DATA_DIR=data\s+ExecStart=.usr.bin.etcd --name=a\n.*kill 55/s,
  ],
  ['cannot add a command to the unit', `${BY_HAND}\nargument ;\nargument +/tmp/evil`, ONLY_DOCS],
  ['cannot be a setuid program under another name', 'user root\nbinary /usr/bin/su\ncwd /', ONLY_DOCS],
  ['gets no unit if its process cannot be read', '', ONLY_DOCS],
] as const)
  test(`an etcd that was started by hand ${title}`, async () => {
    const processes = 'net:1\n55 net:1 /usr/bin/etcd 0::/system.slice/ssh.service'
    const w = unmanaged(DEBIAN, {
      describe_process: '',
      member_status: '',
      '/proc/self/ns/net': processes,
      describe_pid,
    })
    const { details } = await discovery(w)
      .run()
      .catch(error => error)
    assert.match(
      detailLines(
        { paint: chalk, width: 40, title: 0, where: 0, time: 0, verbose: false },
        { at: '', event: 'error', exit: 5, message: '', details },
        true,
      ).join('\n'),
      expected,
    )
  })
