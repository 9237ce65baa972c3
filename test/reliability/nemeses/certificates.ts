import { setTimeout as sleep } from 'node:timers/promises'
import { clientCaFile, pair, peerCaFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { mustRun } from '../run.ts'
import { eventually, type Testbed } from '../testbed.ts'
import { expire, overwrite, strangersAuthority, swapKey, withAuthority } from './bad-certificates.ts'
import type { Nemesis } from './nemesis.ts'

const CERTIFICATES = { book: '05-pki', flags: ['--yes', '--wait', '2m'] }
const CLUSTER = { book: '04-cluster', flags: ['--yes', '--wait', '2m'] }

/** Saves the CAs that a member trusts. */
const keep = (testbed: Testbed, host: string) =>
  testbed.inside(
    host,
    'sh',
    '-c',
    'cd /etc/etcd/ssl && tar -cf /run/authorities.tar client-ca.crt peer-ca.crt',
  )
const giveBack = async (testbed: Testbed, host: string): Promise<void> => {
  await testbed.inside(
    host,
    'sh',
    '-c',
    'cd /etc/etcd/ssl && tar -xf /run/authorities.tar && rm /run/authorities.tar',
  )
}

/** `restart --no-block` would return while the old processes still serve. */
const restartAll = async ({ members, inside }: Testbed): Promise<void> => {
  await Promise.all(members.map(member => inside(member, 'systemctl', 'stop', 'etcd')))
  await Promise.all(members.map(member => inside(member, 'systemctl', 'start', '--no-block', 'etcd')))
}

/** @throws Error unless all members recover automatically */
const allServe = async ({ members, inside }: Testbed): Promise<undefined> => {
  for (const member of members)
    await eventually(`${member} serves`, async () => {
      await inside(
        member,
        '/opt/etcd/bin/etcdctls',
        '--endpoints',
        'https://127.0.0.1:2379',
        'endpoint',
        'health',
      )
      return true
    })
  return undefined
}

/** Follows the advice for a wrong CA file on etcd2. */
const reinstallCa =
  (path: string) =>
  async ({ lab, inside }: Testbed) => {
    await inside('etcd2', 'mv', '-bT', path, `${path}.wrong`)
    await mustRun(lab, '05-pki')
  }

/** N20 to N25: expired certificates, wrong CAs, mismatched keys and open permissions. */
export const certificates: Nemesis[] = [
  {
    id: 'N20',
    title: 'The server certificate of a member has expired',
    run: CERTIFICATES,
    when: 'before',
    inject: testbed => expire(testbed, 'etcd2', 'server'),
    exits: [0],
    check: allServe,
    gapMs: 10_000,
  },
  {
    id: 'N20 · status',
    title: 'The server certificate of a member has expired, and status runs',
    run: { book: 'status' },
    when: 'before',
    inject: testbed => expire(testbed, 'etcd2', 'server'),
    heal: async ({ lab }) => {
      await mustRun(lab, '05-pki')
    },
    exits: [1],
    says: [/etcd2/, /certificate/, /05-pki/],
    gapMs: 10_000,
  },
  {
    id: 'N21',
    title: 'All members restart after all their certificates have expired',
    run: CERTIFICATES,
    when: 'before',
    inject: async testbed => {
      for (const member of testbed.members) await expire(testbed, member, 'server', 'peer', 'client')
      await restartAll(testbed)
    },
    exits: [0],
    check: allServe,
    gapMs: 240_000,
  },
  {
    id: 'N22',
    title: 'The client CA has expired, and a certificate is due',
    run: CERTIFICATES,
    when: 'before',
    inject: async testbed => {
      await expire(testbed, 'etcd2', 'server')
      await withAuthority(testbed, 'ended')
    },
    heal: testbed => withAuthority(testbed, 'as it was'),
    exits: [2],
    says: [/client-ca\.crt expired on/],
    gapMs: 10_000,
  },
  {
    id: 'N23',
    title: 'A member has the wrong client CA',
    run: CERTIFICATES,
    when: 'before',
    inject: async testbed =>
      overwrite(testbed, 'etcd2', clientCaFile, await strangersAuthority(testbed, 'client')),
    heal: reinstallCa(clientCaFile),
    exits: [5],
    says: [/etcd2 trusts another client CA/, /mv -bT/, /05-pki/],
    gapMs: 10_000,
  },
  {
    id: 'N23 · restart',
    title: 'A member has the wrong peer CA, and a change is about to restart it',
    run: CLUSTER,
    when: 'before',
    prepare: async testbed => testbed.change(),
    inject: async testbed =>
      overwrite(testbed, 'etcd2', peerCaFile, await strangersAuthority(testbed, 'peer')),
    heal: reinstallCa(peerCaFile),
    exits: [5],
    says: [/etcd2 trusts another peer CA/, /mv -bT/, /05-pki/],
    check: allServe,
    gapMs: 10_000,
  },
  {
    id: 'N24',
    title: 'A member’s server key does not match its certificate',
    run: CERTIFICATES,
    when: 'before',
    inject: testbed => swapKey(testbed, 'etcd2', 'server'),
    exits: [0],
    check: allServe,
    gapMs: 10_000,
  },
  {
    id: 'N23 · memory',
    title: 'A member hangs at startup with the wrong peer CA, even after the file is corrected',
    run: CLUSTER,
    when: 'before',
    inject: async testbed => {
      await keep(testbed, 'etcd2')
      await overwrite(testbed, 'etcd2', peerCaFile, await strangersAuthority(testbed, 'peer'))
      await testbed.inside('etcd2', 'systemctl', 'restart', '--no-block', 'etcd')
      await eventually('etcd2 waits for the others', async () => {
        const state = await testbed.inside('etcd2', 'systemctl', 'show', '-p', 'ActiveState,SubState', 'etcd')
        return state.includes('SubState=start')
      })
      await sleep(3000)
      await giveBack(testbed, 'etcd2')
    },
    exits: [0],
    check: allServe,
    gapMs: 10_000,
  },
  {
    id: 'N25',
    title: 'A member’s key is world-readable, and root owns its data directory',
    run: { book: 'all', flags: ['--yes', '--wait', '2m'] },
    when: 'before',
    inject: async ({ inside }) => {
      await inside('etcd2', 'chmod', '644', pair('peer').key)
      await inside(
        'etcd2',
        'sh',
        '-c',
        'chown root:root /var/lib/etcd/etcd2.etcd; chmod 755 /var/lib/etcd/etcd2.etcd',
      )
    },
    exits: [0],
    check: async ({ inside }) => {
      const modes = await inside('etcd2', 'stat', '-c', '%a %U', pair('peer').key, '/var/lib/etcd/etcd2.etcd')
      if (modes.trim() !== '600 etcd\n700 etcd') throw new Error(`modes and owners stayed: ${modes}`)
      return undefined
    },
    gapMs: 10_000,
  },
]
