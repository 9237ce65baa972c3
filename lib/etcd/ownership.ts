import { isIP } from 'node:net'
import type { Rule } from '../hosts/actions.ts'
import { MANAGED } from '../hosts/files.ts'
import { attempt, type Host, type LiveCluster, names } from '../hosts/host.ts'
import { byHand } from '../hosts/ssh.ts'
import { addressesOf, interfaceWith } from '../hosts/system.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { dataDirectory, restoreMark, UNIT, unitFile } from '../inventory/paths.ts'
import { commandLine, quote } from '../show/commands.ts'
import { type Problem, refused } from '../show/problem.ts'
import { BOOTSTRAP_SUFFIX } from './discovery.ts'
import { runsWithoutData } from './lost-log.ts'
import { entryOf, hasData, isForming, isUp, type Listed, listed, quorum, status } from './member.ts'
import { optionsOf, textsOn } from './member-files.ts'

/** The command that ends what a restore has begun on a member; a mark that can't be read is none that may be passed by. */
export const unfinishedRestore = (member: Host): string | undefined => {
  const mark = restoreMark(member.cluster, member)
  if (!member.file(mark)) return undefined
  return /"again":"([^"]+)"/.exec(member.text(mark) ?? '')?.[1] ?? '09-restore.ts'
}

/**
 * No member is between its old data and the restored: whatever else is done there could undo half of it. But for the
 * runbook that has begun it.
 */
export const isWholeBut =
  (own?: string): Rule<LiveCluster> =>
  ({ members }) => {
    const open = members.filter(host => ![undefined, own].includes(unfinishedRestore(host)?.split('.')[0]))
    const again = open[0] && unfinishedRestore(open[0])
    if (!again) return
    return refused(`${again.replace(/\.ts.*/, '')} has not come to its end on ${names(open)}`, {
      because:
        'a member between its old data and the restored must not be started or changed by anything else',
      next: `zx runbooks/${again}   # goes on where it ended`,
    })
  }
export const isWhole = isWholeBut()

/** How a database has its cluster's members and version; pages that are free again may have older ones. */
const WRITTEN = '[{]"id":[0-9]+,"peerURLs":[^}]*}|clusterVersion[0-9]+\\.[0-9]+'

/** sed: the value of a setting, as a flag, a variable or in a configuration file; with `peer` before it it is another. */
const settingOf = (key: string): string =>
  `s/^(.*[^-_a-zA-Z])?(--?|ETCD_)?(${key}|${key.toUpperCase().replaceAll('-', '_')})[=: \\"']+([^\\"' ]+).*/`

const TLS = { cacert: 'trusted-ca-file', cert: 'cert-file', key: 'key-file' }

/**
 * Shell text for a host whose member has no data: looks for data of any etcd, wherever a unit there names it by flag,
 * variable or file, also one that was replaced and kept, and where etcd lives if nobody says where.
 */
export const otherLook = ({ etcd }: Cluster): string => `(
units=/etc/systemd/system
set -- $units/*etcd*.service $units/*etcd*.service.before* $units/*etcd*.service.d/*.conf /lib/systemd/system/*etcd*.service
for file in $(sed -nE "s/^EnvironmentFile=-?//p; ${settingOf('config-file')}\\4/p" "$@"); do
  set -- "$@" "$file" "$file".before*
done
places=$(for place in ${quote(etcd.dataBase)} /var/lib/etcd / \\
  $(sed -nE "s/^WorkingDirectory=-?//p; ${settingOf('data-dir')}\\4/p" "$@"); do
  for data in "$place" "$place/default" "$place"/*.etcd; do
    [ ! -d "$data/member" ] || readlink -f "$data"
  done
done | sort -u)
[ "$places" ] || exit 0
printf '%s\\n' "$places" | while IFS= read -r place; do
  printf 'other %s\\n' "$place"
  head -c 16777216 "$place/member/snap/db" | grep -aoE '${WRITTEN}' | sort -u
done
sed -nE "${Object.entries(TLS)
  .map(([option, key]) => `h; ${settingOf(key)}tls --${option}=\\4/p; g`)
  .join('; ')}" "$@"
! find_etcdctl || echo "etcdctl $etcdctl"
) 2>/dev/null`

/**
 * Data of another etcd on a member's host, and what the files there tell of it, from what `otherLook` printed; undefined where
 * there is none. One that runs may have its data where nobody finds it.
 */
export const readOther = (lines: string[], runs = false) => {
  const after = (word: string) =>
    lines.filter(line => line.startsWith(word)).map(line => line.slice(word.length))
  const directories = after('other ')
  if (!directories.length && !runs) return undefined
  const members = after('{').map((line): { name?: string; clientURLs?: string[] } =>
    Object(attempt(() => JSON.parse(`{${line}`))),
  )
  const tls = after('tls ')
  return {
    directories,
    /** The members of its cluster. */
    names: [...new Set(members.flatMap(({ name }) => name || []))].sort(),
    clientUrls: members.flatMap(({ clientURLs = [] }) => clientURLs),
    /** Minor version of its cluster. */
    version: after('clusterVersion').at(-1),
    /** Where it is known. */
    etcdctl: after('etcdctl ')[0],
    /** The options by which etcdctl is let in. */
    tls: Object.keys(TLS).flatMap(option => tls.find(text => text.startsWith(`--${option}=`)) ?? []),
  }
}
type OtherEtcd = NonNullable<ReturnType<typeof readOther>>

/** The command that starts it again, where it has a unit, or had one before ours. */
const startOf = (host: Host): string | undefined => {
  const [before, start] = [`${unitFile}.before`, `systemctl start ${UNIT}`]
  if (host.text(unitFile)?.includes(MANAGED))
    return host.file(before) && `mv ${before} ${unitFile} && systemctl daemon-reload && ${start}`
  return host.unit(UNIT).LoadState === 'loaded' ? start : undefined
}

/** How to go on without losing what another etcd has there, safest first; on all of `hosts` it is alike. */
const waysOn = (hosts: Host[], { directories, clientUrls, etcdctl = 'etcdctl', tls }: OtherEtcd) => {
  const first = hosts[0]!
  const start = startOf(first)
  const runs = /^activ/.test(first.unit(UNIT).ActiveState ?? '')
  const on = `   # on ${names(hosts)}`
  const aside = directories.map(path => commandLine(['mv', `${path}/member`, `${path}/member.old`]))
  if (!runs && !start)
    return `if it is needed, start the etcd that it belongs to, and run this again; if not: ${aside.join(' && ')}${on}`
  const url =
    clientUrls.find(known => known.includes(`//${first.address}:`)) ??
    clientUrls[0] ??
    'http://127.0.0.1:2379'
  const options = [`--endpoints=${url}`, ...(url.startsWith('https:') ? tls : [])]
  const [file, there] = ['old-etcd.db', '/root/old-etcd.db']
  const save = commandLine(['env', 'ETCDCTL_API=3', etcdctl, ...options, 'snapshot', 'save', there])
  return [
    ...(runs
      ? [
          'take it over as it is, with its members, data and certificates:',
          `  zx runbooks/17-adopt.ts --from ${first.address}`,
          'or make a new one, and bring its keys there:',
        ]
      : ['start it again, to save what is in it:', `  ${start}${on}`]),
    'save what is in it; stop its clients before, as the snapshot lacks what they write later:',
    `  ${byHand(first, save)}`,
    `  ${byHand(first, `cat ${there} >${file}`)}`,
    'stop it, and put its data aside; if nobody needs that, begin here:',
    `  ${[`systemctl disable --now ${UNIT}`, ...aside].join(' && ')}${on}`,
    // What was saved would take the place of all that a cluster of ours has which lives already.
    ...(first.cluster.members.some(host => hasData(host) && !isForming(host))
      ? ['then run this again']
      : [
          'make the new cluster, and bring what was saved into it:',
          '  zx runbooks/all.ts --adopt',
          `  zx runbooks/09-restore.ts --snapshot ${file} --foreign`,
        ]),
  ].join('\n')
}

const otherOn = (host: Host): OtherEtcd | undefined => {
  if (hasData(host)) return undefined
  return readOther(
    (host.once(otherLook(host.cluster)) ?? '').split('\n'),
    isUp(host) && !runsWithoutData(host),
  )
}

/** No new cluster begins while data of any etcd lies on one of these members; --adopt does not answer for that. */
export const noOther = (members: Host[]): Problem | undefined => {
  const having = members.filter(otherOn)
  const [first] = having
  if (!first) return
  const told = (what: string, because: string, next: string) =>
    refused(`${names(having)}: ${what}`, { because, next })
  const other = otherOn(first)!
  const { directories, version } = other
  const own = optionsOf(first)?.['data-dir']
  if (own && directories.includes(own))
    return told(
      'the inventory has another place for its data',
      `that lies in ${own}, and in the new place etcd would begin without it`,
      "correct etcd.dataBase, or the member's name, in the inventory",
    )
  const whose = [other.names.length && `of ${other.names.join(', ')}`, version && `version ${version}`]
  const known = whose.filter(Boolean).join(', ')
  return told(
    directories.length
      ? `${directories.join(' and ')} holds the data of another etcd`
      : `${UNIT} runs an etcd whose data is somewhere else`,
    `${known && `${known}; `}no new one begins beside it`,
    waysOn(having, other),
  )
}

/** Where Kubernetes distributions keep an etcd of their own. */
export const KUBERNETES: Record<string, string> = {
  '/etc/kubernetes/manifests/etcd.yaml': 'kubeadm runs an etcd here as a static pod',
  '/var/lib/rancher/k3s/server/db/etcd': 'k3s has an etcd of its own here',
  '/var/lib/rancher/rke2/server/db/etcd': 'rke2 has an etcd of its own here',
}

/** `PID NETWORK PROGRAM CGROUP` of each etcd outside of etcd.service; the first line is our own network. */
const PROCESSES = `readlink /proc/self/ns/net
for comm in /proc/[0-9]*/comm; do
  read -r name <"$comm" && [ "$name" = etcd ] || continue
  of=\${comm%/comm}
  cgroup=$(tail -n 1 "$of/cgroup")
  case $cgroup in *:/system.slice/${UNIT}) ;; *) echo "\${of#/proc/} $(readlink "$of/ns/net") $(readlink "$of/exe") $cgroup" ;; esac
done`

/** Each etcd on a host that these runbooks did not start; one in a container may have a network of its own. */
export const otherProcesses = (host: Host): { pid: string; what: string; isHere: boolean }[] => {
  const [here, ...processes] = (host.output(PROCESSES) ?? '').split('\n')
  return processes.flatMap(line => {
    const [pid = '', network, program, cgroup = ''] = line.split(' ')
    // In a container the service's own may be of a longer cgroup.
    if (pid === host.unit(UNIT).MainPID) return []
    const what = [`pid ${pid}`, program, cgroup.split('/').at(-1)].filter(Boolean).join(', ')
    return [{ pid, what, isHere: network === here }]
  })
}

/** No other etcd runs on a host where it would meet ours. */
export const noOtherProcess = (host: Host): Problem[] =>
  otherProcesses(host)
    .filter(({ isHere }) => isHere)
    .map(({ pid, what }) =>
      refused(`${host.name}: another etcd runs there (${what})`, {
        because: 'these runbooks did not set it up, and somebody may depend on it',
        next: `systemctl status ${pid}   # on ${host.name}, shows what it is; use another machine for this member, or save what is in it (etcdctl snapshot save) before you remove it`,
      }),
    )

/** The cluster is still called what its members were set up as: folders, certificates and backups go by its name. */
export const isRenamed = ({ members, name, etcd }: LiveCluster): Problem | undefined => {
  /** Undefined where these runbooks did not write its settings, too. */
  const before = (host: Host) =>
    hasData(host) && Object.values(textsOn(host)).some(text => text?.includes(MANAGED))
      ? optionsOf(host)?.['initial-cluster-token']?.replace(BOOTSTRAP_SUFFIX, '')
      : undefined
  const other = members.find(host => (before(host) ?? etcd.token) !== etcd.token)
  if (!other) return
  return refused(`${other.name} was set up as a member of ${before(other)}, not of ${etcd.token}`, {
    host: `${other.name} (${other.address})`,
    because: `its initial-cluster-token says so, which is the cluster's name unless etcd.token is set`,
    next: `correct the name in the inventory, or its addresses; if ${name} is to be the new name of that cluster: etcd.token: ${before(other)}, and move its folder in pki/ along`,
  })
}

/** Data on these members is their own, as their settings say, and no other etcd's lies elsewhere: that is never touched. */
export const ownData = (members: Host[]): Problem | undefined =>
  noOther(members) ?? members.flatMap(host => foreignData(host) ?? [])[0]

const foreignData = (host: Host): Problem | undefined => {
  const directory = dataDirectory(host.cluster, host)
  const config = optionsOf(host)
  if (!hasData(host) || isForming(host)) return
  if (config?.name === host.name && config['data-dir'] === directory) return
  return refused(
    `${directory} on ${host.name} holds the data of an etcd that these runbooks did not set up`,
    {
      host: `${host.name} (${host.address})`,
      because: config
        ? `its configuration says name ${config.name}, data-dir ${config['data-dir']}`
        : 'no configuration of ours belongs to it',
      state: 'it was neither changed nor started',
      next: `if it is needed, save what is in it first: start the etcd that it belongs to, and etcdctl snapshot save
if not, rename it on the host: mv ${directory} ${directory}.old`,
    },
  )
}

const isOf =
  ({ members }: Listed) =>
  (host: Host) =>
    members.some(({ id }) => id === status(host)?.id)

/**
 * A majority was cut off from the addresses by which the members know each other, and the list of these can only be changed
 * by a cluster that serves.
 */
const isAstray = ({ members }: LiveCluster): Problem | undefined => {
  const astray = members.flatMap(host => {
    const [url = ''] = (optionsOf(host)?.['initial-advertise-peer-urls'] ?? '').split(',')
    const before = URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : ''
    const isGone =
      isIP(before) > 0 &&
      before !== host.peerAddress &&
      !addressesOf(host).some(({ address }) => address === before)
    return hasData(host) && isGone && !status(host) ? [{ host, before }] : []
  })
  if (astray.length < quorum(members.length)) return
  return refused(
    `${names(astray.map(({ host }) => host))} lost the addresses by which the members know each other`,
    {
      because: 'no majority finds together at new ones; once it serves, it moves there one member at a time',
      next: [
        'give each its old address back beside the new one, on an interface where the others reach it:',
        ...astray.map(
          ({ host, before }) =>
            `ip address add ${before}/24 dev ${interfaceWith(host, host.peerAddress) ?? 'eth0'}   # on ${host.name}`,
        ),
        'then zx runbooks/11-members.ts, and take them away again',
      ].join('\n'),
    },
  )
}

/** What answers on the members is one cluster. */
export const isOne = (cluster: LiveCluster): Problem | undefined => {
  const astray = isAstray(cluster)
  if (astray) return astray
  const all = listed(cluster)
  if (new Set(all.map(({ id }) => id)).size < 2) return
  return refused('The members belong to different clusters', {
    output: all.map(each => `cluster ${each.id}: ${names(cluster.members.filter(isOf(each)))}`).join('\n'),
    next: 'find out which one is right (etcdctl member list on each), save what the other has (etcdctl snapshot save), and only then move its data directory aside by hand',
  })
}

/** The same, and it has the very members that the inventory lists. */
export const isAsListed = (cluster: LiveCluster): Problem | undefined => {
  const { members } = cluster
  const [list] = listed(cluster)
  const several = isOne(cluster)
  if (!list || several) return several
  // Found in DNS, one that has not started yet has a number for a name.
  const isNew = members.some(isForming)
  const strangers = list.members.filter(
    ({ name, clientUrls }) =>
      name && !(isNew && !clientUrls.length) && !members.some(member => member.name === name),
  )
  const missing = members.filter(host =>
    status(host) ? !isOf(list)(host) : hasData(host) && !isForming(host) && !entryOf(host, list.members),
  )
  if (!strangers[0] && !missing[0]) return
  return refused(
    strangers[0]
      ? `The cluster has a member ${strangers.map(({ name }) => name).join(', ')} that the inventory does not list`
      : `${names(missing)} is not a member of the cluster that the inventory describes`,
    {
      output: list.members
        .map(({ name, id, peerUrls }) => `${id} ${name || '(not started)'} ${peerUrls.join(',')}`)
        .join('\n'),
      next: strangers[0]
        ? 'zx runbooks/11-members.ts lets it leave; or add it to the inventory'
        : 'zx runbooks/11-members.ts puts its data aside, and lets it join empty',
    },
  )
}
