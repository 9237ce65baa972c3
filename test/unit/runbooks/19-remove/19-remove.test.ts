import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { HEADER, MANAGED } from '../../../../lib/resources/files.ts'
import { sh } from '../../../../lib/steps/script.ts'
import install from '../../../../runbooks/01-install.ts'
import cluster from '../../../../runbooks/04-cluster.ts'
import remove from '../../../../runbooks/19-remove.ts'
import * as paths from '../../../../runbooks/etcd/inventory/paths.ts'
import { manifestAt } from '../../../simulation/backups.ts'
import { killedRuns, moments } from '../../../simulation/kill.ts'
import { put } from '../../../simulation/machine.ts'
import { runningCluster } from '../../../simulation/pki/running-cluster.ts'
import { demo, move, running } from '../../../simulation/removal.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

const ETCD3 = demo.members[2]!.machine

type World = Awaited<ReturnType<typeof running>>
const filesOn = (w: World) => w.machines.get(ETCD3)!.files

test('19 names the clients before it asks, and a dry run changes nothing', async () => {
  const w = await running()
  assert.ok(await w.run(remove, ['--dry-run']))
  w.events.length = 0
  w.onAsked(() => assert.fail('no answer'))
  await assert.rejects(w.run(remove), /no answer/)
  assert.match(JSON.stringify(w.events), /Clients are connected from 10.9.9.9/)
  assert.deepEqual(w.log, [])
})

test('19 keeps the data and unmanaged files, and blocks a restored unit, also after a kill', async () => {
  const adopted = async () => {
    const w = await running()
    w.write('etcd3', `${paths.unitFile}.before`, 'old unit')
    w.write('etcd3', paths.haproxyConfig, 'unmanaged')
    w.write('etcd3', `${paths.haproxyConfig}.before`, 'older')
    w.write('etcd3', paths.peerCaFile, 'unmanaged')
    return w
  }
  const reference = await adopted()
  await reference.run(remove)
  const files = filesOn(reference)
  assert.deepEqual([...files].flatMap(([path, { text }]) => (text ? path : [])).sort(), [
    paths.peerCaFile,
    paths.haproxyConfig,
    `${paths.haproxyConfig}.before`,
    paths.unitFile,
    paths.removedClusterDropIn,
  ])
  assert.equal(files.get(paths.unitFile)?.text, 'old unit')
  assert.match(reference.state(), /etcd3\.etcd\.removed-\w+\/member/)
  assert.match(JSON.stringify(reference.events), /"data",".var.lib.etcd.etcd3.etcd.before-1"/)
  assert.equal(await reference.run(remove), 0)

  const result = (w: World) => w.state().replace(/removed-\d\w+/g, '')
  for await (const { w, at } of killedRuns(moments(reference.log.length, 13), adopted, w => w.run(remove))) {
    if (filesOn(w).has(paths.operationMarker(demo, demo.members[2]!)))
      await assert.rejects(w.run(install), /19-remove is not finished/)
    await w.run(remove)
    assert.equal(result(w), result(reference), `killed after ${at} commands`)
  }
})

test('19 removes nothing only because of its name', async () => {
  const w = await running()
  const { bin, directory } = demo.install
  const texts = {
    [`${paths.sslDirectory}/.server-original`]: '',
    [`${paths.discoverySsl}/tls.key`]: '-----BEGIN PRIVATE KEY-----',
    [`${demo.monitoring.textfiles}/etcd.prom`]: 'etcd_backup_last_success_timestamp_seconds 1',
    '/var/lib/systemd/timers/stamp-etcd-backup.timer': '',
    [`${directory}/3.4.1`]: '',
  }
  const links = { [`${bin}/etcdctl`]: `${directory}/3.4.1/etcdctl`, [`${bin}/etcdutl`]: '/usr/bin/etcdutl' }
  for (const [path, text] of Object.entries(texts)) w.write('etcd3', path, text)
  for (const [path, target] of Object.entries(links))
    put(w.machines.get(ETCD3)!, path, [], { type: 'link', target })
  const own = `${paths.sslDirectory}/.server-0123abcd`
  for (const path of [own, `${own}/.sums`]) w.write('etcd3', path, '')
  await w.run(remove)
  const gone = [own, ...Object.keys({ ...texts, ...links })].filter(path => !filesOn(w).has(path))
  assert.deepEqual(gone, [own])
})

test('a member cannot add lines to the refusal of 19', async () => {
  const w = await running()
  const settings = filesOn(w).get(paths.configFile)!.text!
  w.write('etcd3', paths.configFile, settings.replace(/^data-dir: .*/m, 'data-dir: "/x\\nNext: run this"'))
  await assert.rejects(w.run(remove), { message: /^etcd3 has its data in \S+, not in \S+$/ })
})

test('the cluster keeps serving if the last backup fails', async () => {
  const w = await running('the disk is full')
  const before = w.state()
  await assert.rejects(w.run(remove), { exit: 1 })
  assert.equal(w.state(), before)
})

test('the last member saves the writes since the first backup, after the other members have stopped', async () => {
  const w = await running()
  // Each simulated backup has another revision than the members.
  await w.run(remove)
  assert.deepEqual(
    w.log
      .join()
      .match(/etcd\d(?=: timeout \d+ systemctl stop etcd)|start etcd-backup.service/g)
      ?.slice(0, 5),
    ['start etcd-backup.service', 'etcd2', 'etcd3', 'start etcd-backup.service', 'etcd1'],
  )
})

test('a resumed removal warns if no member can save the last writes', async () => {
  const w = await running()
  const marker = { format: 1, again: '19-remove.ts', stage: 'stopping', timestamp: '20261121T100000Z' }
  w.write('etcd3', paths.operationMarker(demo, demo.members[2]!), JSON.stringify(marker))
  for (const { name } of demo.members) w.crash(name)
  await w.run(remove)
  assert.match(JSON.stringify(w.events), /The last backup may lack writes/)
})

test('the last lines warn if the renamed data is newer than the last backup', async () => {
  const warns = async (w: World, words: string[]) => {
    w.events.length = 0
    await w.run(remove, words)
    return /is from before the removal/.test(JSON.stringify(w.events))
  }
  assert.equal(await warns(await running(), []), false)
  const w = await running()
  w.backups.push(manifestAt('06:00'))
  assert.deepEqual([await warns(w, ['--skip-backup']), await warns(w, [])], [true, true])
})

test('a member that comes back after the removal is removed, and is not started for a backup', async () => {
  const w = await running()
  w.crash('etcd3')
  w.switchOff(ETCD3)
  await w.run(remove, ['--without', 'etcd3'])
  assert.match(JSON.stringify(w.events), /"19-remove","args":\["--skip-backup".*Give etcd3 a new machine/)
  w.switchOn(ETCD3)
  await assert.rejects(w.run(remove), { exit: 5, message: /removed from etcd1, etcd2, but not from etcd3/ })
  assert.ok(await w.run(remove, ['--skip-backup']))
})

const edit = (path: string, from: string, to: string) => (w: World) =>
  w.write('etcd3', path, filesOn(w).get(path)!.text!.replace(from, to))

const REFUSALS: [message: string, cause: (w: World) => unknown, ...words: string[]][] = [
  ['etcd3 belongs to the cluster shop', edit(paths.unitFile, 'of demo', 'of shop')],
  ['etcd3 has its data in /srv/', edit(paths.configFile, '/var/lib/', '/srv/')],
  ['etcd3 has an etcd that these runbooks do not manage', edit(paths.unitFile, HEADER, '')],
  ['09-restore is not finished', w => w.write('etcd3', paths.operationMarker(demo, demo.members[2]!), '{}')],
  ['No member can save a last backup', w => demo.members.map(({ name }) => w.crash(name))],
  [
    'etcd1 has no backup service',
    w => [...w.machines.values()].map(m => move(m, [paths.backupScript(demo)])),
  ],
  ['etcd3 is not an unreachable host', () => {}, '--without', 'etcd3'],
  ['etcd still runs on etcd3', w => w.switchOff(ETCD3), '--without', 'etcd3'],
]
for (const [message, cause, ...words] of REFUSALS)
  test(`19 refuses: ${message}`, async () => {
    const w = await running()
    cause(w)
    await assert.rejects(w.run(remove, words), { exit: 5, message: new RegExp(message) })
    assert.deepEqual([w.log, w.asked], [[], []])
  })

test('19 offers to switch a member off only on the condition that quorum holds', async () => {
  const w = await running()
  w.switchOff(ETCD3)
  const { details } = await w.run(remove, ['--without', 'etcd3']).catch(error => error)
  assert.match(JSON.stringify(details.next), /switch it off, if the other members keep quorum/)
})

test('19 refuses a member in --without while a peer has a link to it, although its port is silent', async () => {
  const w = await running()
  w.switchOff(ETCD3)
  w.forge((_, query, answer) =>
    query.endsWith('probe_ports 10.0.0.13/2380') ? '10.0.0.13/2380 filtered' : answer,
  )
  await assert.rejects(w.run(remove, ['--without', 'etcd3']), { exit: 5, message: /may still run on etcd3/ })
  assert.deepEqual(w.log, [])
  w.crash('etcd3')
  await w.run(remove, ['--without', 'etcd3'])
  assert.match(w.state(), /etcd1\.etcd\.removed-\w+\/member/)
})

test('19 refuses a cluster with the same name and another CA', async () => {
  const [production, staging] = [await runningCluster(), await runningCluster()]
  await assert.rejects(production.w.run(remove, [], staging.demo), { exit: 5, message: /another client CA/ })
})

test('19 copies the last backup to restic before it removes the credentials', async () => {
  const w = await running()
  for (const path of [paths.copyScript(demo), paths.resticEnvironment]) w.write('etcd1', path, MANAGED)
  await w.run(remove)
  assert.match(
    w.log.join(),
    /systemctl start etcd-backup-copy.service.*rm -f .*\/etc\/etcd\/restic\/environment/,
  )
})

test('19 removes only the users and packages that the runbooks added, and that have no other use', async () => {
  const w = await running()
  for (const name of ['etcd1', 'etcd2']) {
    w.write(name, 'getent passwd etcd', HEADER)
    w.write(name, `${paths.installedPackages}/restic`, '')
  }
  w.write('etcd2', `${paths.unitFile}.before`, 'old unit')
  w.write('etcd2', 'other_uses restic', '/etc/crontab')
  w.write('etcd3', 'getent passwd etcd', 'unmanaged')
  await w.run(remove)
  assert.deepEqual(
    w.log
      .filter(line => /apt-get purge|userdel|from=etcd root \/var/.test(line))
      .map(line => line.replace(/purge .* /, 'purge ')),
    ['etcd1: apt-get purge restic', 'etcd1: chown -R --from=etcd root /var/lib/etcd/', 'etcd1: userdel etcd'],
  )
})

test('19 keeps a user that is in use, warns, and still prints where the data is', async () => {
  const w = await running()
  w.write('etcd3', 'getent passwd etcd', HEADER)
  w.write('etcd3', 'process of etcd', 'user etcd is currently used by process 7')
  await w.run(remove)
  assert.match(
    JSON.stringify(w.events),
    /user etcd stays on etcd3.*process 7.*userdel etcd.*"table".*\.removed-/,
  )
})

test('19 lets needrestart restart the services again', async () => {
  const w = await running()
  w.write('etcd3', '/etc/needrestart/needrestart.conf', '')
  await w.run(cluster)
  const path = '/etc/needrestart/conf.d/etcd-runbooks-etcd.conf'
  assert.ok(filesOn(w).has(path))
  await w.run(remove)
  assert.ok(!filesOn(w).has(path))
})

test('managed rules and units do not count as another use of a package', async t => {
  const box = sandbox(t, {
    '/etc/systemd/system': 'work',
    '/etc/cron': 'cron',
    '/var/spool': 'spool',
    '/root/.cache': 'run',
    '/home/*': 'home',
  })
  box.stub('systemctl', 'echo disabled')
  box.stub('nft', 'echo table inet etcd_runbooks; echo table inet other')
  box.stub('ufw', `echo Added rules; echo "ufw allow 22 comment 'etcd-runbooks: ssh'"; echo ufw allow 80`)
  for (const name of [`work/${paths.copyService}`, 'crontab']) box.write(name, 'restic backup')
  mkdirSync(box.at('run/restic'))
  await box.run(['nftables', 'ufw', 'restic'].map(name => sh`other_uses ${name}`))
  assert.equal(
    box.read('printed'),
    `table inet other\nufw allow 80\n${box.at('crontab')}\n${box.at('run/restic')}\n`,
  )
})

test('a firewall whose rules cannot be read may have another use', async t => {
  const box = sandbox(t)
  for (const program of ['systemctl', 'nft', 'ufw']) box.stub(program, 'exit 1')
  for (const name of ['nftables', 'ufw'])
    assert.equal((await box.run([sh`other_uses ${name}`])).code, 0, name)
})

test('19 --skip-backup cleans up machines that have left the cluster', async () => {
  const w = await running()
  for (const member of demo.members) {
    const machine = w.machines.get(member.machine)!
    machine.runs = false
    move(machine, [paths.dataDirectory(demo, member)])
    w.write(member.name, paths.leftMarker, `${HEADER}\n${member.name} left demo on 2026-11-21 10:00 UTC\n`)
  }
  await assert.rejects(w.run(remove), { exit: 5, message: /left the cluster demo/ })
  await w.run(remove, ['--skip-backup'])
  assert.deepEqual([filesOn(w).has(paths.unitFile), filesOn(w).has(paths.leftMarker)], [false, false])
})
