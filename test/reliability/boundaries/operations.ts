import { writeFileSync } from 'node:fs'
import { labPaths } from '../../lab/paths.ts'
import { program } from '../lab.ts'
import { mustRun } from '../run.ts'
import { shell, type Testbed } from '../testbed.ts'
import type { Scenario } from './reference-run.ts'

// The scenarios of `09-restore --keys`, and of runbooks 13 to 19.

const ETCDCTL = '/opt/etcd/bin/etcdctls'

const addToCluster = ({ inventory }: Testbed, ...lines: string[]) =>
  inventory(text => text + lines.map(line => `    ${line}\n`).join(''))

export const keys: Scenario = {
  name: 'keys',
  title: '`09-restore --keys`: deleted keys',
  books: ['09-restore'],
  share: 3,
  prepare: async (testbed, turn) => {
    const onMember = (script: string) => shell(testbed, 'etcd1', script)
    await onMember(`for n in 1 2 3; do ${ETCDCTL} put /billing/$n paid-${turn}; done`)
    await mustRun(testbed.lab, '08-backup', ['--yes', '--now'])
    await onMember(`${ETCDCTL} del --prefix /billing/`)
    return {
      book: '09-restore',
      flags: ['--yes', '--keys', '/billing/'],
      // Each comparison starts a scratch etcd.
      resting: { book: 'all', flags: ['--yes'] },
      verify: () => onMember(`[ "$(${ETCDCTL} get --prefix /billing/ | grep -cx paid-${turn})" = 3 ]`),
    }
  },
}

export const access: Scenario = {
  name: 'access',
  title: '`13-client-access`: a revocation, and authentication',
  books: ['13-client-access'],
  share: 6,
  rollsBack: true,
  prepare: async testbed => {
    await shell(testbed, 'etcd1', `${ETCDCTL} auth disable`)
    addToCluster(testbed, 'authentication: false', 'access: { shop: /shop/ }')
    await mustRun(testbed.lab, '13-client-access')
    addToCluster(testbed, 'access: { billing: /billing/ }')
    const script = `${ETCDCTL} auth status | grep true; ${ETCDCTL} user get billing; ! ${ETCDCTL} user get shop`
    return {
      book: '13-client-access',
      flags: ['--yes', '--confirm-cluster', testbed.lab.name],
      clients: false,
      verify: () => shell(testbed, 'etcd1', script),
    }
  },
}

export const maintenance: Scenario = {
  name: 'maintenance',
  title: '`14-maintenance`: a NOSPACE alarm',
  books: ['14-maintenance'],
  share: 3,
  prepare: async (testbed, turn) => {
    testbed.settings('config: { quota-backend-bytes: 20000000 }')
    if (turn === 0) await mustRun(testbed.lab, '04-cluster')
    const fill = `while head -c 1000000 /dev/zero | ${ETCDCTL} put /filler; do :; done`
    await shell(testbed, 'etcd1', `${fill}; ${ETCDCTL} alarm list | grep NOSPACE`)
    return { book: '14-maintenance', flags: ['--yes'] }
  },
}

export const monitoring: Scenario = {
  name: 'monitoring',
  title: '`15-monitoring`, with the firewall of `00-preflight`',
  books: ['00-preflight', '15-monitoring'],
  share: 6,
  rollsBack: true,
  prepare: async testbed => {
    addToCluster(testbed, 'firewall: nftables', 'monitoring: { from: [192.0.2.5] }')
    return { book: '15-monitoring', flags: ['--yes', '--confirm-cluster', testbed.lab.name] }
  },
}

export const move: Scenario = {
  name: 'move',
  title: '`16-move`: a new machine joins an unmanaged cluster',
  books: ['16-move'],
  share: 6,
  rollsBack: true,
  prepare: async ({ lab, inventory, address }) => {
    // The clients use the old members and the new member.
    const clients = `${labPaths(lab.name).directory}/clients.hosts.yaml`
    inventory(text => {
      writeFileSync(clients, text.replace(/^ +\w+File: .*\n/gm, ''))
      return text.replace(/^ +etcd[123]: .*\n/gm, '')
    })
    return {
      book: '16-move',
      flags: ['--yes', '--from', `http://${address('etcd1')}:2379`],
      clients,
      ignored: / \/var\/lib\/by-hand\//,
    }
  },
}

export const adoption: Scenario = {
  name: 'adoption',
  title: '`17-adopt`: a cluster that was set up by hand',
  books: ['17-adopt'],
  share: 6,
  rollsBack: true,
  prepare: async ({ inventory }) => {
    inventory(text => text.replace(/^ +etcd4: .*\n/m, ''))
    // Any follower can have the snapshot.
    return { book: '17-adopt', flags: ['--yes'], ignored: / \/var\/backups\b/ }
  },
}

export const reboot: Scenario = {
  name: 'reboot',
  title: '`18-reboot`: every machine',
  books: ['18-reboot'],
  share: 3,
  prepare: async () => ({
    book: '18-reboot',
    // A host without power comes back only after the run has ended.
    flags: ['--yes', '--boot-timeout', '1m'],
    resting: { flags: ['--yes', '--if-needed'] },
  }),
}

export const removal: Scenario = {
  name: 'removal',
  title: '`19-remove`',
  books: ['19-remove'],
  share: 6,
  rollsBack: true,
  prepare: async testbed => {
    const { lab, members } = testbed
    const [, backups] = labPaths(lab.name).leftBehind
    await shell(testbed, 'etcd1', `${ETCDCTL} put /billing/last last-invoice`)
    const verify = async () => {
      await program('grep', ['-rq', '--include=*.db', 'last-invoice', backups!])
      for (const host of members)
        await shell(testbed, host, 'grep -rq last-invoice /var/lib/etcd/*.removed-*')
    }
    return { book: '19-remove', flags: ['--confirm-cluster', lab.name], clients: false, verify }
  },
}
