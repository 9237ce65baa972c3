import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { attempt, type Host, type LiveCluster, names } from '../hosts/host.ts'
import { backupDirectory, dataDirectory, unitFile } from '../inventory/paths.ts'
import { isCertified } from '../pki/installed.ts'
import { replaceFile } from '../pki/local-files.ts'
import { quote } from '../show/commands.ts'
import { failed, type Problem, refused, warning } from '../show/problem.ts'
import { hasData, hasLog, isForming, isInstalled, isUp, quorum, serving } from './member.ts'
import { optionsOf, phaseFor, phaseFound } from './member-files.ts'
import { hasStartGuard } from './unit.ts'

// Distinguishes a cluster that lost data from a cluster that never existed, and chooses the command that recovers it.

/** A marker file next to the fetched backups, and next to the CAs, which operators share. It survives the loss of all hosts. */
const RECORD = 'bootstrapped'

export const recordBootstrap = ({ name, backup, pki }: LiveCluster): void => {
  const text = `The cluster ${name} was bootstrapped. This file stops an empty cluster from replacing it.\n`
  try {
    mkdirSync(backup.fetchTo, { recursive: true, mode: 0o700 })
    replaceFile(join(backup.fetchTo, RECORD), text, 0o600)
    if (existsSync(pki.directory)) replaceFile(join(pki.directory, RECORD), text, 0o600)
  } catch (error) {
    throw failed(`Cannot record on this machine that the cluster ${name} exists`, {
      because: (error as Error).message,
      state: 'all members are running',
      next: 'make that directory writable, then run the same command again',
    })
  }
}

const localTrace = ({ name, backup, pki }: LiveCluster): string | undefined => {
  const files = attempt(() => readdirSync(backup.fetchTo)) ?? []
  const file = files.find(file => file === RECORD || (file.startsWith(`${name}-`) && file.endsWith('.db')))
  const path = file ? join(backup.fetchTo, file) : join(pki.directory, RECORD)
  return existsSync(path) ? `this machine has ${path}` : undefined
}

const hasMatch = (host: Host, prefix: string, pattern: string): boolean =>
  Boolean(host.output(`ls -d ${quote(prefix)}${pattern} 2>/dev/null`))
const hasBackups = (host: Host): boolean => hasMatch(host, backupDirectory(host.cluster), '/*.db')
const hasRenamedData = (host: Host): boolean =>
  hasMatch(host, dataDirectory(host.cluster, host), '.before-*/member')

/** Certificates prove nothing: 05-pki installs them before the first start. */
const tracesOf = (cluster: LiveCluster): string[] => {
  const on = (what: string, has: (host: Host) => boolean) => {
    const hosts = cluster.members.filter(has)
    return hosts.length ? `${what} on ${names(hosts)}` : []
  }
  return [
    on('there are backups', hasBackups),
    on('there is renamed data', hasRenamedData),
    // A bootstrap writes its marker file before the settings, and removes it after the cluster has formed.
    on('there are member settings', host => phaseFound(host) !== undefined && !isForming(host)),
    localTrace(cluster) ?? [],
  ].flat()
}

/** Without a write-ahead log, etcd would start as a new member. */
export const isEmpty = (host: Host): boolean => !host.lost && !hasLog(host) && !isUp(host)

/** All members get a marker file before any member starts. A member that lacks it later has lost its disk. */
const isBootstrapping = ({ members }: LiveCluster): boolean =>
  members.some(isForming) &&
  !(members.some(hasLog) && members.some(host => isEmpty(host) && !isForming(host)))

const runbook = (name: string, option = '', hosts: Host[] = []): string =>
  `zx runbooks/${name}.ts${option}${hosts.length ? ` ${hosts.map(({ name }) => name).join()}` : ''}`

/** The restore command, after the runbooks that prepare new disks and machines for it. */
const restore = ({ members }: LiveCluster, source: string): string[] => {
  const away = members.filter(host => host.lost)
  const empty = members.filter(isEmpty)
  const needs: Record<string, (host: Host) => boolean> = {
    '01-install': host => !isInstalled(host),
    '02-unit': host => !hasStartGuard(host.text(unitFile)),
    '03-datadir': host => !host.file(dataDirectory(host.cluster, host)),
    '05-pki': host => !isCertified(host) && phaseFor(host) !== 'plain',
  }
  return [
    ...Object.entries(needs)
      .filter(([, isNeeded]) => empty.filter(isNeeded).length)
      .map(([name]) => (empty.length < members.length ? runbook(name, ' --limit', empty) : runbook(name))),
    runbook('09-restore', ` ${source}${away.length ? ' --without' : ''}`, away),
  ]
}

/** The commands that recover the most data. */
const recovery = (cluster: LiveCluster): string[] => {
  const { members } = cluster
  const needed = quorum(members.length)
  const away = members.filter(host => host.lost)
  const intact = members.filter(hasLog)
  if (serving(cluster).length) return [runbook('11-members')]
  if (intact.length >= needed) return [runbook('04-cluster', ' --limit', intact), runbook('11-members')]
  const hasSurvivor = members.some(hasData)
  const snapshot = members.filter(hasBackups).length ? '--snapshot latest' : '--snapshot FILE'
  const commands = restore(cluster, hasSurvivor ? '--from-survivor' : snapshot)
  if (!away.length) return commands
  return [
    `first bring back ${names(away)}, which may have the newest data, and run:`,
    runbook('status'),
    ...(hasSurvivor || 2 * away.length < members.length
      ? [`only if ${names(away)} can never come back:`, ...commands]
      : ['if a machine can never come back, put a new machine under its name in the inventory']),
  ]
}

/** Refuses to start those of `hosts` that are empty, if their cluster has existed. */
export const lostData = (cluster: LiveCluster, hosts = cluster.members): Problem | undefined => {
  const empty = hosts.filter(isEmpty)
  if (!empty.length) return
  const living = cluster.members.filter(host => hasData(host) && !isForming(host))
  const traces = living.length || isBootstrapping(cluster) ? [] : tracesOf(cluster)
  if (!living.length && !traces.length) return
  const what = empty.every(hasData) ? 'write-ahead log' : 'data'
  const subject = `${names(empty)} ${empty.length > 1 ? 'have' : 'has'} no ${what}`
  const others = living.filter(host => !empty.includes(host))
  return refused(
    others.length
      ? `${subject}, but the cluster already lives on ${names(others)}`
      : `${subject}, but the cluster ${cluster.name} has existed before`,
    {
      because: traces.join('; ') || 'starting an empty member could lose acknowledged writes',
      state: 'no empty member was started',
      next: [
        'if the data was only moved or its disk is not mounted, put it back. Otherwise:',
        ...recovery(cluster),
      ].join('\n'),
    },
  )
}

/** Every member is reachable and has no data, so a new cluster cannot run next to the old cluster. */
export const isAllEmpty = ({ members }: LiveCluster): boolean =>
  members.every(host => isEmpty(host) && !hasData(host))

/** Empty members cannot join while no member serves. */
export const nothingToJoin = (cluster: LiveCluster): Problem | undefined =>
  serving(cluster).length ? undefined : lostData(cluster)

/** 03-datadir only warns, because a restore needs the data directories. It does not list itself as a next command. */
export const warnOfLostData = (cluster: LiveCluster): Problem | undefined => {
  const loss = lostData(cluster)
  const next = loss?.details.next?.replace(/^.*03-datadir.*\n/m, '')
  return loss && warning(`${loss.message}. Empty members will not start.\n${next}`)
}

/** With a unit of an earlier release, systemd starts etcd as soon as the data directory exists. */
export const wouldStartEmpty = (host: Host): Problem | undefined => {
  const unit = host.text(unitFile)
  if (!isEmpty(host) || isForming(host) || !optionsOf(host) || !unit || hasStartGuard(unit)) return
  return refused(`The unit on ${host.name} would start etcd in an empty data directory`, {
    state: 'no directory was created',
    next: runbook('02-unit', ' --limit', [host]),
  })
}
