import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Advice, Problem, refused, toProblem, usage, warning } from '../../../lib/errors/problem.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf, listed, names, wrap } from '../../../lib/util/text.ts'
import { compacts } from '../../etcd/cluster/compaction.ts'
import { groupByCluster } from '../../etcd/cluster/groups.ts'
import { hostAt, hostIn } from '../../etcd/cluster/member-list.ts'
import { inspectMember, type Member } from '../../etcd/cluster/state.ts'
import { clientPairPaths, listenUrl } from '../../etcd/cluster/unmanaged-process.ts'
import { asYaml } from '../../etcd/config/formats.ts'
import { BINARIES } from '../../etcd/install/manifest.ts'
import { DEBIAN_PACKAGES } from '../../etcd/install/packages.ts'
import { architectureOf } from '../../etcd/install/release.ts'
import { expectedSha256 } from '../../etcd/inventory/checksums.ts'
import type { ClusterSpec, HostSpec } from '../../etcd/inventory/cluster.ts'
import { onlyKeyKind } from '../../etcd/inventory/etcd-values.ts'
import { nameRule } from '../../etcd/inventory/formats.ts'
import { read } from '../../etcd/inventory/load.ts'
import { program } from '../../etcd/inventory/paths.ts'
import { compareVersions, releaseOf } from '../../etcd/inventory/releases.ts'
import { tlsUsage } from './checks.ts'
import { kubernetesCompacts } from './compaction.ts'
import { commonDataBase } from './data.ts'
import { freeMetricsPort, inventoryAddresses, isLocal, sshAlias } from './network.ts'
import { importSettings } from './settings.ts'

export const USE_OWN_FOLDER = 'give this cluster its own folder: --hosts adopted/hosts.yaml'

/** A cluster with only the member that --from names, such as `admin@10.0.0.11`. @throws Problem exit 2 */
export const clusterAt = (from: string, file: string): ClusterSpec => {
  const [, user, address] = /^(?:(.*)@)?(.*)$/s.exec(from)!
  const found = { members: { first: address }, ...(user && { ssh: { user } }) }
  const [cluster] = attempt(() => read(JSON.stringify({ clusters: { found } }), file)) ?? []
  if (!cluster) throw usage(`--from ${from} is not an address`, { next: 'name one member: --from 10.0.0.11' })
  const members = cluster.members.map(member => ({ ...member, name: address! }))
  const etcd = { ...cluster.etcd, version: '' }
  return { ...cluster, name: `etcd on ${address}`, members, etcd, warnings: [] }
}

/** The hosts of the other entries in a member's list. */
const peersOf = (member: Member): HostSpec[] =>
  (member.status?.list?.members ?? []).flatMap(({ id, name, clientUrls, peerUrls }) => {
    // etcd advertises localhost to clients by default.
    const urls = [...clientUrls, ...peerUrls].filter(url => !isLocal(hostIn(url)))
    const host = id !== member.status?.id && hostAt(member, { name, clientUrls: urls })
    return host ? { ...host, name: host.address } : []
  })

/** One member names these addresses, so the operator agrees before any login. @throws Problem exit 2 in a dry run without --yes */
export async function connectToPeers({ members: [first], options, agree, connect }: Run): Promise<Host[]> {
  const peers = peersOf(await inspectMember(first!))
  if (!peers.length) return []
  const found = `${first!.address} names ${names(peers)} as its peers`
  if (options.dryRun && !options.yes)
    throw usage(found, { next: 'add --yes to log in there. A dry run asks no question' })
  await agree(`${found}. Log in there as root or with sudo, to read their settings and keys?`)
  return Promise.all(peers.map(connect))
}

/** A peer proves with its own member list that it belongs to the cluster of `first`. */
export const hasOtherMembers = (peer: Member, first: Member) => {
  const [own, named] = [peer, first].map(({ status }) => status?.list)
  const isSame =
    groupByCluster([...new Set([first, peer])]).length === 1 &&
    isDeepStrictEqual(new Set(own?.members), new Set(named?.members))
  return (
    own &&
    !isSame &&
    refused(`${peer.address} has another member list than ${first.address}`, {
      because: 'it belongs to another cluster, or the members are changing',
      next: `compare the output of etcdctl member list on both hosts`,
    })
  )
}

/** The unmanaged members with their inventory names. Invalid or duplicate names become etcd1, etcd2 and so on. */
export const nameMembers = async (hosts: Member[]) => {
  const entries = hosts[0]?.status?.list?.members ?? []
  const validNames = new Set(entries.map(({ name }) => name).filter(name => !nameRule(name)))
  const members = entries.map(async (entry, at) => {
    const host = hosts.find(({ status }) => status?.id === entry.id)
    if (!host?.unmanaged) return []
    const name = validNames.size === entries.length ? entry.name : `etcd${at + 1}`
    const addresses = await inventoryAddresses(host, entry)
    return { ...host.status!, name, oldName: entry.name, host, etcd: host.unmanaged, ...addresses }
  })
  return (await Promise.all(members)).flat().sort((a, b) => (a.name < b.name ? -1 : 1))
}
export type NamedMember = Awaited<ReturnType<typeof nameMembers>>[number]

/** Later runs log in at the addresses of the inventory. So the operator agrees to each address that a host has chosen. */
export async function confirmAddresses({ agree, report }: Run, members: NamedMember[]) {
  const changed = members.filter(({ address, host }) => address !== host.address)
  if (!changed.length) return
  await report(
    changed.map(({ address, host }) =>
      warning(`${host.address} serves clients at ${address}, so the inventory gets that address`, {
        next: sshAlias(address, host.address),
      }),
    ),
  )
  await agree(`Later runs log in at ${listed(changed.map(({ address }) => address))}. Write the inventory?`)
}

/** The peers that ssh does not reach. Their advertised addresses are often in a private network. */
export const unreachablePeers = (hosts: Host[]): Problem[] => {
  const away = hosts.filter(host => host.unreachable)
  const aliases = away.map(({ address }) => sshAlias(address, 'ADDRESS_FOR_SSH'))
  return away.map(({ unreachable }) => {
    const { exit, message, details } = unreachable!
    return new Problem(exit, message, { ...details, next: [details.next, aliases] })
  })
}

/** The packages that installed /usr/bin/etcd and its tools at the running version. Undefined unless each member runs that file. */
const owningPackages = async (members: NamedMember[]): Promise<string[] | undefined> => {
  const owners = await onAll(
    members.map(({ host }) => host),
    async ({ unmanaged, status, output }) => {
      if (unmanaged!.binary !== program('etcd')) return []
      const rows = linesOf(await output(sh`package_owners ${BINARIES.map(program)}`)).map(line =>
        line.split(' '),
      )
      const current = rows.filter(([, , version = '']) => releaseOf(version) === status!.version)
      const isOwned = (name: 'etcd' | 'etcdctl') => current.some(([path]) => path === program(name))
      // Debian's etcdctl is in a second package, which the adoption installs.
      if (isOwned('etcd') && current[0]![1] === DEBIAN_PACKAGES[0]) return DEBIAN_PACKAGES
      return isOwned('etcd') && isOwned('etcdctl') ? [...new Set(current.map(([, name]) => name!))] : []
    },
  )
  return owners.every(names => names.length && isDeepStrictEqual(names, owners[0])) ? owners[0] : undefined
}

/** The cluster's name, its YAML for the inventory and, with TLS, the relative folder for its certificates. */
export const inventoryEntry = async (members: NamedMember[]) => {
  const { etcd, host } = members[0]!
  const token = etcd.settings['initial-cluster-token'] ?? ''
  const name = nameRule(token) || token.startsWith('etcd-cluster') ? 'etcd' : token
  const { version } = members.toSorted((a, b) => compareVersions(b.version, a.version))[0]!
  const hasOwnCompaction = members.some(({ etcd }) => compacts(etcd.settings))
  const { config, comments } = importSettings(
    members,
    version,
    !hasOwnCompaction && (await kubernetesCompacts(host)),
  )
  const packages = await owningPackages(members)
  const pkiFolder = tlsUsage(etcd) === 'tls' ? join('pki', name, 'adopted') : undefined
  const addresses = members.map(({ name, address, peerAddress }) => [
    name,
    peerAddress === address ? address : { address, peerAddress },
  ])
  const hosts = members.map(member => member.host)
  const clientPort = Number(listenUrl(members[0]!, etcd).port)
  const peerPort = Number(/:(\d+)(,|$)/.exec(etcd.settings['listen-peer-urls'] ?? '')?.[1] ?? 2380)
  // etcd's sample file allows only suites for RSA.
  const algorithm = onlyKeyKind(config ?? {}) === 'RSA' ? 'rsa-2048' : undefined
  const cluster = {
    members: Object.fromEntries(addresses),
    ssh: host.ssh.user && { user: host.ssh.user },
    etcd: {
      version,
      clientPort,
      peerPort,
      metricsPort: await freeMetricsPort(hosts, [clientPort, peerPort]),
      dataBase: await commonDataBase(hosts),
      walBase: etcd.wal && dirname(etcd.wal),
      config,
    },
    install: packages && { from: 'package', packages },
    // With one CA, any client can impersonate a member. Preventing that is a separate change, after the adoption.
    pki: pkiFolder ? { from: pkiFolder, guardPeers: false } : algorithm && { algorithm },
  }
  const renamed = members.flatMap(({ name, oldName }) =>
    name === oldName ? [] : `${name} was named ${oldName}.`,
  )
  const header = [`Found by 17-adopt on ${names(hosts)}.`, ...renamed, ...comments]
    .flatMap(comment => wrap(comment.replace(/\s+/g, ' '), 75))
    .map(line => `# ${line}\n`)
    .join('')
  return { name, pkiFolder, yaml: header + asYaml(JSON.stringify({ [name]: cluster })) }
}

/** The adoption installs the release that runs now. Returns how to add each checksum that is not pinned. */
export const missingChecksums = async (cluster: ClusterSpec, hosts: Host[]): Promise<Advice> => {
  if (cluster.install.from === 'package') return []
  return [...new Set(await onAll(hosts, architectureOf))].map(architecture => {
    try {
      expectedSha256(cluster, architecture)
      return []
    } catch (error) {
      const { message, details } = toProblem(error)
      return [`${message}. Look it up:`, details.next]
    }
  })
}

/** The certificates and keys on the hosts, each with the file name that `pki.from` expects. */
export const certificateFiles = (members: NamedMember[]) => {
  const { etcd, host } = members[0]!
  const [certificate, key] = clientPairPaths(etcd)
  return [
    { host, path: etcd.settings['trusted-ca-file']!, name: 'client-ca.pem' },
    { host, path: etcd.settings['peer-trusted-ca-file']!, name: 'peer-ca.pem' },
    { host, path: certificate, name: 'admin.pem' },
    { host, path: key, name: 'admin-key.pem' },
    ...members.flatMap(({ name, host, etcd: { settings } }) => [
      { host, path: settings['cert-file']!, name: `${name}-server.pem` },
      { host, path: settings['key-file']!, name: `${name}-server-key.pem` },
      { host, path: settings['peer-cert-file']!, name: `${name}-peer.pem` },
      { host, path: settings['peer-key-file']!, name: `${name}-peer-key.pem` },
    ]),
  ]
}

/** A host has chosen the name. With the folder of another cluster, it would get certificates for that cluster. */
export const takenPkiFolder = ({ inventory }: ClusterSpec, name: string): Problem | false =>
  existsSync(join(inventory.directory, 'pki', name)) &&
  refused(`pki/${name} belongs to another cluster, or to an earlier cluster with the same name`, {
    because: 'the hosts have chosen this name, with their initial-cluster-token',
    next: USE_OWN_FOLDER,
  })

/** Another file would not help if the entry itself is invalid. */
const requireValid = (file: string, entry: string) => {
  try {
    read(`clusters:\n${entry}`, file)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    throw refused('The inventory cannot describe this cluster', {
      because: error.message,
      output: error.details.output ?? entry,
      next: 'change that setting with the tool that set up the cluster, then run the same command again',
    })
  }
}

/** The inventory's text with the entry appended, unless it is there. @throws Problem exit 5 if the result would be invalid */
export const withEntry = (file: string, name: string, yaml: string, before = 'clusters:\n'): string => {
  const indent = /^clusters:.*\n(?:[ \t]*(?:#.*)?\n)*( +)/m.exec(before)?.[1] ?? '  '
  const entry = yaml.replace(/^(?=.)/gm, indent)
  if (before.includes(entry)) return before
  const after = `${before.trimEnd()}\n${entry}`
  const isTaken = attempt(() => read(before, file))?.some(cluster => cluster.name === name)
  if (!isTaken && attempt(() => read(after, file))) return after
  requireValid(file, entry)
  throw refused(`Cannot add the cluster ${name} to ${file}`, {
    because: isTaken
      ? 'the file has a cluster with that name'
      : 'the file is invalid, is not in YAML block style, or already lists these machines',
    output: yaml,
    next: USE_OWN_FOLDER,
  })
}
