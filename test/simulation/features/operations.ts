import assert from 'node:assert/strict'
import type { Operator } from './operator.ts'

// The columns of the table.

const grow = async (o: Operator) => {
  o.give('etcd4', 14)
  o.give('etcd5', 15)
  await o.run('11-members')
}

export const OPERATIONS: Record<string, (o: Operator) => Promise<unknown>> = {
  'dead member': async o => {
    o.world.switchOff('10.0.0.13')
    o.give('etcd3', 14)
    await o.run('11-members')
  },
  '--replace': o => o.run('11-members', '--replace', 'etcd3'),
  swap: async o => {
    o.give('etcd4', 14, 'etcd3')
    await o.run('11-members')
    assert.ok(!o.world.w.machines.get('10.0.0.13:22')!.files.has('enabled keepalived.service'))
  },
  'swap of the leader': async o => {
    const { etcd1: _, ...others } = o.site.members
    o.give('etcd4', 14, 'etcd1')
    // The first member of the inventory runs the commands.
    o.site.members = { etcd4: 14, ...others }
    await o.run('11-members')
  },
  'swap under the same name': async o => {
    o.give('etcd3', 14)
    await o.run('11-members')
  },
  grow,
  shrink: async o => {
    await grow(o)
    o.drop('etcd4')
    o.drop('etcd5')
    await o.run('11-members')
  },
  'dead balancer': async o => {
    const [name] = Object.entries(o.site.balancers).find(([, last]) => last > 20) ?? []
    // Without a load balancer on its own machine, the cluster first gets one.
    if (!name) {
      o.site.balancers['lb2'] = 22
      await o.run('all')
    }
    o.world.switchOff(`10.0.0.${o.site.balancers[name ?? 'lb2']}`)
    o.site.balancers[name ?? 'lb2'] = 23
    await o.run('all')
  },
  upgrade: async o => {
    o.site.settings['etcd.version'] = '3.6.17'
    await o.run('10-upgrade')
  },
  'rotate CA': async o => {
    await o.run('12-rotate-certificates', '--ca')
    if (o.site.settings['access']) await o.run('12-rotate-certificates', '--finish', '--clients-updated')
  },
  reboot: o => o.run('18-reboot'),
  maintenance: async o => {
    for (const m of o.world.w.machines.values()) m.size = 900e6
    await o.run('14-maintenance')
  },
  restore: async o => {
    await o.world.backUp()
    await o.restore('--snapshot', 'latest')
  },
  survivor: async o => {
    for (const last of [12, 13]) o.world.switchOff(`10.0.0.${last}`)
    await o.restore('--from-survivor', '--without', 'etcd2,etcd3')
    o.give('etcd2', 15)
    o.give('etcd3', 14)
    await o.run('11-members')
  },
  remove: o => o.run('19-remove'),
  'dead of five': async o => {
    await grow(o)
    o.world.switchOff('10.0.0.15')
    o.give('etcd5', 16)
    await o.run('11-members')
  },
  'two dead of five': async o => {
    await grow(o)
    for (const last of [11, 15]) o.world.switchOff(`10.0.0.${last}`)
    o.give('etcd1', 16)
    o.give('etcd6', 17, 'etcd5')
    await o.run('11-members')
  },
  'shrink by a dead member': async o => {
    await grow(o)
    o.world.switchOff('10.0.0.15')
    o.drop('etcd4')
    o.drop('etcd5')
    await o.run('11-members')
  },
  'dead member in an upgrade': async o => {
    o.site.settings['etcd.version'] = '3.6.17'
    await o.run('10-upgrade', '--canary')
    await OPERATIONS['dead member']!(o)
    await o.run('10-upgrade')
  },
  'upgrade with a spare certificate': async o => {
    const guards = () => o.world.flags().map(flags => flags['peer-cert-allowed-hostname'])
    const before = guards()
    o.certificates.member('etcd4')
    await OPERATIONS['upgrade']!(o)
    assert.deepEqual(guards(), before, 'the members no longer require a name of their peers')
  },
  'survivor --set-up': async o => {
    for (const last of [12, 13]) o.world.switchOff(`10.0.0.${last}`)
    o.give('etcd2', 15)
    o.give('etcd3', 14)
    await o.restore('--from-survivor', '--set-up')
  },
}
