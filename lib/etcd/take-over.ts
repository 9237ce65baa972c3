import { isIP } from 'node:net'
import { dirname } from 'node:path'
import { type Action, allAtOnce, command, type Gate, type Resource, type Rule } from '../hosts/actions.ts'
import { MANAGED } from '../hosts/files.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import {
  dataDirectory,
  ETCD_USER,
  guardFile,
  logDirectory,
  restoreMark,
  UNIT,
  unitFile,
} from '../inventory/paths.ts'
import { checkVersion } from '../inventory/releases.ts'
import { commandLine } from '../show/commands.ts'
import { type Problem, refused, warning } from '../show/problem.ts'
import { unifiedDiff } from '../show/text.ts'
import { etcdPrograms } from './binaries.ts'
import { hasTls, type Phase } from './config.ts'
import { type Found, foundOn, urlOf } from './found.ts'
import { recordBootstrap } from './lost-data.ts'
import { entryOf, etcdctl, hasData, listed, placeIn, status, strangersIn } from './member.ts'
import { dataDirectories, etcdUser, optionsFound, SOURCES, settings } from './member-files.ts'
import { isOne, KUBERNETES, otherProcesses } from './ownership.ts'
import { isBack, memberGate } from './rolling-restart.ts'
import { isMixed } from './versions.ts'

// A member that somebody else has set up becomes one of ours, with its data, certificates and settings.

/** Lies there from before the old etcd stops until ours has proven itself: until then every other runbook leads back here. */
const markOf = (host: Host): string => restoreMark(host.cluster, host)

/** Where its directories are, and where they belong; undefined where nothing is left to take over. */
const moves = (host: Host): string[] | undefined => {
  const found = foundOn(host)
  // Once the old etcd has stopped, the mark says so.
  if (!found) return host.text(markOf(host))?.trim().split('\n').slice(1)
  const { data, wal } = found
  const log = wal ? [wal, logDirectory(host.cluster, host)] : []
  return [`${data}/member`, `${dataDirectory(host.cluster, host)}/member`, ...log]
}
const isOurs = (host: Host): boolean => host.text(unitFile)?.includes(MANAGED) === true
const isTaken = (host: Host): boolean => !moves(host) && hasData(host) && isOurs(host)

const data: Resource = host => {
  const all = moves(host)
  if (!all) return
  return {
    resource: `data ${dirname(all[0]!)}`,
    how: `-> ${dataDirectory(host.cluster, host)}`,
    restarts: true,
    commands: [command('take_data', markOf(host), UNIT, ETCD_USER, ...all)],
  }
}

/** In plain http it stays so: what speaks TLS has certificates, and the inventory says where they are. */
const phaseWanted = ({ pki }: LiveCluster): Phase => (pki.from ? 'tls' : 'plain')

const inLines = (options: object = {}): string =>
  Object.entries(options)
    .map(([key, value]) => `${key}=${value}\n`)
    .sort()
    .join('')

/** All that makes it one of ours, for one restart. What it had before stays beside, as `.before`. */
export const ours = (host: Host): Resource[] => {
  if (isTaken(host)) return []
  const { install, etcd } = host.cluster
  const { path } = SOURCES[etcd.style]
  const all = [
    etcdUser(host),
    // While the old one still runs: only that takes its time.
    ...(install.from === 'package' ? etcdPrograms(host) : []),
    data,
    ...dataDirectories(host),
    ...settings(host, phaseWanted(host.cluster)),
  ]
  return all.map(
    (resource): Resource =>
      host => {
        const change = resource(host)
        const [text] = change?.commands.flatMap(({ inputs = [] }) => inputs) ?? []
        /** Of all files only what etcd is told: nobody wants to read the rest. */
        const diff = () =>
          unifiedDiff(inLines(foundOn(host)?.options), inLines(optionsFound({ [path]: String(text) })))
        const isSettings = change?.resource === `file ${path}`
        return change && { ...change, foreign: undefined, diff: isSettings ? diff : undefined }
      },
  )
}

/** As with every restart; and it must be the same member of the same cluster as before, or its old etcd comes back. */
export const takeOverGate = (cluster: LiveCluster, options: { allowDowntime: boolean }): Gate => {
  const gate = memberGate(cluster, options)
  return {
    ...gate,
    verb: 'Take over',
    files: [...gate.files, guardFile],
    question: hosts => `Take over ${names(hosts)}, one at a time? Each restarts once.`,
    ready: host => [...isBack(host), ...isSame(host), command('remove_file', markOf(host))],
  }
}

const isSame = (host: Host) => {
  const [list] = listed(host.cluster)
  const id = status(host)?.id ?? entryOf(host)?.id
  if (!list || !id) return []
  const ids = [list.id, id].map(hex => String(BigInt(`0x${hex}`)))
  return [command('must', 'be the member that it was', 'is_member', ...ids, ...etcdctl(host))]
}

// Whether that can be done, and what will be different.

const speaks = ({ options }: Found, key: string, scheme: 'http' | 'https') =>
  (options[key] ?? 'http://localhost').split(',').some(url => url.startsWith(`${scheme}:`))

/** How clients and members speak to it; undefined where only some use TLS, or certificates are not checked. */
export const phaseAsFound = (found: Found): Phase | undefined => {
  const tls = ['listen-client-urls', 'listen-peer-urls'].map(key => speaks(found, key, 'https'))
  if (!tls.includes(true)) return 'plain'
  return !tls.includes(false) && hasTls(found.options, '') && hasTls(found.options, 'peer-')
    ? 'tls'
    : undefined
}

/** Why etcd.service runs none that could be taken over. */
const noneThere: Rule = host => {
  if (isOurs(host))
    return refused(`${host.name}: these runbooks have set up what runs there`, {
      next: 'use the inventory that it was set up with',
    })
  const owner = Object.entries(KUBERNETES).find(([path]) => host.file(path))?.[1]
  const [other] = otherProcesses(host)
  const elsewhere = owner ?? (other && `it runs as ${other.what}`)
  return refused(`${host.name}: ${UNIT} runs no etcd there`, {
    because: elsewhere
      ? `${elsewhere}; what has made that starts it again, renews and upgrades it, and would go on doing so`
      : 'only what runs can be looked at',
    next: elsewhere
      ? 'leave it to that; or make a cluster on other machines (zx runbooks/all.ts), bring a snapshot of this one into it (docs/restore.md), and have the clients use that'
      : `systemctl start ${UNIT}   # on ${host.name}, if it is only stopped`,
  })
}

/** What keeps a member from being taken over as it runs. */
export const isFit: Rule = host => {
  const found = foundOn(host)
  if (!found) return moves(host) || isTaken(host) ? undefined : noneThere(host)
  const { options, user, source } = found
  const own = status(host)
  const said = own
    ? undefined
    : host.output(`${commandLine(etcdctl(host, 'endpoint', 'health'))} 2>&1 | tail -n 2`)
  const old = own && checkVersion(own.version).refuse
  const goesBack = ['root', ETCD_USER].includes(user)
  const isNew = /^(1|t|true)$/i.test(options['force-new-cluster'] ?? '')
  const alike = `make them alike in its settings (${source}), one member after another`
  const without = `take it out of its settings (${source}), and restart it`
  const isMute = /no etcdctl/.test(said ?? '')
  const rows: [isSo: unknown, what: string, because: string, next: string][] = [
    [isMute, 'has no etcdctl', 'nobody can ask it', 'install it there; on Debian: apt install etcd-client'],
    [
      !own && !isMute,
      'does not serve',
      said || 'it has no leader',
      'bring it back first: all must be healthy',
    ],
    [own?.isLearner, 'is a learner', 'it has no vote yet', 'wait until it has, or remove it'],
    [old, `runs etcd ${own?.version}`, `${old}`, 'bring it there in the way that it was set up'],
    [!phaseAsFound(found), 'uses TLS in part', 'clients and members must both use it, and a CA', alike],
    [!goesBack, `runs etcd as ${user}`, `${user} could not go back to its data`, `use ${ETCD_USER} or root`],
    [isNew, 'runs with force-new-cluster', 'a restart with that throws out all others', without],
  ]
  return rows.flatMap(([isSo, what, because, next]) =>
    isSo ? refused(`${host.name} ${what}`, { because, next }) : [],
  )
}

/** What the inventory must not say otherwise: clients would be cut off, or etcd would begin without its log. */
const otherwise = (host: Host): string | undefined => {
  const { cluster } = host
  const found = foundOn(host)
  if (!found) return
  const { port } = urlOf(host, found)
  const rows: [isSo: boolean, what: string, key: string][] = [
    [
      phaseAsFound(found) === phaseWanted(cluster),
      `speaks ${cluster.pki.from ? 'plain http' : 'TLS'}`,
      'pki.from',
    ],
    [port === String(cluster.etcd.clientPort), `answers clients at port ${port}`, 'etcd.clientPort'],
    [!found.wal === !cluster.etcd.walBase, `has its log in ${found.wal ?? found.data}`, 'etcd.walBase'],
  ]
  const [, what, key] = rows.find(([isSo]) => !isSo) ?? []
  return what && `${host.name} ${what}, and ${key} in the inventory says otherwise`
}

/** They are one cluster, as the inventory says it is. */
export const isDescribed: Rule<LiveCluster> = cluster => {
  const [stranger] = strangersIn(cluster)
  const wrong =
    cluster.members.flatMap(host => otherwise(host) ?? [])[0] ??
    (stranger && `The cluster has a member ${stranger.name} that the inventory does not list`)
  if (wrong)
    return refused(wrong, {
      next: `describe it anew: zx runbooks/17-adopt.ts --from ${cluster.members[0]!.address} --hosts adopted/hosts.yaml`,
    })
  return (
    isOne(cluster) ??
    (isMixed(cluster)
      ? refused('The members run several minor versions', { next: 'finish that upgrade first' })
      : undefined)
  )
}

/** Jobs that may save or defragment it. */
const JOBS = 'grep -rlsE "etcdctl|etcdutl" /etc/crontab /etc/cron.* /var/spool/cron /etc/systemd/system'

/** What is odd about members that are yet to be taken over, or will be different then; what several share is said once. */
export const remarks = (hosts: Host[]): Problem[] => {
  const said = new Map<string, Host[]>()
  for (const host of hosts) {
    const found = foundOn(host)
    const { options = {} } = found ?? {}
    const metrics = options['listen-metrics-urls'] ?? ''
    const isOpen = found && phaseAsFound(found) === 'tls' && speaks(found, 'listen-client-urls', 'http')
    const jobs = found && host.output(JOBS)?.split('\n').join(', ')
    const ca = options['trusted-ca-file']
    const kept = [host.address, '127.0.0.1', 'localhost', '::1']
    const others = (options['listen-client-urls']?.split(',') ?? []).filter(
      url => !kept.includes(placeIn(url)),
    )
    const keys = ca && host.output(`ls ${commandLine([dirname(ca)])}/*ca*key*`)
    const all = [
      options['enable-v2'] === 'true' && 'the old v2 API, which it still answers, will be off',
      // One that goes by a name listens everywhere.
      others[0] &&
        isIP(host.address) &&
        `it answers clients at ${others.join(', ')}, and then only at its address in the inventory`,
      isOpen && 'plain http, which clients can use there besides TLS, will end',
      /:\/\/(?!127\.|localhost)/.test(metrics) && `its metrics move from ${metrics} to loopback`,
      keys && `the key of its CA lies there (${keys}): keep it in one safe place, and off members`,
      jobs && `${jobs}: this calls etcdctl; 08-backup and 14-maintenance save and defragment by themselves`,
      ...(found ? otherProcesses(host) : []).map(({ what }) => `another etcd (${what}) is left alone`),
    ]
    for (const what of all) if (what) said.set(what, [...(said.get(what) ?? []), host])
  }
  return [...said].map(([what, hosts]) => warning(`${names(hosts)}: ${what}`))
}

/** Seconds for the 8 GiB that etcd advises at most. */
const LONG = 600

/** One snapshot of how it was, on a follower, by the old etcd's own etcdctl. */
export const snapshot = (members: Host[]): Action[] => {
  const [first] = members
  if (!first || members.some(isTaken)) return []
  const { name, backup } = first.cluster
  const file = `${backup.directory}/${name}-before-17-adopt.db`
  const today = Date.now() / 1000 - 86_400
  if (members.some(host => (host.file(file)?.modified ?? 0) > today)) return []
  const host = members.find(one => status(one)?.isLeader === false) ?? first
  const save = etcdctl(host, `--command-timeout=${LONG}s`, 'snapshot', 'save', file)
  return allAtOnce(
    `Save ${file}`,
    [host],
    () => [command('save_first', backup.directory, String(status(host)?.size ?? 0), ...save)],
    { timeout: LONG + 60, local: async () => recordBootstrap(first.cluster) },
  )
}
