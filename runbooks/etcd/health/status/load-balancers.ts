import { type Advice, runbookCommand } from '../../../../lib/errors/problem.ts'
import { onHost, showLog } from '../../../../lib/ssh/arguments.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { listed, names } from '../../../../lib/util/text.ts'
import { hasNewPeerAddress, listEntry, unlistedMembers } from '../../cluster/member-list.ts'
import { bracket } from '../../inventory/formats.ts'
import { type Findings, fail, refusesLogin, unreachableHost, warn } from '../finding.ts'
import type { ClusterReading, LoadBalancerReading } from './read.ts'
import type { Finding } from './table.ts'

const SET_UP = runbookCommand('07-haproxy')
const restart = (host: Host, unit: string) => [showLog(host, unit), 'Fix the cause, then start it:', SET_UP]

/** The login to a load balancer failed. */
export function* unreachableLoadBalancer(host: Host): Findings {
  const ifGone = !refusesLogin(host) && [
    `If it is gone for good, give ${host.name} a new machine in the inventory, or remove it there. Then run:`,
    runbookCommand('all'),
  ]
  for (const finding of unreachableHost(host)) yield { ...finding, next: [finding.next, ifGone] }
}

/** HAProxy must run, and keepalived must be ready to take over the virtual IP. */
export function* loadBalancerHealth(balancer: LoadBalancerReading): Findings {
  const { host, name, virtualIp } = balancer
  if (!balancer.isConfigured) {
    yield warn('balancer-not-set-up', `${name} does not balance this cluster yet`, SET_UP)
    return
  }
  if (!balancer.runsHaproxy)
    yield fail('balancer-down', `HAProxy on ${name} is not running`, restart(host, 'haproxy'))
  else if (!balancer.backends.size)
    yield host.cluster.haproxy.statsPort || balancer.hasSocketClient
      ? fail('balancer-silent', `HAProxy on ${name} runs, but does not report its members`, [
          'if it hangs, restart it. Its clients must reconnect:',
          onHost(host, 'systemctl restart haproxy'),
        ])
      : warn('balancer-silent', `Cannot read the state of HAProxy on ${name}`, `install socat on ${name}`)

  const wanted = host.cluster.virtualAddress?.address
  if (virtualIp && !wanted)
    yield warn('virtual-address-left', `${name} still offers ${virtualIp}, which is not in the inventory`, [
      'add virtualAddress to the inventory again, or remove the virtual IP:',
      SET_UP,
    ])
  else if (virtualIp !== wanted)
    yield warn('virtual-address-not-set-up', `keepalived on ${name} is not set up for ${wanted}`, SET_UP)
  else if (wanted && balancer.keepalived.ActiveState !== 'active')
    yield fail(
      'keepalived-down',
      `keepalived on ${name} is not running, so it cannot take over ${wanted}`,
      restart(host, 'keepalived'),
    )
}

/** 07-haproxy writes the inventory's members. That is safe only if they are the members of a working cluster. */
const updateServers = ({ state, move }: ClusterReading): Advice => {
  if (move) return ['If it is current, end the move.', move.details.next]
  if (!state.lists.length)
    return ['If it is current, repair the members first. Then run:', runbookCommand('status')]
  const differs = state.members.some(member => !listEntry(member) || hasNewPeerAddress(member))
  if (differs || unlistedMembers(state).length)
    return ['If it is current, update the members and HAProxy:', runbookCommand('11-members')]
  return ['If it is current, update HAProxy:', SET_UP]
}

/** HAProxy must have exactly the members of the inventory, must run with its current files, and must have no old worker. */
export function* outdatedHaproxy(balancer: LoadBalancerReading, cluster: ClusterReading): Findings {
  const { name, isConfigured, runsHaproxy, servers, unloadedFiles, oldWorkers, hasOtherConfig } = balancer
  if (!isConfigured || !runsHaproxy) return
  const serving = cluster.members.filter(({ isVoting }) => isVoting).map(member => member.host)
  const isListed = (server: string) => cluster.state.members.some(member => member.name === server)
  const unlisted = [...servers].flatMap(([server, address]) =>
    isListed(server) ? [] : `${server} (${address})`,
  )
  const differences = [
    ...serving.flatMap(({ name, address }) => {
      if (!servers.has(name)) return `lacks ${name}`
      return servers.get(name) === address ? [] : `has ${name} at ${servers.get(name)} instead of ${address}`
    }),
    ...(unlisted.length ? [`has ${listed(unlisted)}, which the inventory does not list`] : []),
  ]
  const next = [
    'your inventory may be old. Update it first, for example with git pull, and run status again.',
    updateServers(cluster),
  ]
  const outdated = (fault: string, advice: Advice = SET_UP) =>
    warn('balancer-outdated', `HAProxy on ${name} ${fault}`, advice)
  const leftOut = cluster.state.lists.length ? cluster.leftOut.filter(one => servers.has(one.name)) : []
  if (leftOut.length)
    yield fail(
      'balancer-members',
      `HAProxy on ${name} has ${names(leftOut)}, which the last restore left out`,
      [
        'if the old cluster comes back, clients write to two clusters. Update HAProxy:',
        runbookCommand('07-haproxy', '--limit', name),
      ],
    )
  else if (differences.length)
    yield fail('balancer-members', `HAProxy on ${name} ${listed(differences)}`, next)
  else if (oldWorkers === 'stays') yield outdated('has an old worker, whose clients cannot fail over')
  else if (unloadedFiles.length) yield outdated(`has not loaded the current ${unloadedFiles.at(-1)}`)
  else if (hasOtherConfig)
    yield outdated('has a configuration that differs from the inventory or the template', next)
}

/** HAProxy also uses a member before its first check. */
const GETS_CLIENTS = ['UP', 'INI']

/** Members serve, but a working load balancer sends them no clients. One finding for each state. */
export function* unusedMembers(balancer: LoadBalancerReading, { members }: ClusterReading): Findings {
  const { host, isConfigured, runsHaproxy, backends } = balancer
  if (!isConfigured || !runsHaproxy) return
  const states = new Set(backends.values())
  for (const state of states) {
    const unused = members.filter(({ name, isVoting }) => isVoting && backends.get(name) === state)
    if (GETS_CLIENTS.includes(state) || !unused.length) continue
    const message = `${names(unused)} ${unused[1] ? 'serve, but get' : 'serves, but gets'} no clients from ${host.name}`
    if (state === 'DOWN')
      yield fail('backend-down', `${message}: the health check fails`, [
        showLog(host, 'haproxy'),
        'If a certificate or an address is outdated, update it:',
        runbookCommand('all'),
      ])
    else if (state === 'DRAIN')
      yield (states.has('UP') ? warn : fail)(
        'backend-drained',
        `${message}: ${unused[1] ? 'they are' : 'it is'} drained`,
        SET_UP,
      )
    else
      yield fail('backend-down', `${message}: HAProxy reports ${state}`, [
        `a reload resets that state. DNS names of members must resolve on ${host.name}:`,
        onHost(host, 'systemctl reload haproxy'),
      ])
  }
}

/** Exactly one load balancer must hold the virtual IP. */
export function* virtualIpHolders({ virtualIpProblem: problem }: ClusterReading): Findings {
  if (problem)
    yield fail('virtual-address', `${problem.message}: ${problem.details.because}`, problem.details.next)
}

/** Clients must get through. A load balancer that has an urgent finding among the `known` ones needs no second finding. */
export function* unansweredReads(cluster: ClusterReading, known: Finding[]): Findings {
  const { port } = cluster.state.haproxy
  const urgent = known.filter(({ level }) => level === 'fail')
  for (const { name, address, error } of cluster.clientReads) {
    const { host } = cluster.loadBalancers.find(one => (name ? one.name === name : one.holdsVirtualIp)) ?? {}
    const explains = (one: Finding) => (one.host ? one.host === (name ?? host?.name) : !name)
    if (!error || urgent.some(explains)) continue
    const message = `Clients get no answer at ${name ?? 'the virtual IP'}, ${bracket(address)}:${port}: ${error}`
    const neighbor = cluster.members.find(one => one.host.machine !== host?.machine) ?? cluster.members[0]!
    const causes = host && [
      !name && [
        `check that this is the MAC address of ${host.name}:`,
        onHost(neighbor.host, `ip neigh show to ${address}`),
      ],
      `Every firewall must allow the members and all clients on port ${port}. Read the rules and the log:`,
      onHost(host, 'nft list ruleset'),
      showLog(host, 'haproxy'),
    ]
    yield { ...fail('no-answer', message, causes ?? 'start a load balancer'), ...(name && { host: name }) }
  }
}
