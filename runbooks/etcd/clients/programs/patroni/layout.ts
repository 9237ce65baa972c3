import { dirname } from 'node:path'
import { failed, warning } from '../../../../../lib/errors/problem.ts'
import { sha256 } from '../../../../../lib/resources/files.ts'
import type { Cluster, Host } from '../../../../../lib/steps/host.ts'
import type { Service } from '../../../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { parseYaml } from '../../../config/formats.ts'
import { type ClientFolder, describeFolders, folderPaths } from '../../access.ts'
import { inDirectory, tlsFiles } from '../../installed-files.ts'
import { areCurrent, entriesIn } from '../../nodes/endpoints.ts'
import { folderFiles, folderText, requireNoOtherUse } from '../../nodes/files.ts'
import type { Layout, LayoutOf } from '../../nodes/layout.ts'
import { passwordNotSet, readAuth, usableLogin } from '../../nodes/login.ts'
import { conditionIfAbsent, notRunning, ownerOfKey } from '../../nodes/not-started.ts'
import { findPrograms, unitProcess, unknownLayout } from '../../nodes/processes.ts'
import { asValues, type Edits, editYaml, settingsFile } from '../../nodes/settings.ts'
import { clientAt } from '../namespace.ts'
import { findPatroniOn, instancesOn, nodeStateFile, readPostgres } from './find.ts'
import { type PatroniKeys, readPatroniKeys } from './keys.ts'
import { cannotPause, notPaused, pausePatroni } from './pause.ts'
import { NAMESPACE } from './search.ts'
import { vipManagerFile } from './vip-manager.ts'
import { confdUnits, startingIfFailed } from './watchers.ts'

// Patroni reads its certificates for each connection. It needs a restart only for new settings under `etcd3`.
// vip-manager and confd read everything only at startup.

/** The other ways to name endpoints under `etcd3`. Patroni prefers some of them to `hosts`. */
const OTHER_ENDPOINTS = ['host', 'url', 'proxy', 'srv', 'srv_suffix']
const NO_LOGIN = { username: undefined, password: undefined }

export const places = (folder: ClientFolder) => inDirectory(folder, '/etc/patroni/etcd', 'postgres')

/** Why the client has no Patroni on a node where another client has one. */
const onlyNeighbours = async (node: Host, folder: ClientFolder, how: string) => {
  const { user, access } = folder
  const [neighbour] = (await instancesOn(node, folder)).neighbours
  if (!neighbour) return
  const { prefix } = neighbour
  const owner = describeFolders(clientAt(node.cluster, NAMESPACE, prefix).folders)
  if (!access.scope && prefix.startsWith(access.patroni!))
    return warning(`Patroni (${prefix}) on ${node.name} has its own client ${owner}`, {
      next: `when ${owner} works, remove ${node.name} from the nodes of ${user}. If no node is left, remove ${user}`,
    })
  const message = `The Patroni of ${user} does not run on ${node.name}. The one there belongs to ${owner}`
  // With the scope or namespace of this folder, the neighbour would start a second primary.
  const next = `correct the line of ${user} in the inventory. Only for a new Patroni cluster: ${how}`
  return notRunning(node, folder, message, next)
}

const withoutPatroni = async (node: Host, folder: ClientFolder): Promise<Layout> => {
  const files = tlsFiles(folder, places(folder))
  const { missing, ...owner } = await ownerOfKey(node, folder, places(folder).owner, files[2].path)
  const message = `Patroni does not run on ${node.name}, as the main process of a unit`
  const [path] = folderPaths(node.cluster, [folder])
  const how = `add ${path}/patroni.yml to Patroni's settings, and start it. Its certificates are installed`
  const leftToDo =
    missing ?? (await onlyNeighbours(node, folder, how)) ?? (await notRunning(node, folder, message, how))
  return {
    user: owner.user,
    files: await folderFiles(node, folder, files, owner),
    processes: [],
    endpoints: [],
    isDown: true,
    condition: conditionIfAbsent(leftToDo),
    leftToDo,
  }
}

export const layout: LayoutOf = async (node, folder, isResumed) => {
  const { cluster } = node
  const certificates = tlsFiles(folder, places(folder))
  const [found, confd] = await Promise.all([
    findPatroniOn(node, folder),
    findPrograms(node, 'confd'),
    requireNoOtherUse(node, folder, certificates),
  ])
  if (!found) return withoutPatroni(node, folder)
  const { patroni, vipManagers, settings, values, prefix, name } = found
  const { unit, user, group, script, config } = patroni
  const paths = certificates.map(({ path }) => path)
  const { etcd3, ...others } = values
  const shared = paths.find(path => JSON.stringify(others).includes(`"${path}"`))
  if (shared) throw unknownLayout(`${config} also uses ${shared} outside of etcd3`)
  if (found.stopsPostgres)
    throw unknownLayout(`${unit} lacks KillMode=process, so its restart would stop PostgreSQL`)
  if (confd.some(one => !one.unit)) throw unknownLayout('confd has no unit, so the run cannot restart it')

  const current = asValues(etcd3) ?? {}
  const [{ isOn }, login] = await Promise.all([readAuth(cluster), usableLogin(cluster, folder, current)])
  // Patroni 4.0.7 does not start with a password while authentication is off. Just before the switch, it only reloads.
  const reloads = !isOn && cluster.runState.isAuthPlanned === true
  const ofFolder = asValues(parseYaml(folderText(folder, 'patroni.yml'))?.etcd3) as Edits
  const { username: _user, password: _password, ...wanted } = ofFolder
  const edits: Edits = {
    ...Object.fromEntries(OTHER_ENDPOINTS.map(key => [key, undefined])),
    ...wanted,
    ...(isOn || reloads ? login : NO_LOGIN),
  }
  if (areCurrent(node, entriesIn(current.hosts))) delete edits['hosts']
  const edited = editYaml(settings, edits, 'etcd3')

  // Others edit the settings too. So a file of its own shows when the settings for etcd have last changed.
  const stamp = nodeStateFile(node, folder, 'etcd3.sha256')
  const watcher = async (unit: string, alsoRestartsFor?: string) => {
    const process = await unitProcess(node, unit, [...paths, stamp])
    return process && { ...process, alsoRestartsFor }
  }
  const [own, ofVipManagers, postgres, process, hasStamp] = await Promise.all([
    settingsFile(node, settings, edited, { group, hasPassword: isOn || reloads }),
    Promise.all(vipManagers.map(one => vipManagerFile(node, folder, one, login))),
    readPostgres(node, values),
    unitProcess(node, unit, [stamp]),
    node.file(stamp),
  ])
  const watchers = await Promise.all([
    ...vipManagers.map(async (one, at) =>
      startingIfFailed(node, await watcher(one.unit, ofVipManagers[at]!.path)),
    ),
    ...confdUnits(confd).map(unit => watcher(unit)),
  ])
  const isLoaded =
    !hasStamp &&
    !edited.keys.length &&
    !(process?.pid && (await node.output(sh`newer_than_process ${process.pid} ${settings.path}`)))
  const patronictl = `${dirname(script)}/patronictl`
  // With such a password, patronictl hangs although Patroni works. An unfinished switch leaves one.
  const hasEarlyPassword = reloads || (!isOn && 'password' in current)
  return {
    user,
    files: [
      ...(await folderFiles(node, folder, certificates, patroni)),
      own,
      ...ofVipManagers,
      {
        path: stamp,
        content: `${sha256(JSON.stringify([wanted, isOn ? (login ?? { username: current.username, password: current.password }) : NO_LOGIN]))}\n`,
        mode: '0600',
        isLoaded,
      },
      found.record,
    ],
    processes: [
      process && {
        ...process,
        // A node that has crashed returns only if a delivery has caused that.
        isCrashing: isResumed && process.isCrashing,
        alsoRestartsFor: settings.path,
        ...(reloads && { restart: sh`systemctl kill --kill-who=main --signal=HUP ${unit}` }),
      },
      ...watchers,
    ].flatMap(one => one ?? []),
    unit,
    watchers: watchers.flatMap(one => one?.name ?? []),
    // A new connection, with the new files and settings.
    test: sh`
      can_read ${user} ${[...paths, settings.path]}
      ${hasEarlyPassword ? [] : sh`list_patroni ${user} ${(await node.file(patronictl)) ? patronictl : 'patronictl'} ${config}`}`,
    endpoints: found.endpoints,
    isDown: !process?.pid || postgres.isEmpty,
    leftToDo: isOn && !login ? passwordNotSet(folder) : undefined,
    identity: { prefix, name },
    isLast: async () => {
      const { leader } = await readPatroniKeys(cluster, prefix)
      // Without a leader, the first node that reaches etcd can become the primary.
      return leader ? String(leader.value) === name : postgres.hasUpstream
    },
    restartObstacle: async () =>
      !reloads && (process?.pid || isResumed) && (await needsPauseAt(cluster, prefix, postgres))
        ? cannotPause(cluster, prefix)
        : undefined,
    beforeRestarts: async (run, restarts, _others, isUrgent) =>
      !reloads && restarts.some(one => one.name === unit)
        ? pauseForRestart(run, prefix, name, postgres, isUrgent)
        : {},
  }
}

type Postgres = Awaited<ReturnType<typeof readPostgres>>

/** A new cluster waits for etcd, and has nothing to protect. A node without data can neither stop PostgreSQL nor lead. */
const needsPauseAt = async (cluster: Cluster, prefix: string, { runsPostgres, isEmpty }: Postgres) =>
  runsPostgres || (!isEmpty && (await readPatroniKeys(cluster, prefix)).isInitialized)

/** Returns the checks before and after the restart of this node's Patroni. */
async function pauseForRestart(
  run: Run,
  prefix: string,
  name: string,
  postgres: Postgres,
  isUrgent: boolean,
): Promise<Partial<Service>> {
  const { cluster, options } = run
  const { runsPostgres, remembersPause, upstream } = postgres
  const needsPause = await needsPauseAt(cluster, prefix, postgres)
  const only = isUrgent ? name : undefined
  if (needsPause) await pausePatroni(run, prefix, { only })
  const before = await readPatroniKeys(cluster, prefix)
  // A node that has lost etcd has no key. Only a restart can bring such a replica back, although it stops that replica.
  const needed = runsPostgres && !remembersPause && !upstream ? name : undefined
  return {
    blocked: () => needsPause && !options.dryRun && notPaused(cluster, prefix, needed, only),
    unavailable: () => waitFor(cluster, () => notBack(cluster, prefix, name, before), 60),
  }
}

/** A restarted Patroni gets a new lease. If it was the leader, its key moves to that lease. */
async function notBack(cluster: Cluster, prefix: string, name: string, before: PatroniKeys) {
  const { nodes, leader } = await readPatroniKeys(cluster, prefix)
  const lease = nodes.get(name)?.lease
  if (!lease || lease === before.nodes.get(name)?.lease)
    return failed(`Patroni (${prefix}) has not reached etcd`)
  return (
    String(before.leader?.value) === name &&
    leader?.lease !== lease &&
    failed(`Patroni (${prefix}) has not taken its lead again`)
  )
}
