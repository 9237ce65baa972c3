import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../lib/resources/files.ts'
import type { Runbook } from '../../../../lib/steps/run.ts'
import restore from '../../../../runbooks/09-restore.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { firewallRules } from '../../../../runbooks/etcd/inventory/paths.ts'
import type { RestoreRun } from '../../../../runbooks/tasks/09-restore/options.ts'
import { admitNewMachines } from '../../../../runbooks/tasks/09-restore/set-up.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { lose } from '../../promises/fixture.ts'
import { restorable } from './restorable.ts'

/** Restores a cluster with a firewall. Returns the included runbooks with their hosts, and the advice at the end. */
const restored = async (emptied: string[], words: string[] = [], edit = (_: ClusterSpec) => {}) => {
  const w = restorable(3, ({ firewall }) => Object.assign(firewall, { tool: 'nftables' }))
  for (const host of w.cluster.members) {
    if (!emptied.includes(host.name)) w.write(host.name, firewallRules.nftables, '')
    else {
      w.wipe(host.name)
      w.furnish(host, false)
    }
  }
  const inventory = structuredClone(w.cluster)
  edit(inventory)
  const included: string[] = []
  const watched: Runbook = {
    ...restore,
    script: run =>
      restore.script({
        ...run,
        include: async ({ number }, _, hosts) => {
          assert.doesNotMatch(w.log.join(), /start etcd/)
          included.push(`${number} ${hosts!.map(({ name }) => name)}`)
        },
      }),
  }
  await w.run(watched, ['--snapshot', snapshotOf(0).path, ...words], inventory)
  return { included, next: adviceText(w.next()) }
}

test('before a new machine starts, all members get their firewall rules', slowTest(), async () => {
  const { included, next } = await restored(['etcd2', 'etcd3'], ['--set-up'])
  assert.ok(included.includes('00 etcd1,etcd2,etcd3'), included.join())
  assert.match(next, /runbooks\/all.ts/)
  assert.deepEqual((await restored(['etcd3'])).included, ['00 etcd1,etcd2,etcd3'])
})

test('on the same machines, a restore changes no firewall', async () => {
  const { included, next } = await restored([])
  assert.deepEqual(included, [])
  assert.doesNotMatch(next, /all.ts/)
})

test('before a member starts at a new address, all members get their firewall rules', async () => {
  const w = restorable()
  const moved = { ...w.cluster.members[2]!, address: '10.0.0.33', peerAddress: '10.0.0.33' }
  const included: string[] = []
  const admit: Runbook['script'] = run =>
    admitNewMachines({
      ...(run as RestoreRun),
      include: async ({ number }, _, hosts) =>
        void included.push(`${number} ${hosts!.map(({ name }) => name)}`),
    })
  await w.run(admit, [], { ...w.cluster, members: w.cluster.members.with(2, moved) })
  assert.deepEqual(included, ['00 etcd1,etcd2,etcd3'])
})

/** The same three names on empty machines. */
const onNewMachines = () => {
  const w = restorable()
  lose(w, 'etcd1', 'etcd2', 'etcd3')
  for (const { files } of w.machines.values()) files.delete('/etc/etcd/etcd.yaml')
  return w
}
const WRAPPER = '/usr/local/bin/etcdctls'

test('a restore installs etcdctls for its advice, and replaces a wrapper with other addresses', async () => {
  const w = onNewMachines()
  w.write('etcd2', WRAPPER, `${HEADER}\nhere=https://10.0.0.120:2379`)
  await w.restore(['--snapshot', snapshotOf(0).path])
  for (const [name, { files }] of w.machines)
    assert.match(
      files.get(WRAPPER)?.text ?? '',
      new RegExp(`^here=https://10.0.0.1${name.at(-1)}:2379$`, 'm'),
    )
})

test('a restore finishes if it cannot install etcdctls, and warns', async () => {
  const [unmanaged, failing] = [onNewMachines(), onNewMachines()]
  unmanaged.write('etcd1', WRAPPER, 'an own script')
  failing.forge((_, query, honest) =>
    query.startsWith('change ') && query.includes(WRAPPER)
      ? { code: 1, stderr: 'Read-only file system' }
      : honest,
  )
  for (const w of [unmanaged, failing]) {
    await w.restore(['--snapshot', snapshotOf(0).path])
    assert.ok(w.holds(snapshotOf(0).manifest))
    assert.ok(w.left().every(state => state.includes('enabled etcd.service')))
    assert.match(JSON.stringify(w.events), /may lack etcdctls until the next all.ts/)
  }
})
