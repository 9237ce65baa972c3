import { X509Certificate } from 'node:crypto'
import { isIP, isIPv6 } from 'node:net'
import { type Problem, paste, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { validUrls } from '../../../lib/steps/answers.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { hostIn } from '../cluster/member-list.ts'
import { type Member, tlsPhaseFor } from '../cluster/state.ts'
import { clientScheme, peerScheme, type TlsPhase } from '../config/etcd-yaml.ts'
import { type ClusterSpec, srvTarget } from '../inventory/cluster.ts'
import type { Scheme } from '../inventory/formats.ts'
import { binary, pair } from '../inventory/paths.ts'
import { covers } from '../pki/certificate.ts'

// Checks the records for DNS discovery (etcd docs, "Clustering"). With a missing or extra record, etcd would wait silently.

const unique = <T>(items: T[]): T[] => [...new Set(items)]

/** One SRV record for each member. Peers look up the `server` records. */
const wantedRecords = (cluster: ClusterSpec, side: 'server' | 'client', scheme: Scheme) => {
  const { discoverySrvName, discoveryDomain, peerPort, clientPort } = cluster.etcd
  const name = [`etcd-${side}`, scheme === 'https' && 'ssl', discoverySrvName].filter(Boolean).join('-')
  return cluster.members.map(member => ({
    service: `_${name}._tcp.${discoveryDomain}`,
    port: side === 'server' ? peerPort : clientPort,
    target: srvTarget(cluster, member, side),
    address: side === 'server' ? member.peerAddress : member.address,
  }))
}

/** Aligned lines for a zone file (RFC 1035 section 5, RFC 2782). */
const zoneLines = (records: ReturnType<typeof wantedRecords>): string[] => {
  const width = Math.max(...records.flatMap(({ target, service }) => [target.length, service.length]))
  const line = (name: string, type: string, value: string) =>
    `${`${name}.`.padEnd(width + 1)} IN ${type.padEnd(4)} ${value}`
  const addresses = records.filter(({ address }) => isIP(address))
  return unique([
    ...addresses.map(({ target, address }) => line(target, isIPv6(address) ? 'AAAA' : 'A', address)),
    ...records.map(({ service, port, target }) => line(service, 'SRV', `0 0 ${port} ${target}.`)),
  ])
}

type LogLine = { msg?: string; error?: string; endpoints?: string[]; 'found-cluster'?: string[] }

/** The URLs that etcd finds in DNS on this host, and its errors. Undefined if etcd logs nothing. */
const lookUpRecords = async ({ cluster, output }: Host) => {
  const { discoveryDomain = '', discoverySrvName } = cluster.etcd
  const suffix = discoverySrvName ? ['--discovery-srv-name', discoverySrvName] : []
  const text = await output(
    sh`look_up_srv ${binary(cluster, 'etcd')} --discovery-srv ${discoveryDomain} ${suffix}`,
  )
  const log = linesOf(text).map((line): LogLine => Object(attempt(() => JSON.parse(line))))
  if (!log.some(({ msg }) => msg)) return
  return {
    // An entry is `0=https://etcd1.example.com:2380`.
    peers: unique(
      log
        .flatMap(line => line['found-cluster'] ?? [])
        .map(entry => validUrls(String(entry).replace(/^.*?=/, ''))[0] ?? '(an invalid name)'),
    ),
    clients: log.flatMap(({ msg, endpoints = [] }) =>
      String(msg).startsWith('discovered') ? validUrls(endpoints) : [],
    ),
    errors: log.flatMap(
      line => (line['found-cluster'] && line.error?.replace(/^.*?lookup /, 'lookup ')) || [],
    ),
  }
}

/** A name with the addresses that it has on this host. */
const resolve = async (host: Host, name: string): Promise<string[]> =>
  isIP(name)
    ? [name]
    : [name, ...linesOf(await host.output(sh`timeout 5 getent ahosts ${name} | cut -d' ' -f1`))]

/** Peers need exactly one record for each member. Clients need only one record, which may name a load balancer. */
const compareRecords = async (member: Member, phase: TlsPhase) => {
  const { cluster } = member
  const found = await lookUpRecords(member)
  if (!found) return []
  const wanted = wantedRecords(cluster, 'server', peerScheme(phase))
  const usable = found.peers.filter(
    url => url.startsWith(`${peerScheme(phase)}:`) && url.endsWith(`:${cluster.etcd.peerPort}`),
  )
  const targets = await Promise.all(usable.map(url => resolve(member, hostIn(url))))
  const urls = await onAll(cluster.members, async ({ peerAddress }) => {
    const addresses = await resolve(member, peerAddress)
    return usable.find((_, at) => targets[at]!.some(address => addresses.includes(address)))
  })
  const missing = wanted.filter((_, at) => !urls[at])
  if (!found.clients.some(url => url.startsWith(`${clientScheme(phase)}:`)))
    missing.push(...wantedRecords(cluster, 'client', clientScheme(phase)))
  return {
    member,
    ownUrl: urls[cluster.members.indexOf(member)],
    missing,
    extra: found.peers.filter(url => !urls.includes(url)),
    output: found.peers.length
      ? found.peers.map(url => `found ${url}`)
      : found.errors.filter(error => missing.some(({ service }) => error.includes(service))),
  }
}

/** A member that starts for the first time would find the wrong peers in DNS, or its certificate lacks its DNS name. */
export const wrongDnsRecords = async (members: Member[], plaintext = false): Promise<Problem | undefined> => {
  const starting = members.filter(
    member => member.cluster.etcd.discovery === 'srv' && member.isInstalled && !member.hasWal,
  )
  const results = (
    await onAll(starting, member => compareRecords(member, tlsPhaseFor(member, plaintext)))
  ).flat()

  const wrong = results.filter(({ missing, extra }) => missing.length || extra.length)
  if (wrong[0]) {
    const { name, etcd } = wrong[0].member.cluster
    const add = zoneLines(wrong.flatMap(({ missing }) => missing))
    const remove = unique(wrong.flatMap(({ extra }) => extra))
    const output = unique(wrong.flatMap(({ output }) => output))
    return refused(`The DNS records do not match the members of ${name}`, {
      host: names(wrong.map(({ member }) => member)),
      command: `etcd --discovery-srv ${etcd.discoveryDomain}`,
      output: output.slice(0, 6).join('\n'),
      because: remove[0] && `etcd counts each extra record as a member that is down: ${remove.join(', ')}`,
      state: 'nothing was started',
      next: [
        add.length > 0 && ['add to the zone:', add.map(paste)],
        remove.length > 0 && ['remove the SRV records of:', remove.map(paste)],
        'then run the same command again',
      ],
    })
  }

  for (const { member, ownUrl } of results) {
    if (!ownUrl?.startsWith('https:')) continue
    const pem = await member.text(pair('peer').certificate)
    const certificate = attempt(() => new X509Certificate(pem ?? ''))
    if (certificate && !covers(certificate, `DNS:${hostIn(ownUrl)}`))
      return refused(`The peers would refuse ${member.name} under its DNS name`, {
        because: `its peer certificate does not cover ${hostIn(ownUrl)}`,
        state: 'nothing was started',
        next: [
          `add the name to \`addresses\` of ${member.name} in the inventory, then run:`,
          runbookCommand('05-pki'),
        ],
      })
  }
}
