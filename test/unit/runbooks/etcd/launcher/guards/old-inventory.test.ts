import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { HEADER } from '../../../../../../lib/resources/files.ts'
import unit from '../../../../../../runbooks/02-unit.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../../runbooks/05-pki.ts'
import haproxy from '../../../../../../runbooks/07-haproxy.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import restore from '../../../../../../runbooks/09-restore.ts'
import upgrade from '../../../../../../runbooks/10-upgrade.ts'
import members from '../../../../../../runbooks/11-members.ts'
import rotate from '../../../../../../runbooks/12-rotate-certificates.ts'
import monitoring from '../../../../../../runbooks/15-monitoring.ts'
import all from '../../../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { edited, lose, type Restorable, restarted, stopAll, withEtcd } from '../../../../promises/fixture.ts'
import { restorable } from '../../../09-restore/restorable.ts'
import { afterMove } from '../../../16-move/fixture.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'
import { removeFiles, stop, unmount, withoutLast } from './states.ts'

// table.test.ts trusts the declared exceptions. These tests name each outcome, so they notice a wrong exception.

const LATEST = ['--snapshot', 'latest']
/** The first advice is to update the inventory. */
const PULL_FIRST = /^.*\nif your inventory is old, update it:\ngit pull\n/

const only = ({ cluster }: Restorable, ...names: string[]): ClusterSpec => ({
  ...cluster,
  members: cluster.members.filter(({ name }) => names.includes(name)),
})

describe('An old inventory is caught only in part', () => {
  test('a restore is refused if the cluster has grown', async () => {
    const w = restorable()
    w.addBackup('etcd1', snapshotOf(1))
    const text = await refusal(w, restore, LATEST, only(w, 'etcd1'))
    assert.match(text, /^The cluster has the members etcd2, etcd3 that the inventory does not list/)
    assert.match(text, PULL_FIRST)
  })

  test('07-haproxy does not remove members that the inventory lacks', async () => {
    const w = await freshCluster()
    assert.match(await refusal(w, haproxy, [], withoutLast(w)), PULL_FIRST)
  })

  test('12-rotate-certificates creates no CA for a part of the members', async () => {
    const w = await freshCluster()
    assert.match(await refusal(w, rotate, ['--ca', '--allow-downtime'], withoutLast(w)), PULL_FIRST)
  })

  test('without quorum, an unlisted member blocks a restore only while it answers', async () => {
    let port = 'open'
    const w = restorable(3, undefined, {
      output: (_, script) => (script.startsWith('probe_ports') ? `10.0.0.13/2380 ${port}` : undefined),
    })
    const [old, saved] = [only(w, 'etcd1', 'etcd2'), snapshotOf(2)]
    w.addBackup('etcd1', saved)
    stopAll(w)
    assert.match(await refusal(w, restore, LATEST, old), PULL_FIRST)

    port = 'filtered'
    assert.match((await findingsOf(w, old))[0]!, /^fail unknown-member: .*etcd3.*\n.*\ngit pull/)
    await w.run(restore, LATEST, old)
    assert.match(
      JSON.stringify(w.events),
      /etcd1 is set up with etcd3 \(10.0.0.13\), which the inventory does not/,
    )
    assert.ok(w.keysOf(old.members[0]!)!.includes(saved.manifest.sha256))
  })

  test('machines that 11-members has removed get no restore and no certificates', async () => {
    const w = restorable(5, cluster => void cluster.loadBalancers.splice(0))
    await w.join(only(w, 'etcd3', 'etcd4', 'etcd5'))
    w.addBackup('etcd1', snapshotOf(3))
    const old = only(w, 'etcd1', 'etcd2')
    for (const [book, ...words] of [[all], [pki], [haproxy], [members], [restore, ...LATEST]] as const) {
      const text = await refusal(w, book, words, old)
      assert.match(text, /^etcd1, etcd2 left the cluster demo on 20.* UTC. Is your inventory current\?/)
      assert.match(text, PULL_FIRST)
    }
    const findings = await findingsOf(w, old)
    assert.match(findings[0]!, /^fail .*etcd1, etcd2 left the cluster.*\n.*\ngit pull/)
    assert.doesNotMatch(findings.join(), /09-restore|04-cluster/)
  })

  test('after 16-move --back, the new machines get no restore, but can join again', async () => {
    const w = await afterMove()
    await w.move(['--back'])
    w.addBackup('etcd2', snapshotOf(4))
    const inventory = only(w, 'etcd2', 'etcd3', 'etcd4')
    assert.match(await refusal(w, restore, LATEST, inventory), /left the cluster.*old members have the keys/s)
    assert.match(await refusal(w, all, [], inventory), /left the cluster/)
    assert.doesNotMatch((await findingsOf(w, inventory)).join(), /09-restore/)

    await w.move([])
    assert.equal(w.listed.get('old')!.size, 4)
    assert.ok(![...w.machines.values()].some(({ files }) => files.has(paths.leftMarker)))
  })

  test('after an incomplete 16-move --back, the first advice finishes it', async () => {
    const w = await afterMove()
    w.switchOff('etcd4')
    await w.move(['--back'])
    w.switchOn('etcd4')
    const inventory = only(w, 'etcd2', 'etcd3', 'etcd4')
    const FINISH = /^.*\nfinish undoing the move.*\n.*16-move.ts --from URL --back$/
    assert.match((await findingsOf(w, inventory))[0]!, FINISH)
    assert.match(await refusal(w, restore, ['--from-survivor'], inventory), FINISH)

    await w.move(['--back'])
    assert.match(await refusal(w, all, [], inventory), /^etcd2, etcd3, etcd4 left the cluster/)
  })

  test('with only new machines in the inventory, 11-members first advises listing an old member', async () => {
    const w = restorable()
    snapshotOf(5, {}, w.cluster.backup.fetchTo)
    for (const { name } of w.cluster.members) w.wipe(name)
    assert.match(await refusal(w, members), /^.*\nIf the old members still run, list one of them/)
  })

  for (const who of ['etcd3 left shop', 'etcd4 left demo'])
    test(`a spare machine replaces etcd3, although ${who} there`, async () => {
      const w = restorable()
      lose(w, 'etcd3')
      w.write('etcd3', paths.leftMarker, `${HEADER}\n${who} on 2026-11-21 10:00 UTC\n`)
      assert.match((await findingsOf(w))[0]!, /etcd3 has no data/)
      await w.join()
      assert.doesNotMatch(w.asked.join(), /left the cluster/)
      assert.ok(!w.machines.get('etcd3')!.files.has(paths.leftMarker))
    })

  test('no runbook gives an older minor version to stopped members', async () => {
    const w = await freshCluster()
    const old = withEtcd(w.demo, { version: '3.5.33' })
    const SET_VERSION = new RegExp(`^.*\\n.*set etcd.version to ${w.demo.etcd.version}`)
    for (const stopped of [['etcd3'], ['etcd1', 'etcd2']]) {
      stop(w, stopped)
      for (const book of [unit, cluster, backup, all])
        assert.match(await refusal(w, book, [], old), SET_VERSION)
      assert.match((await findingsOf(w, old))[0]!, SET_VERSION)
    }
  })

  test('a pending upgrade is undone first while a member is stopped', async () => {
    const w = await freshCluster()
    stop(w, ['etcd3'])
    const text = await refusal(w, cluster, [], withEtcd(w.demo, { version: '3.7.1' }))
    assert.match(text, /^.*\nTo keep this version, set etcd.version to 3\.6/)
  })
})

describe('A missing disk is not lost data', () => {
  test('a late disk for the write-ahead log is mounted, and its member is not replaced', async () => {
    const w = await freshCluster()
    stop(w, ['etcd3'])
    removeFiles(w, 'etcd3', '/srv/wal')
    unmount(w, 'etcd3', '/srv/wal')
    const findings = await findingsOf(w)
    assert.match(findings[0]!, /^fail mount: .*\n.*\nssh 10.0.0.13 .?mount .srv.wal/)
    assert.doesNotMatch(findings.join(), /11-members/)
    assert.match(await refusal(w, members), /^A data disk in .etc.fstab is not mounted on etcd3/)
  })

  test('the advice mounts only the data disks of an untidy fstab', async () => {
    const w = await freshCluster()
    stop(w, ['etcd3'])
    removeFiles(w, 'etcd3', '/srv/wal', '/var/lib/etcd')
    const fstab = [
      '#/dev/sdx /srv ext4 defaults 0 2',
      '  # /var was on its own disk',
      '',
      '/dev/sdb\t/var/lib/etcd/\t\txfs\tnofail 0 2',
      '/dev/sdc /var/lib/etcd-old xfs noauto 0 2',
      '  LABEL=wal   /srv/wal ext4 nofail 0 2',
      '/dev/sdd /srv/wal2 ext4 nofail 0 2',
      '/swapfile none swap sw 0 0',
    ]
    w.write('etcd3', '/etc/fstab', fstab.join('\n'))
    const commands = (await refusal(w, cluster)).match(/(?<=^ssh 10.0.0.13 .?)mount [\w/-]+/gm)
    assert.deepEqual(commands, ['mount /var/lib/etcd', 'mount /srv/wal'])
  })
})

describe('A runbook applies only its own changes', () => {
  const EDITS: Record<string, (spec: ClusterSpec) => ClusterSpec> = {
    'snapshot-count': edited,
    'etcd.version': spec => withEtcd(spec, { version: '3.6.1' }),
    'etcd.style': spec => withEtcd(spec, { style: 'env' }),
  }
  for (const [key, edit] of Object.entries(EDITS))
    test(`11-members and 15-monitoring refuse a pending ${key}`, async () => {
      const w = await freshCluster()
      for (const book of [members, monitoring])
        assert.match(
          await refusal(w, book, ['--yes'], edit(w.demo)),
          RegExp(`restart the members for ${key}\\n`),
        )
    })

  const ALONE = { loadBalancers: [] }
  const configOn = (w: Awaited<ReturnType<typeof freshCluster>>) =>
    w.demo.members.map(({ name }) => w.on(name).loaded!)

  test('15-monitoring applies monitoring.from, and 11-members refuses it', async () => {
    const w = await freshCluster()
    const inventory = { ...w.demo, monitoring: { ...w.demo.monitoring, from: ['10.0.0.50'] } }
    assert.match(await refusal(w, members, ['--yes'], inventory), /restart the members for monitoring.from\n/)
    await w.run(monitoring, [], inventory)
    for (const config of configOn(w)) assert.match(config, /listen-metrics-urls: .*10.0.0.1\d:2381/)
  })

  test('11-members applies a higher quota, and 15-monitoring refuses it', async () => {
    const w = await freshCluster()
    const inventory = withEtcd({ ...w.demo, ...ALONE }, { config: { 'quota-backend-bytes': 4e9 } })
    assert.match(await refusal(w, monitoring, [], inventory), /restart the members for quota-backend-bytes/)
    await w.run(members, [], inventory)
    for (const config of configOn(w)) assert.match(config, /quota-backend-bytes: 4000000000/)
  })

  test('11-members gives all members new client addresses', async () => {
    const w = await freshCluster()
    const moved = w.demo.members.map(member => ({
      ...member,
      address: member.address.replace('10.0', '10.1'),
    }))
    for (const { name, address, peerAddress } of moved)
      w.answers[`${name} output ip -o addr`] = `2: eth0 inet ${peerAddress}/24\n3: eth1 inet ${address}/24`
    await w.run(members, [], { ...w.demo, ...ALONE, members: moved })
    for (const config of configOn(w)) assert.match(config, /advertise-client-urls: https:..10.1.0.1\d/)
  })

  test('a change that one member already has is finished', async () => {
    const w = await freshCluster()
    await w.run(cluster, ['--limit', 'etcd2'], edited(w.demo))
    w.log.length = 0
    await w.run(monitoring, [], edited(w.demo))
    assert.deepEqual(restarted(w).sort(), ['etcd1', 'etcd3'])
  })

  test('10-upgrade refuses a load balancer that was never set up', async () => {
    const w = await freshCluster()
    w.machines.get(w.demo.loadBalancers[0]!.machine)!.files.clear()
    assert.match(await refusal(w, upgrade, ['--yes']), /^10-upgrade would also set up HAProxy on lb1/)
  })
})
