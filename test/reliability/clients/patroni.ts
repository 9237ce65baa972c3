import { readFileSync } from 'node:fs'
import { ends } from '../../lab/addresses.ts'
import { existing, hostOf } from '../../lab/state.ts'
import { addClients } from '../../lab/up.ts'
import type { Impact } from '../case.ts'
import { labOf, program } from '../lab.ts'
import { eventually } from '../testbed.ts'
import type { Program } from './client.ts'
import { type PatroniSuite, patroniDisk } from './patroni-packages.ts'

const SCRIPT = '/usr/local/bin/patroni-node'
/** Seconds. After a demotion, the leader key may have to expire first. */
const RECOVERY_TIMEOUT = 120

const now = () => `${Date.now() / 1000}`
const count = (log: string, text: string) => log.split(text).length - 1

/** PostgreSQL under Patroni on the lab hosts SCOPE1 and SCOPE2, with a writer. All state is on these hosts. */
export const patroniCluster = (lab: string, scope: string) => {
  const { on } = labOf(lab)
  const nodes = [`${scope}1`, `${scope}2`] as const
  const address = (node: string) => ends(existing(lab).slot, hostOf(existing(lab), node).number).address
  const onFirst = (...words: string[]) => on(nodes[0], [SCRIPT, ...words])
  const onBoth = (words: string[], input?: string) =>
    Promise.all(nodes.map(node => on(node, words, { input })))
  const log = async (since: string) => (await onBoth([SCRIPT, 'log', since])).join('')

  const until = (what: string, look: () => Promise<unknown>) =>
    eventually(what, look, RECOVERY_TIMEOUT).catch(async error => {
      const lastLines = await onBoth(['journalctl', '-u', 'patroni', '-n', '15'])
      throw new Error([error.message, ...lastLines].join('\n'))
    })

  /** Two cycles, because a cycle skips the renewal if the last renewal is less than loop_wait old. */
  const untilRenewed = (since = now()) =>
    until(`${scope} has a primary`, async () => count(await log(since), 'the leader with the lock') >= 2)

  const systemctl = (verb: string, node: string) => on(node, ['systemctl', verb, 'patroni'])
  const primaryFirst = async () =>
    (await onFirst('primary').catch(() => '')).trim() === address(nodes[0])
      ? nodes
      : ([nodes[1], nodes[0]] as const)

  const copy = async (folder: string) =>
    onBoth([SCRIPT, 'receive_folder'], await program('sh', ['-c', 'tar -c -C "$0" . | base64', folder]))

  return {
    /** `folder` has a patroni.yml, and the files that it expects in /etc/patroni/etcd. */
    start: async (folder: string, suite: PatroniSuite) => {
      await addClients(lab, [...nodes], await patroniDisk(suite))
      await onBoth(
        ['install', '/dev/stdin', SCRIPT],
        readFileSync(new URL('patroni-node.sh', import.meta.url), 'utf8'),
      )
      for (const node of nodes)
        await on(node, [SCRIPT, 'set_up', suite, scope, address(node), nodes.map(address).join()])
      await copy(folder)
      await onBoth(['systemctl', 'start', 'patroni'])
      await until(`${scope} has a primary and a replica`, () => onFirst('has_replica'))
      await onFirst('start_writer')
    },

    /** Patroni reads its TLS files for each connection, and discovers new members. So new files need no restart. */
    copy,

    /** Restarts Patroni on one node at a time, the replica first. PostgreSQL keeps running only while Patroni is paused. */
    restart: async () => {
      for (const node of (await primaryFirst()).toReversed()) await systemctl('restart', node)
      await untilRenewed()
    },

    stopReplica: async () => {
      const [primary, replica] = await primaryFirst()
      await systemctl('stop', replica)
      return async () => {
        await systemctl('restart', primary)
        await untilRenewed()
        await systemctl('restart', replica)
        await until(`${scope} has a primary and a replica`, () => onFirst('has_replica'))
      }
    },

    patronictl: (...words: string[]) => on(nodes[0], ['patronictl', '-c', '/etc/patroni', ...words]),

    /** Waits until a primary has renewed its lease, so a late demotion counts. `since` is in seconds since 1970. */
    impact: async (since: string): Promise<Impact> => {
      await untilRenewed()
      const longestPauseMs = Number(
        await until(`${scope} is writable`, () => onFirst('longest_pause', since)),
      )
      const lines = await log(since)
      const demotion = lines.indexOf('Demoting self')
      if (demotion >= 0)
        console.error(`${scope} before its demotion:\n${lines.slice(0, demotion).slice(-600)}`)
      return {
        demotions: count(lines, 'Demoting self'),
        longestPauseMs,
        errors: count(lines, 'write failed'),
      }
    },

    versions: async () => (await onFirst('versions')).trim(),
  }
}

/** Patroni from a Debian suite. `user` is also its scope. */
export const patroni = (name: string, user: string, suite: PatroniSuite): Program => ({
  name,
  user,
  access: '{ patroni: /service/ }',
  start: async (lab, folder) => {
    const cluster = patroniCluster(lab, user)
    await cluster.start(folder, suite)
    let since = now()
    return {
      version: await cluster.versions(),
      update: cluster.copy,
      // Each measurement starts where the last one ended, so no demotion falls between two.
      measure: async () => () =>
        cluster.impact(since).finally(() => {
          since = now()
        }),
      maintenance: {
        pause: () => cluster.patronictl('pause', '--wait'),
        restart: cluster.restart,
        stopReplica: cluster.stopReplica,
        resume: () => cluster.patronictl('resume', '--wait'),
      },
    }
  },
})
