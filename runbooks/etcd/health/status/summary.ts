import { count, listed, names } from '../../../../lib/util/text.ts'
import { failureTolerance } from '../../cluster/quorum.ts'
import { quorum } from '../../cluster/state.ts'
import { isServing } from '../members.ts'
import { describeOffMembers } from './off-members.ts'
import type { ClusterReading } from './read.ts'

/** How many members serve, and how many may fail (etcd FAQ, "What is failure tolerance?"). */
const availability = (cluster: ClusterReading): string => {
  const { members, alarms, servingWithoutSsh } = cluster
  if (!members.length) return 'No member is reachable from here, so the state of the cluster is unknown'
  const size = cluster.clusterCount
  if (size > 1) return `The members form ${size} different clusters, so clients may see different keys`
  const { voters } = cluster.quorum
  const unlisted = cluster.unlistedVoters.filter(
    ({ id }) => !members.some(({ status }) => status?.memberId === id),
  )
  const up = [...members.filter(isServing), ...servingWithoutSsh, ...unlisted]
  const serving = up.length
  const unknown = members.filter(({ role, healthy }) => role === 'unknown' && healthy === undefined).length
  const needed = quorum(voters)
  const serve = `${serving} of ${voters} members serve${serving === 1 ? 's' : ''}`

  if (unknown) return `${serving ? `${serve}. ` : ''}${count(unknown, 'running member')} cannot be queried`
  // Without a leader there is no member list, and a mistaken `member add` may have raised the quorum.
  if (!serving && voters === 1) return 'No member serves'
  if (!serving) return `No member serves. Quorum needs ${needed} of ${voters}`
  if (serving < needed && cluster.quorum.healthy.length)
    return `${serve} and commit${serving === 1 ? 's' : ''} writes. So other members run too, but cannot be queried`
  if (serving < needed) return `Only ${serve}. Quorum needs ${needed}, so the cluster accepts no writes`
  if (alarms.length)
    return `${serve} reads. The alarm ${listed([...new Set(alarms.map(({ type }) => type))])} stops writes`
  if (cluster.differentData) return `${serve}, but the members have different data`
  const full = members.filter(({ fileShortage }) => fileShortage?.isAtLimit)
  if (full.length) return `${serve}, but new clients cannot connect to ${names(full)}`
  if (voters === 1) return `${serve}. If it fails, writes stop`
  if (serving === needed) return `${serve}. One more failure stops writes`
  const tolerance = failureTolerance(up, cluster.quorum)
  if (tolerance < 1) return `${serve}, but some are not connected to each other. One failure may stop writes`
  return `${serve}. The cluster tolerates ${count(tolerance, 'failure')}`
}

/** The last line of a status. */
export const summarize = (cluster: ClusterReading): string => {
  const { loadBalancers, clientReads } = cluster
  const sentences = [availability(cluster)]
  const virtualIp = clientReads.find(({ name }) => !name)
  if (virtualIp?.error) sentences.unshift(`Clients cannot connect to the virtual IP ${virtualIp.address}`)
  else if (clientReads[0] && clientReads.every(({ error }) => error))
    sentences.unshift('Clients cannot connect through any load balancer')
  const [holder, second] = loadBalancers.filter(({ holdsVirtualIp }) => holdsVirtualIp)
  if (holder && !second && !virtualIp?.error)
    sentences.push(`The virtual IP ${holder.virtualIp} is on ${holder.name}`)
  const [only, another] = cluster.state.loadBalancers
  if (only && !another && cluster.members.some(isServing) && !clientReads.some(({ error }) => error))
    sentences.push(`${only.name} is the only load balancer, so its clients tolerate no failure of it`)
  if (cluster.hasAuth === false && !cluster.missingAuth)
    sentences.push('Authentication is off: every client has full access')
  return [...sentences, describeOffMembers(cluster.offMembers)].join('. ')
}
