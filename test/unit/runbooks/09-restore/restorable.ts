import { basename } from 'node:path'
import { sha256 } from '../../../../lib/resources/files.ts'
import book from '../../../../runbooks/09-restore.ts'
import memberBook from '../../../../runbooks/11-members.ts'
import { listManifests, type Manifest } from '../../../../runbooks/etcd/backup/manifest.ts'
import { renderConfig } from '../../../../runbooks/etcd/config/formats.ts'
import { renderUnit } from '../../../../runbooks/etcd/config/unit.ts'
import type { ClusterSpec, HostSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../runbooks/etcd/inventory/paths.ts'
import { caExists, caPaths } from '../../../../runbooks/etcd/pki/ca.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { dataFunctions, entry, has, rename } from '../../../simulation/data-functions.ts'
import type { Machine } from '../../../simulation/machine.ts'
import { type More, simulate } from '../../../simulation/simulation.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { TLS_ANSWERS } from './tls-answers.ts'

const onlyMembers: typeof memberBook = {
  ...memberBook,
  script: run =>
    memberBook.script({
      ...run,
      include: async () => {},
      connect: host => run.connect({ ...host, machine: host.name }),
    }),
}

/** A serving cluster whose simulation follows each member's data, for 09-restore and 11-members. */
export const restorable = (size = 3, change: (of: ClusterSpec) => void = () => {}, more: More = {}) => {
  const demo = cluster()
  demo.members = Array.from(
    { length: size },
    (_, at): HostSpec => ({
      ...demo.members[0]!,
      name: `etcd${at + 1}`,
      machine: `etcd${at + 1}`,
      address: `10.0.0.${at + 11}`,
      peerAddress: `10.0.0.${at + 11}`,
    }),
  )
  demo.backup.fetchTo = temporaryFolder()
  change(demo)
  /** The backups of each member, and the content of files that can be fetched. */
  const backups = new Map<string, Manifest[]>()
  const contents = new Map<string, Buffer>()
  const play = {
    keys: 3,
    writes: 0,
    /** Bytes of the database. */
    used: 20480,
    /** Members whose etcd exits on restored data. */
    refusing: [] as string[],
    /** A dead member whose link stays in the metrics. */
    staleLink: undefined as HostSpec | undefined,
    /** The last error in the journal of every member. */
    journal: '',
    loggedClusterId: '',
    /** The revision in the database of a survivor, if it is not 9. */
    survivorRevisions: {} as Record<string, number>,
    /** The hash of each member's keys. Without it, a member cannot be compared. */
    hashes: {} as Record<string, number | undefined>,
    /** Members that the member list has at localhost. */
    onLocalhost: [] as string[],
  }
  /** Safety violations. Tests expect none. */
  const wrong: string[] = []
  /** The member list of each cluster. A cluster is identified by its keys. */
  const listed = new Map<string, Set<string>>()
  const learners = new Set<string>()
  /** A member gets its name in the list at its first start. */
  const named = new Set<string>()

  const dataOf = (host: HostSpec) => paths.dataDirectory(demo, host)
  const machineOf = ({ name }: HostSpec) => w.machines.get(name)!
  const keysOf = (host: HostSpec) => machineOf(host).files.get(`${dataOf(host)}/member`)?.text
  const markerOf = (host: HostSpec) => machineOf(host).files.get(paths.operationMarker(demo, host))?.text
  const up = () => demo.members.filter(host => machineOf(host).runs)
  /** The running members of this host's cluster. */
  const runningPeers = (host: HostSpec) => up().filter(other => keysOf(other) === keysOf(host))

  const start = (m: Machine, host: HostSpec) => {
    const member = `${dataOf(host)}/member`
    const settings = m.files.get(paths.configFile)?.text ?? ''
    if (!m.files.has(member)) {
      // An empty member gets its keys from the running cluster.
      const [living] = up().map(keysOf)
      if (!living || !settings.includes('initial-cluster-state: existing')) {
        wrong.push(`${host.name} bootstrapped a new cluster`)
        return
      }
      if (!listed.get(living)?.has(host.name)) wrong.push(`${host.name} joined without being asked to`)
      m.files.set(member, entry(living))
      m.files.set(`${member}/wal`, entry())
    }
    const keys = keysOf(host)!
    if (keys.startsWith('restored')) {
      if (play.refusing.includes(host.name)) return
      m.files.set(`${member}/written`, entry())
    }
    const mark = JSON.parse(markerOf(host) ?? '{}') as { newCluster?: { initialCluster: string } }
    const together = mark.newCluster
      ? demo.members.filter(({ name }) => mark.newCluster!.initialCluster.includes(`${name}=`))
      : []
    if (keys.startsWith('restored') && together.some(other => keysOf(other) !== keys))
      wrong.push(`${host.name} started on half a restore`)
    // A member that --without left out is not listed, so it does no harm.
    const isListed = (other: HostSpec) => listed.get(keysOf(other)!)?.has(host.name)
    if (up().some(other => keysOf(other) !== keys && isListed(other)))
      wrong.push(`${host.name} started beside another cluster`)
    m.files.delete(`${paths.restoreStaging(demo, host)}/survivor`)
    named.add(`${keys} ${host.name}`)
    m.runs = true
  }

  const etcdutl = (m: Machine, [, verb, copy = '', ...words]: string[]) => {
    if (copy.endsWith('survivor.db')) return
    if (!m.files.has(copy)) return 'there is no copy'
    if (verb === 'status') return { stdout: '{"revision":5}' }
    const flag = (name: string) => words.find(word => word.startsWith(`--${name}=`))?.slice(name.length + 3)
    const keys = `restored ${basename(copy, '.db')} ${flag('initial-cluster-token')}`
    listed.set(keys, new Set(flag('initial-cluster')!.match(/\w+(?==)/g)))
    m.files.set(`${flag('data-dir')}/member`, entry(keys))
    m.files.set(flag('wal-dir') ?? `${flag('data-dir')}/member/wal`, entry())
  }

  const addLearner = (name: string) => {
    const living = keysOf(up()[0]!)!
    if (play.onLocalhost.length) wrong.push(`${name} was added, but cannot reach its peers`)
    if (learners.size) return 'too many learner members in cluster'
    if ([...listed.get(living)!].some(voter => !w.machines.get(voter)!.runs)) return 'unhealthy cluster'
    named.delete(`${living} ${name}`)
    listed.set(living, (listed.get(living) ?? new Set()).add(name))
    learners.add(name)
  }

  const functions: More['functions'] = {
    ...dataFunctions,
    'systemctl start etcd.service': (m, _, host) => m.runs || start(m, host),
    pin_backup: (m, [from, staging, sum], { name }) => {
      const copy = `${staging}/${sum}.db`
      const isThere = m.files.has(copy) || backups.get(name)?.some(({ sha256 }) => sha256 === sum)
      return isThere ? void m.files.set(copy, entry()) : `${from} is not there any more`
    },
    [paths.binary(demo, 'etcdutl')]: etcdutl,
    [paths.binary(demo, 'etcdctl')]: etcdutl,
    undo_exchange: (m, [, staged = '', data = '', aside = '', givenUp = ''], host) => {
      if (has(m, aside) || keysOf(host)?.startsWith('restored')) {
        if (m.runs) return `${data} is in use`
        rename(m, data, givenUp)
      }
      rename(m, aside, data)
      return rename(m, staged, givenUp)
    },
    save_survivor: (m, [, staging], { name }) => {
      const revision = play.survivorRevisions[name] ?? 9
      const { bytes, manifest } = snapshotOf(41 + revision, { revision })
      const { sha256, size } = manifest
      contents.set(`${staging}/survivor.db`, bytes)
      m.files.set(
        `${staging}/survivor`,
        entry(JSON.stringify({ sha256, size, status: { hash: 1, revision, totalKey: 3 } })),
      )
    },
    retry_unless: (_, words) => {
      if (words.includes('add') && !words.includes('--learner'))
        return 'a member without data would count towards quorum'
      if (words.includes('add')) return addLearner(words[words.indexOf('add') + 1]!)
      const name = Buffer.from(words.at(-1)!, 'hex').toString()
      if (words.includes('promote')) learners.delete(name)
      if (!words.includes('remove')) return
      for (const all of listed.values()) all.delete(name)
      learners.delete(name)
      const gone = demo.members.find(member => member.name === name)
      if (gone) machineOf(gone).runs = false
    },
    'etcdctl member update': (_, __, { name }) => {
      play.onLocalhost = play.onLocalhost.filter(other => other !== name)
    },
    must_print: () => {},
    until_ok: () => {},
  }

  const idOf = (name: string) => Buffer.from(name).toString('hex')
  const id = (name: string) => BigInt(`0x${idOf(name)}`).toString()
  const metrics = (host: HostSpec): string | undefined => {
    const peers = runningPeers(host)
    if (!peers.includes(host)) return undefined
    const hasLeader = 2 * peers.length > (listed.get(keysOf(host)!)?.size ?? 0)
    return [
      ...(hasLeader && peers[0] === host ? [memberList(host)] : []),
      `id ${idOf(host.name)}`,
      ...peers.filter(peer => peer !== host).map(({ name }) => `link ${idOf(name)}`),
      ...(play.staleLink ? [`link ${idOf(play.staleLink.name)}`] : []),
      `version ${demo.etcd.version}`,
      `hasLeader ${hasLeader ? 1 : 0}`,
      `size ${play.used}`,
      `used ${play.used}`,
      `keys ${play.keys}`,
      `isLeader ${peers[0] === host ? 1 : 0}`,
      `isLearner ${learners.has(host.name) ? 1 : 0}`,
      `revision ${(keysOf(host) === 'old' ? 7 : 1e9 + 7) + play.writes}`,
    ].join('\n')
  }

  const headerOf = (host: HostSpec) => ({
    cluster_id: '1',
    member_id: id(host.name),
    revision: 7,
    raft_term: 1,
  })
  /** The output of `etcdctl member list -w json`. */
  const memberList = (host: HostSpec): string => {
    const keys = keysOf(host)!
    const members = [...(listed.get(keys) ?? [])].map(name => ({
      ID: id(name),
      name: named.has(`${keys} ${name}`) ? name : '',
      peerURLs: [
        `https://${play.onLocalhost.includes(name) ? 'localhost' : demo.members.find(member => member.name === name)!.peerAddress}:2380`,
      ],
      clientURLs: [`https://${demo.members.find(member => member.name === name)!.address}:2379`],
      isLearner: learners.has(name),
    }))
    return JSON.stringify({ header: headerOf(host), members })
  }
  /** The scheme, the endpoint status and the member list. */
  const answer = (host: HostSpec): string =>
    up().includes(host) && keysOf(host)
      ? [
          'https',
          JSON.stringify([{ Status: { header: headerOf(host), version: '3.5.33', leader: '1' } }]),
          memberList(host),
        ].join('\n')
      : 'none'

  // Only a restore and a join after its guards see the placeholders of `furnish` as valid certificates. Other runbooks would need their CA in pki/.
  let isRestore = false
  let isAdmitting = false
  const tlsAnswer = (host: HostSpec, query: string): unknown => {
    const isPlaceholder = machineOf(host)?.files.get(paths.pair('server').certificate)?.text === 'x'
    const joinsWithoutCa = isAdmitting && !caExists(caPaths(demo, 'client'))
    if (query.includes('base64') && machineOf(host)?.files.has(paths.revokedFile)) return
    return isPlaceholder && (isRestore || joinsWithoutCa) ? TLS_ANSWERS[query] : undefined
  }

  const w = simulate(demo, {
    query: (host, query) => more.query?.(host, query) ?? tlsAnswer(host, query),
    functions: { ...functions, ...more.functions },
    onEvent: event => {
      if (event.event === 'step-start') isAdmitting ||= / (any old data|as a learner)$/.test(event.title)
      more.onEvent?.(event)
    },
    output: (m, script, host) => {
      const staged = (name: string) => m.files.get(`${paths.restoreStaging(demo, host)}/${name}`)?.text
      if (script.startsWith('last_start')) return play.journal
      if (script.includes('"cluster-id"')) return play.loggedClusterId
      if (script.startsWith('test -e ') && m.files.has(script.slice(8))) return ''
      if (script.startsWith('saved_survivor')) return staged('survivor')
      if (script === listManifests(demo))
        return (backups.get(host.name) ?? []).map(one => JSON.stringify(one)).join('\n')
      if (script.startsWith('chosen_backup')) return staged('chosen')
      if (script.includes('--consistency=s'))
        return JSON.stringify({ header: {}, count: play.keys || undefined })
      if (script.startsWith('restored_wal') && keysOf(host)?.startsWith('restored'))
        return m.files.has(`${dataOf(host)}/member/written`) ? 'written' : 'untouched'
      if (script.startsWith('/usr/bin/etcd --version')) return m.files.get('/usr/bin/etcd')?.text
      if (script.includes('hashkv') && m.runs)
        return JSON.stringify([{ HashKV: { hash: play.hashes[host.name] ?? keysOf(host) } }])
      if (/^cat \S+\.db$/.test(script)) {
        const known = [...contents].find(([name]) => script.includes(name))
        return known?.[1].toString('latin1') ?? ''
      }
      if (script.startsWith('etcdctl member list')) return memberList(host)
      if (script.startsWith('query_endpoint')) return answer(host)
      if (script.startsWith('member_status')) return metrics(host)
      const deadPort = `${play.staleLink?.peerAddress}/2380`
      if (script === `probe_ports ${deadPort}`) return `${deadPort} filtered`
      return more.output?.(m, script, host)
    },
  })

  const { run } = w
  w.run = (books, ...rest) => {
    isRestore = Object(books).name === book.name
    isAdmitting = false
    return run(books, ...rest)
  }

  const furnish = (host: HostSpec, runs: boolean) => {
    const { name } = host
    w.write(name, paths.binary(demo, 'etcd'), '', '0755')
    for (const pair of ['server', 'peer', 'client'] as const) w.write(name, paths.pair(pair).certificate, 'x')
    w.write(name, paths.unitFile, renderUnit(demo, host))
    for (const account of ['user etcd', 'group etcd']) w.write(name, account, '')
    const text = renderConfig({ cluster: demo, member: host, phase: 'tls' })
    machineOf(host).files.set(paths.configFile, {
      ...entry(text),
      mode: '0640',
      group: paths.ETCD_USER,
      sha256: sha256(text),
    })
    if (!runs) return
    w.write(name, `enabled ${paths.UNIT}`, '')
    w.write(name, `${dataOf(host)}/member`, 'old')
    named.add(`old ${name}`)
    w.write(name, `${dataOf(host)}/member/wal`, '')
    machineOf(host).runs = true
  }
  for (const host of demo.members) furnish(host, true)
  listed.set('old', new Set(demo.members.map(({ name }) => name)))

  return Object.assign(play, {
    ...w,
    cluster: demo,
    backups,
    wrong,
    listed,
    learners,
    named,
    keysOf,
    memberList,
    furnish,
    /** The state of each member as text, without settings and timestamps. */
    left: () =>
      demo.members.map(host => {
        const { files, runs } = machineOf(host)
        const all = [...files].filter(([path]) => !/^\/(etc|opt)\//.test(path))
        return [`runs: ${runs}`, ...all.map(([path, { text = '' }]) => `${path}: ${text}`)]
          .sort()
          .join('\n')
          .replaceAll(/\d{8}T\d{6}Z|[\d-]{10} \d\d:\d\d UTC/g, 'TIME')
      }),
    /** Calls `happen` while --confirm asks about the step whose title starts with these words. */
    onConfirm: (title: string, happen: () => void) =>
      w.onAsked(() => {
        if (w.events.findLast(event => event.event === 'step-start')?.title.startsWith(title)) happen()
      }),
    /** Adds a backup that can be fetched from this member. */
    addBackup: (name: string, { manifest, bytes }: ReturnType<typeof snapshotOf>) => {
      backups.set(name, [...(backups.get(name) ?? []), manifest])
      contents.set(`${manifest.sha256}.db`, bytes)
    },
    /** Whether all members have the keys of this snapshot. */
    holds: ({ sha256 }: Manifest) => demo.members.every(host => keysOf(host)?.includes(sha256)),
    /** Reboots all machines. Enabled units start again. */
    reboot: () => {
      for (const m of w.machines.values()) m.runs = false
      for (const host of demo.members) {
        const m = machineOf(host)
        if (m.files.has(`enabled ${paths.UNIT}`)) start(m, host)
      }
    },
    /** Runs 11-members without the runbooks that it includes. */
    join: (inventory = demo, words: string[] = []) => w.run(onlyMembers, words, inventory),
    /** Runs 09-restore with these arguments. */
    restore: (words: string[]) => w.run(book, words),
  })
}
