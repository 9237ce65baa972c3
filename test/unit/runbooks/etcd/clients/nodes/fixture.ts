import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Problem } from '../../../../../../lib/errors/problem.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { BILLING } from '../../../../../simulation/features/features.ts'
import { createWorld, type Settings } from '../../../../../simulation/features/world.ts'
import { writeFile } from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE, type PatroniMachine } from '../../../../../simulation/patroni.ts'

// Three members, a plain client on two nodes, and Patroni on two other nodes. The inventory lists the primary first.

export const ADDRESSES = { app1: '10.0.0.41', app2: '10.0.0.44', pg1: '10.0.0.42', pg2: '10.0.0.43' }
export type NodeName = keyof typeof ADDRESSES

export const SETTINGS: Settings = {
  'etcd.version': '3.5.33',
  members: { etcd1: '10.0.0.11', etcd2: '10.0.0.12', etcd3: '10.0.0.13' },
  'access.billing': { write: '/billing/', nodes: [ADDRESSES.app1, ADDRESSES.app2], ...BILLING },
  'access.pg': { patroni: '/service/', nodes: [ADDRESSES.pg1, ADDRESSES.pg2] },
}
/** etcd4 replaces etcd3. */
export const SWAP: Settings = { members: { etcd1: '10.0.0.11', etcd2: '10.0.0.12', etcd4: '10.0.0.14' } }
export const ACCESS = '13-client-access'

const named = (text: string) =>
  Object.entries(ADDRESSES).reduce((sofar, [name, address]) => sofar.replaceAll(address, name), text)

/** The clients run, and the members are empty. Texts in results have the names of `ADDRESSES`. */
export const newSite = (settings = SETTINGS) => {
  const world = createWorld(settings)
  const { w, patroni } = world
  world.startClients(settings)
  const on = (name: NodeName) => w.machines.get(`${ADDRESSES[name]}:22`) as PatroniMachine
  const local = (path: string) => join(world.folder, 'pki/demo', path)
  const run = (command: string, edit: Settings = {}) => {
    w.log.length = w.logins.length = 0
    return world.run({ ...settings, ...edit }, ...(command.split(' ') as [string]))
  }
  return {
    ...{ ...world, on, run, local },
    /** A cluster that Patroni already uses, with its own certificates. */
    setUpWithoutAuth: (edit: Settings = {}) =>
      run('all', { 'access.billing': undefined, 'access.pg': undefined, authentication: false, ...edit }),
    /** Expects an error. `text` has all that the operator reads. */
    fails: async (command: string, edit?: Settings) => {
      const error = await run(command, edit).catch(error => error)
      if (!(error instanceof Problem))
        throw error instanceof Error ? error : new Error(`${command} has passed`)
      const { because, state, next } = error.details
      return { exit: error.exit, text: named(adviceText([error.message, because, state, next])) }
    },
    /** A run takes the simulation's kill for the failure of a node. But no later command has an effect. */
    kill: async (commands: number, command: string, edit?: Settings) => {
      w.killAfter(commands)
      await assert.rejects(run(command, edit))
      w.killAfter(Number.POSITIVE_INFINITY)
      return `killed after ${commands} commands: ${w.log.at(-1)}`
    },
    /** What status reports about nodes and pauses. */
    findings: async () => {
      await run('status').catch(error => assert.equal(error.exit, 1, error))
      const { findings } = w.events.find(event => event.event === 'status')!
      const own = findings.filter(({ kind }) => /^(node-|vip-|patroni-paused|unreadable)/.test(kind))
      return own.map(({ level, kind, message }) => named(`${level} ${kind}: ${message}`))
    },
    /** The commands of the last run that the clients notice, such as `pg2 restart patroni`. `txn` starts or ends a pause. */
    actions: (more = /^$/) =>
      w.log.flatMap(line => {
        const [, ...words] =
          /^(\S+): systemctl (restart|stop|start) (billing|patroni|vip-manager)/.exec(named(line)) ?? []
        return words.join(' ') || (/ txn$/.test(line) ? 'txn' : (more.exec(line)?.[0] ?? []))
      }),
    inFolder: (client: string, name: string) => readFileSync(local(`access/${client}/${name}`), 'utf8'),
    textOn: (name: NodeName, path: string) => on(name).files.get(path)?.text,
    newPassword: (password = 'another-password', client = 'pg') =>
      writeFileSync(local(`access/${client}/password`), `${password}\n`),
    revoke: (client: string) =>
      cpSync(local(`access/${client}/${client}.crt`), local(`revoked/${client}.crt`)),
    /** The next delivery must restart Patroni on both nodes. */
    dropEndpoint: () => {
      for (const m of [on('pg1'), on('pg2')]) {
        const { text = '', mode, owner, group } = m.files.get(PATRONI_FILE)!
        writeFile(m, PATRONI_FILE, text.replace(', "10.0.0.13:2379"', ''), mode, owner, group)
      }
    },
    turnOff: (name: NodeName) => {
      world.switchOff(ADDRESSES[name])
      if (on(name).patroni) patroni.crash(on(name))
    },
  }
}
export type Site = ReturnType<typeof newSite>

const stages = async () => {
  const site = newSite()
  await site.setUpWithoutAuth()
  const withoutAuth = site.savepoint()
  await site.run(ACCESS)
  return { site, withoutAuth, inProduction: site.savepoint() }
}
let shared: ReturnType<typeof stages> | undefined

/** The site before or after 13-client-access. The tests share it, so they must not overlap. */
export const siteAt = async (stage: 'withoutAuth' | 'inProduction' = 'inProduction') => {
  shared ??= stages()
  const { site, [stage]: reset } = await shared
  reset()
  site.w.killAfter(Number.POSITIVE_INFINITY)
  site.w.onRequest(() => {})
  site.w.failReads(() => false)
  site.w.forge((_, __, honest) => honest)
  return site
}

/** PostgreSQL has run all the time, and has its failover again. */
export const assertUnharmed = ({ patroni }: Site, message?: string) =>
  assert.deepEqual(
    [patroni.state.outages, patroni.leader(), patroni.state.keys.get('config')!.value, patroni.hasMarker()],
    [[], 'pg1', '{"ttl":30}', false],
    message,
  )

/** The restarts for a new password or new endpoints. */
export const IN_PAUSE = [
  'txn',
  ...['pg2', 'pg1'].flatMap(name => [`${name} restart patroni`, `${name} restart vip-manager`]),
  'txn',
]
