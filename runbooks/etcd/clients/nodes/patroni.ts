import { dirname } from 'node:path'
import { refused } from '../../../../lib/errors/problem.ts'
import { sha256 } from '../../../../lib/resources/files.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import type { ClientFolder } from '../access.ts'
import { tlsFiles, usualOwner } from '../installed-files.ts'
import { folderFiles, folderText, requireNoOtherUse } from './files.ts'
import { findPatroniOn, nodeStateFile, readPostgres } from './find-patroni.ts'
import type { Layout, LayoutOf } from './layout.ts'
import { needsLogin, passwordNotSet, usablePassword } from './login.ts'
import { findPrograms, groupOf, unknownLayout } from './programs.ts'
import { unitProcess } from './service.ts'
import { asValues, type Edits, editYaml, parseYaml, settingsFile } from './settings.ts'
import { vipManagerFile } from './vip-manager.ts'

// Patroni reads its certificates for each connection. It needs a restart only for new settings under `etcd3`.
// vip-manager and confd read everything only at startup.

/** The other ways to name endpoints under `etcd3`. Patroni prefers some of them to `hosts`. */
const OTHER_ENDPOINTS = ['host', 'url', 'proxy', 'srv', 'srv_suffix']

const withoutPatroni = async (node: Host, folder: ClientFolder): Promise<Layout> => {
  const user = usualOwner(folder)
  return {
    files: await folderFiles(node, folder, tlsFiles(folder), { user, group: await groupOf(node, user) }),
    processes: [],
    endpoints: [],
    isDown: true,
    leftToDo: refused(`Patroni does not run on ${node.name}, as the main process of a unit`, {
      next: 'start it with patroni.yml from the folder. Its certificates are installed. Then run the same command again',
    }),
  }
}

export const patroniLayout: LayoutOf = async (node, folder, isResumed) => {
  const { cluster } = node
  const [found, confd] = await Promise.all([
    findPatroniOn(node, folder),
    findPrograms(node, 'confd'),
    requireNoOtherUse(node, folder),
  ])
  if (!found) return withoutPatroni(node, folder)
  const { patroni, vipManagers, settings, values, prefix, name } = found
  const { unit, user, group, script, config } = patroni
  const paths = tlsFiles(folder).map(({ path }) => path)
  const { etcd3, ...others } = values
  const shared = paths.find(path => JSON.stringify(others).includes(`"${path}"`))
  if (shared) throw unknownLayout(`${config} also uses ${shared} outside of etcd3`)
  if (found.stopsPostgres)
    throw unknownLayout(`${unit} lacks KillMode=process, so its restart would stop PostgreSQL`)

  // An old Patroni does not start with a password while authentication is off.
  const current = asValues(etcd3) ?? {}
  const [hasAuth, password] = await Promise.all([
    needsLogin(cluster),
    usablePassword(cluster, folder, current.password),
  ])
  const login = hasAuth
    ? password && { username: folder.user, password }
    : { username: undefined, password: undefined }
  const ofFolder = asValues(parseYaml(folderText(cluster, folder, 'patroni.yml'))?.etcd3) as Edits
  const { username: _user, password: _password, ...wanted } = ofFolder
  const edits = { ...Object.fromEntries(OTHER_ENDPOINTS.map(key => [key, undefined])), ...wanted, ...login }
  const edited = editYaml(settings, edits, 'etcd3')

  // The operator also edits patroni.yml. So a file of its own shows when the settings for etcd have last changed.
  const stamp = nodeStateFile(node, folder, 'etcd3.sha256')
  const watcher = (unit: string, ...files: string[]) => unitProcess(node, unit, [...paths, stamp, ...files])
  const [certificates, own, ofVipManagers, postgres, process, watchers] = await Promise.all([
    folderFiles(node, folder, tlsFiles(folder), patroni),
    settingsFile(node, settings.path, edited, { group, hasPassword: hasAuth }),
    Promise.all(vipManagers.map(one => vipManagerFile(node, folder, one, password))),
    readPostgres(node, values),
    unitProcess(node, unit, [stamp]),
    Promise.all([
      ...vipManagers.map(one => watcher(one.unit, one.file)),
      ...confd.map(one => one.unit && watcher(one.unit)),
    ]),
  ])
  const patronictl = `${dirname(script)}/patronictl`
  return {
    files: [
      ...certificates,
      own,
      ...ofVipManagers,
      { path: stamp, content: `${sha256(JSON.stringify([wanted, login]))}\n`, mode: '0600' },
      found.record,
    ],
    // A node that has crashed returns only if a delivery has caused that.
    processes: [
      process && { ...process, hasFailed: isResumed && process.hasFailed, alsoRestartsFor: settings.path },
      ...watchers,
    ].flatMap(one => one || []),
    // A new connection, with the new files and settings.
    test: sh`
      can_read ${user} ${[...paths, settings.path]}
      runuser -u ${user} -- timeout 60 ${(await node.file(patronictl)) ? patronictl : 'patronictl'} -c ${config} list >/dev/null`,
    endpoints: found.endpoints,
    leftToDo: hasAuth && !password ? passwordNotSet(folder) : undefined,
    patroni: { prefix, name, unit, vipManagers: vipManagers.length, ...postgres },
  }
}
