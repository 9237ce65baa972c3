import { failed, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { isManaged, MANAGED } from '../../../lib/resources/files.ts'
import { showLog } from '../../../lib/ssh/arguments.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { except, type Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { leftOutMembers } from '../cluster/left-out.ts'
import { balancerSsl, haproxyConfig, haproxySocket, haproxyUnit } from '../inventory/paths.ts'

/** Whether the host has a managed haproxy.cfg. */
export const hasHaproxy = (host: Host): Promise<boolean> => isManaged(host, haproxyConfig)

/** The client port in a managed haproxy.cfg. */
export const configuredPort = async (host: Host): Promise<number | undefined> => {
  const config = (await host.text(haproxyConfig)) ?? ''
  // A listener that was added by hand may come first.
  const own = config.split(/^frontend clients$/m).at(-1)!
  const port = config.includes(MANAGED) && /^ +bind (?:\*|::):(\d+)/m.exec(own)?.[1]
  return port ? Number(port) : undefined
}

/** The port of the statistics page in a managed haproxy.cfg. */
export const configuredStatsPort = async (host: Host): Promise<number | undefined> => {
  const config = (await host.text(haproxyConfig)) ?? ''
  const [, own = ''] = config.split(/^frontend statistics$/m)
  const port = config.includes(MANAGED) && /^ +bind 127\.0\.0\.1:(\d+)/m.exec(own)?.[1]
  return port ? Number(port) : undefined
}

/** The section `backend etcd`. Other sections may have the servers of another program. */
const ownBackend = (config: string): string =>
  config
    .split(/^backend etcd$/m)
    .at(-1)!
    .split(/^[ \t]*(?:backend|listen|peers|ring)\s/m)[0]!

/** The address of each member in haproxy.cfg, by name. The statistics have no addresses, and may be switched off. */
export const configuredServers = async (host: Host): Promise<Map<string, string>> => {
  const own = ownBackend((await host.text(haproxyConfig)) ?? '')
  const lines = own.matchAll(/^[ \t]*server +(\S+) +\[?(\S+?)\]?:\d+(?!\S)/gm)
  return new Map([...lines].map(([, name = '', address = '']) => [name, address]))
}

/** The text of haproxy.cfg without the lines of these members. */
export const withoutServers = (config: string, names: string[]): string => {
  const own = ownBackend(config)
  const kept = own.replace(/^[ \t]*server +(\S+) .*\n?/gm, (line, name) => (names.includes(name) ? '' : line))
  const start = config.lastIndexOf(own)
  return config.slice(0, start) + kept + config.slice(start + own.length)
}

/**
 * Each member's state by name, such as `UP`, `MAINT`, or `INI` before its first check. Empty without an answer.
 * It waits a moment for the `awaited` members, which may have just started.
 */
export const backends = async (host: Host, awaited = host.cluster.members): Promise<Map<string, string>> => {
  const { haproxy, etcd } = host.cluster
  const servers = awaited.map(({ name, address }) => `${name}/${address}`)
  const lines = await host.output(
    sh`haproxy_backends ${haproxy.statsPort} ${haproxySocket} ${etcd.clientPort} ${servers}`,
  )
  return new Map([...lines.matchAll(/^(\S+) (\w+)/gm)].map(([, name = '', state = '']) => [name, state]))
}

/** A started HAProxy keeps crashing, or has no majority of the members up. A minority that is down is a warning. */
export const backendsDown = async (host: Host) => {
  const { isConfigured, service, states } = await gather({
    isConfigured: hasHaproxy(host),
    service: host.unit(haproxyUnit),
    states: backends(host),
  })
  const { ActiveState = 'inactive' } = service
  if (!isConfigured || ['inactive', 'failed'].includes(ActiveState)) return
  const notServing = (output: string) =>
    failed(`HAProxy on ${host.name} does not serve the cluster`, {
      output,
      state: 'HAProxy continues to check the members',
      next: [runbookCommand('status'), showLog(host, 'haproxy')],
    })
  if (ActiveState !== 'active') {
    const errors = linesOf(await host.output(sh`last_errors ${haproxyUnit}`))
    return notServing([...errors, `${haproxyUnit} does not stay up (${ActiveState})`].join('\n'))
  }
  const down = [...states].filter(([, state]) => state !== 'UP')
  const members = except(host.cluster.members, await leftOutMembers(host.cluster))
  if (states.size && states.size - down.length <= members.length / 2)
    return notServing(down.map(([member, state]) => `${member}: ${state}`).join('\n'))
  return down
    .filter(([, state]) => state !== 'INI')
    .map(([member, state]) => warning(`HAProxy on ${host.name} sees ${member} ${state.toLowerCase()}`))
}

/** Whether HAProxy runs, managed or not. */
export const runsHaproxy = async (host: Host): Promise<boolean> =>
  (await host.unit(haproxyUnit)).ActiveState === 'active'

/** `hard-stop-after` in haproxy.cfg, and time to exit. */
const OLD_WORKER_SECONDS = 12

/** A worker from before the last reload is `ending` until its limit. One that started without a limit then `stays`. */
export const oldWorkers = async (host: Host): Promise<'ending' | 'stays' | undefined> => {
  const [current = '', old] = linesOf(await host.output(sh`worker_ages ${haproxyUnit}`))
  if (old) return Number(current.split(' ')[1]) > OLD_WORKER_SECONDS ? 'stays' : 'ending'
}

/** The files that changed after the running HAProxy had read them. In a dry run, also a planned certificate or CA. */
export const unloadedFiles = async (host: Host): Promise<string[]> => {
  const { ca, check, pairDirectory } = balancerSsl
  const files = [haproxyConfig, ca, pairDirectory, check]
  const { newer, config, runs } = await gather({
    newer: host.output(sh`newer_than_worker ${haproxyUnit} ${files}`).then(linesOf),
    config: host.text(haproxyConfig),
    runs: runsHaproxy(host),
  })
  if (!runs || !config?.includes(MANAGED)) return []
  if (host.wouldChange(`pair ${pairDirectory}`)) newer.push(pairDirectory)
  if (host.wouldChange(`file ${ca}`)) newer.push(ca)
  return files.filter(path => newer.includes(path) && (path === haproxyConfig || config.includes(path)))
}

/** A running HAProxy has loaded its configuration, its certificate and its CA. */
export const reloadIfFilesChanged: Resource = async host => {
  if (!(await unloadedFiles(host)).length) return
  return { resource: `unit ${haproxyUnit}`, how: 'reload: it has not loaded its files yet', restarts: true }
}
