import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { directory as folder } from '../../lib/resources/directories.ts'
import { simpleCommands } from '../../lib/ssh/commands.ts'
import { memberSettings } from '../../runbooks/04-cluster.ts'
import { revokedFile, sslDirectory, UNIT } from '../../runbooks/etcd/inventory/paths.ts'
import { ensureCa } from '../../runbooks/etcd/pki/ca-lifecycle.ts'
import { decodeCrl } from '../../runbooks/etcd/pki/crl.ts'
import { issue } from '../../runbooks/etcd/pki/issue.ts'
import { patroniAnswer } from './patroni-keys.ts'
import { spec } from './pki/fixtures.ts'
import { emptyCluster } from './pki/running-cluster.ts'
import type { More } from './simulation.ts'
import { writable } from './writable.ts'

const base64 = (text: string) => Buffer.from(text).toString('base64')

/** etcd's users and roles, and the `hooks` that add them to a simulation. */
export const simulatedUsers = () => {
  const etcd = { users: new Map<string, string[]>(), roles: new Map<string, string[][]>(), on: false }
  const passwords = new Map<string, string>()
  const scan = { keys: {} as Record<string, unknown>, timesOut: false }
  const commands: Record<string, (name: string, ...more: string[]) => unknown> = {
    'user delete': name => [etcd.users.delete(name), passwords.delete(name)],
    'user grant-role': (name, role) => etcd.users.get(name)!.push(role!),
    'user revoke-role': (name, role) =>
      etcd.users.set(
        name,
        etcd.users.get(name)!.filter(one => one !== role),
      ),
    'role add': name => etcd.roles.set(name, []),
    'role delete': name => etcd.roles.delete(name),
    'role grant-permission': (name, type, from, to) => {
      const others = etcd.roles.get(name)!.filter(([, key, end]) => key !== from || end !== to)
      etcd.roles.set(name, [...others, [type!, from!, to!]])
    },
    'role revoke-permission': (name, from) =>
      etcd.roles.set(
        name,
        etcd.roles.get(name)!.filter(([, key]) => key !== from),
      ),
    'auth enable': () => {
      etcd.on = true
    },
  }
  const hooks: More = {
    functions: {
      'etcdctl user add': (_, [, , name, option], _host, password) => {
        etcd.users.set(name!, [])
        if (option === '--interactive=false') passwords.set(name!, `${password}\n`)
      },
      'etcdctl user passwd': (_, words, _host, password) =>
        void passwords.set(words.at(-1)!, `${password}\n`),
      close_connections: () => {},
      etcdctl: (_, words) => {
        const [kind, verb, name, ...more] = words.filter(word => word !== '--')
        if (kind !== 'move-leader') commands[`${kind} ${verb}`]!(name!, ...more)
      },
    },
    output: (_, script) => {
      const [, login, sent = 'wrong'] = /^login_error (\S+)(?: (\S+))?/.exec(script) ?? []
      if (login && etcd.on && etcd.users.has(login) && !passwords.has(login)) return 'no password user'
      if (login) return etcd.on && passwords.get(login) !== `${sent}\n` ? 'authentication failed' : ''
      if (script.startsWith('auth_state')) return etcd.on ? 'on' : 'off'
      if (script.startsWith('client_keys'))
        return [...Object.keys(scan.keys), scan.timesOut ? 'incomplete' : 'complete'].join('\n')
      if (script.startsWith('patroni_')) return patroniAnswer(scan.keys, script)
      if (!script.startsWith('users_and_roles')) return undefined
      const types = ['read', 'write', 'readwrite']
      const asked = new Set(simpleCommands(script)[0])
      const isAsked = ([name]: [string, unknown]) => asked.has(name)
      return [
        `users ${JSON.stringify({ users: [...etcd.users.keys()] })}`,
        `roles ${JSON.stringify({ roles: [...etcd.roles.keys()] })}`,
        ...[...etcd.users]
          .filter(isAsked)
          .map(([name, roles]) => `user ${name} ${JSON.stringify({ roles })}`),
        ...[...etcd.roles].filter(isAsked).map(([name, all]) => {
          const perm = all.map(([type, key, end]) => ({
            permType: types.indexOf(type!) || undefined,
            key: base64(key!),
            range_end: base64(end!),
          }))
          return `role ${name} ${JSON.stringify({ perm })}`
        }),
        'complete',
      ].join('\n')
    },
  }
  return { etcd, passwords, scan, hooks }
}

/** A simulated TLS cluster with users and roles. */
export const site = async (more: More & { isSingle?: boolean } = {}) => {
  const { etcd, passwords, scan, hooks } = simulatedUsers()
  const { w, demo } = emptyCluster({ ...more, ...hooks })
  demo.access = TEAMS
  const { directory } = demo.pki
  const fileOf = (client: string, name: string): string =>
    readFileSync(join(directory, 'access', client, name), 'utf8')
  const ca = await ensureCa(writable(demo), 'client', new Date())
  const issueFor = async (commonName: string) =>
    (await issue(spec({ commonName }), ca, new Date())).certificate
  await w.run(({ members, ensure }) =>
    ensure('Configure', members, async host => [folder(sslDirectory), ...(await memberSettings(host))]),
  )
  await w.run(({ members, change }) => change('Start', members, host => host.change`systemctl start ${UNIT}`))
  const revoked = () =>
    [...w.machines.values()].map(({ files }) =>
      decodeCrl(Buffer.from(files.get(revokedFile)!.text!, 'latin1')),
    )
  return { w, demo, etcd, directory, issueFor, revoked, scan, passwords, fileOf }
}

export const TEAMS = {
  'team-a': { write: ['/team-a/'], read: [], all: false },
  reports: { write: [], read: ['/team-a/', '/team-b/'], all: false },
}
