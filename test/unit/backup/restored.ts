import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { backupLook, type Manifest } from '../../../lib/backup/snapshot.ts'
import { renderConfig } from '../../../lib/etcd/config-formats.ts'
import { renderUnit } from '../../../lib/etcd/unit.ts'
import type { Cluster, Host } from '../../../lib/inventory/cluster.ts'
import * as paths from '../../../lib/inventory/paths.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { contextOf } from '../../../lib/run/runbook.ts'
import book from '../../../runbooks/09-restore.ts'
import memberBook from '../../../runbooks/11-members.ts'
import { cluster } from '../etcd/fixture.ts'
import { type Machine, type More, world } from '../world.ts'

const folder = mkdtempSync(join(tmpdir(), 'restored-'))
process.on('exit', () => rmSync(folder, { recursive: true }))

const sha256 = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex')

/** A snapshot of the cluster, whole, with its manifest; another for each minute. */
export const snapshotOf = (minute: number, more: Partial<Manifest> = {}) => {
  const database = Buffer.alloc(4096, `minute ${minute}`)
  const bytes = Buffer.concat([database, Buffer.from(sha256(database), 'hex')])
  const time = `T10${String(minute).padStart(2, '0')}00Z`
  const manifest: Manifest = {
    format: 1,
    file: `demo-etcd1-20261121${time}.db`,
    at: `2026-11-21T10:${String(minute).padStart(2, '0')}:00Z`,
    cluster: 'demo',
    clusterId: '1a',
    member: 'etcd1',
    version: '3.5.33',
    revision: 5,
    hash: 'bc5096d7',
    size: bytes.length,
    sha256: sha256(bytes),
    restored: true,
    ...more,
  }
  const path = join(folder, manifest.file)
  writeFileSync(path, bytes)
  writeFileSync(path.replace(/db$/, 'json'), JSON.stringify(manifest))
  return { path, bytes, manifest }
}

/** Members that serve, with everything that a restore and a return need of them. */
export const restorable = (size = 3, change: (of: Cluster) => void = () => {}) => {
  const demo = cluster()
  demo.members = Array.from(
    { length: size },
    (_, at): Host => ({
      ...demo.members[0]!,
      name: `etcd${at + 1}`,
      machine: `etcd${at + 1}`,
      address: `10.0.0.${at + 11}`,
      peerAddress: `10.0.0.${at + 11}`,
    }),
  )
  demo.backup.fetchTo = mkdtempSync(join(folder, 'fetched-'))
  change(demo)
  /** Backups that members have, by member, and the bytes of any file that is read from a host. */
  const backups = new Map<string, Manifest[]>()
  const contents = new Map<string, Buffer>()
  const play = {
    free: 1e12,
    keys: 3,
    writes: 0,
    /** Members whose etcd exits on restored data. */
    refusing: [] as string[],
  }
  /** What must never happen. */
  const wrong: string[] = []
  /** The cluster as it lists itself: names by data, and those without a vote. */
  const listed = new Map<string, Set<string>>()
  const learners = new Set<string>()
  /** Who has told each cluster its name, at its first start. */
  const named = new Set<string>()

  const dataOf = (host: Host) => paths.dataDirectory(demo, host)
  const machineOf = ({ name }: Host) => w.machines.get(name)!
  const keysOf = (host: Host) => machineOf(host).files.get(`${dataOf(host)}/member`)?.text
  const markOf = (host: Host) => machineOf(host).files.get(paths.restoreMark(demo, host))?.text
  const up = () => demo.members.filter(host => machineOf(host).runs)
  /** Who is in one cluster with it and runs. */
  const besides = (host: Host) => up().filter(other => keysOf(other) === keysOf(host))
  const entry = (text?: string) => ({
    type: 'file' as const,
    mode: '0600',
    owner: 'root',
    group: 'root',
    size: 0,
    modified: 0,
    text,
  })
  const within = ({ files }: Machine, path: string) => [...files].filter(([name]) => paths.within(name, path))
  const has = (m: Machine, path: string) => within(m, path).length > 0
  const remove = (m: Machine, path: string) => {
    for (const [name] of within(m, path)) m.files.delete(name)
  }
  const rename = (m: Machine, from: string, to: string) => {
    const all = within(m, from)
    remove(m, from)
    for (const [path, file] of all) m.files.set(to + path.slice(from.length), file)
  }

  const start = (m: Machine, host: Host) => {
    const member = `${dataOf(host)}/member`
    const settings = m.files.get(paths.configFile)?.text ?? ''
    if (!m.files.has(member)) {
      // An empty one asks those that its settings name.
      const [living] = up().map(keysOf)
      if (!living || !settings.includes('initial-cluster-state: existing')) {
        wrong.push(`${host.name} began anew`)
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
    const mark = JSON.parse(markOf(host) ?? '{}') as { into?: { initialCluster: string } }
    const together = mark.into
      ? demo.members.filter(({ name }) => mark.into!.initialCluster.includes(`${name}=`))
      : []
    if (keys.startsWith('restored') && together.some(other => keysOf(other) !== keys))
      wrong.push(`${host.name} started on half a restore`)
    // One that was left out on purpose finds nobody.
    const isListed = (other: Host) => listed.get(keysOf(other)!)?.has(host.name)
    if (up().some(other => keysOf(other) !== keys && isListed(other)))
      wrong.push(`${host.name} started beside another cluster`)
    m.files.delete(`${paths.restoreStaging(demo, host)}/survivor`)
    named.add(`${keys} ${host.name}`)
    m.runs = true
  }

  const functions: More['functions'] = {
    start_unit: (m, [unit], host) => (unit === paths.UNIT ? start(m, host) : undefined),
    start_or_renew: (m, _, host) => start(m, host),
    until_answering: () => {},
    receive_chunk: (m, [staging, sum]) => void m.files.set(`${staging}/${sum}.part`, entry()),
    complete_copy: (m, [staging, sum]) => rename(m, `${staging}/${sum}.part`, `${staging}/${sum}.db`),
    keep_backup: (m, [from, staging, sum], { name }) => {
      const copy = `${staging}/${sum}.db`
      const isThere = m.files.has(copy) || backups.get(name)?.some(({ sha256 }) => sha256 === sum)
      return isThere ? void m.files.set(copy, entry()) : `${from} is not there any more`
    },
    restore_beside: (m, [staging = '', wal, sum, , ...words]) => {
      m.files.delete(`${staging}/prepared`)
      remove(m, `${staging}/data`)
      if (!m.files.has(`${staging}/${sum}.db`)) return 'there is no copy'
      const value = (option: string) =>
        words.find(word => word.startsWith(`--${option}=`))!.slice(option.length + 3)
      const keys = `restored ${sum} ${value('initial-cluster-token')}`
      listed.set(
        keys,
        new Set(
          demo.members.flatMap(({ name }) => (value('initial-cluster').includes(`${name}=`) ? name : [])),
        ),
      )
      m.files.set(`${staging}/data/member`, entry(keys))
      m.files.set(wal ? `${wal}/0` : `${staging}/data/member/wal`, entry())
      m.files.set(`${staging}/status`, entry('{"revision":5,"totalKey":3}'))
      return undefined
    },
    disable_unit: (m, [unit]) => void m.files.delete(`enabled ${unit}`),
    pause_backups: m => void m.files.set('paused', entry()),
    resume_backups: m => void m.files.delete('paused'),
    stop_member: m => {
      m.runs = false
    },
    keep_aside: (m, [from = '', to = '']) => {
      if (!has(m, `${from}/member`)) return
      return has(m, to) ? `${to} is there already` : rename(m, from, to)
    },
    exchange: (m, [staged = '', data = '', aside = '']) => {
      if (m.runs) return 'it runs'
      if (has(m, staged) && has(m, aside)) return `${aside} is there already`
      if (has(m, staged)) rename(m, data, aside)
      rename(m, staged, data)
      return has(m, data) ? undefined : 'neither is there'
    },
    undo_exchange: (m, [, staged = '', data = '', aside = '', givenUp = ''], host) => {
      if (has(m, aside) || keysOf(host)?.startsWith('restored')) {
        if (m.runs) return `${data} is in use`
        rename(m, data, givenUp)
      }
      rename(m, aside, data)
      return rename(m, staged, givenUp)
    },
    start_previous: (m, [unit], host) => {
      if (!keysOf(host)) return
      w.write(host.name, `enabled ${unit}`, '')
      start(m, host)
    },
    drop_staging: (m, [staging = '']) =>
      has(m, `${staging}/data`) ? 'it was not put into its place' : remove(m, staging),
    switch_in: (m, [from = '', to = '']) => rename(m, from, to),
    save_survivor: (m, [, , staging], { name }) => {
      const { bytes, manifest } = snapshotOf(50, { revision: 9 })
      m.runs = false
      const { sha256, size } = manifest
      contents.set(`${name} survivor.db`, bytes)
      m.files.set(
        `${staging}/survivor`,
        entry(JSON.stringify({ sha256, size, status: { hash: 1, revision: 9, totalKey: 3 } })),
      )
    },
    remove_member: (_, [id = '']) => {
      const name = Buffer.from(id, 'hex').toString()
      for (const all of listed.values()) all.delete(name)
      learners.delete(name)
      const gone = demo.members.find(member => member.name === name)
      if (gone) machineOf(gone).runs = false
    },
    close_connections: (m, [note = '']) => void m.files.set(note, { ...entry('closed'), modified: 1 }),
    promote_member: (_, [id = '']) => void learners.delete(Buffer.from(id, 'hex').toString()),
    must_print: () => {},
    until_ok: (_, words) => {
      const living = keysOf(up()[0]!)!
      const name = words[words.indexOf('add') + 1]!
      if (words.includes('add')) {
        if (learners.size) return 'too many learner members in cluster'
        if ([...listed.get(living)!].some(voter => !w.machines.get(voter)!.runs)) return 'unhealthy cluster'
        named.delete(`${living} ${name}`)
        listed.set(living, (listed.get(living) ?? new Set()).add(name))
        learners.add(name)
      }
      return undefined
    },
  }

  const state = (m: Machine, host: Host): string => {
    const survivor = `${paths.restoreStaging(demo, host)}/survivor`
    return [
      ...(m.files.has(survivor) ? [`survivor ${m.files.get(survivor)!.text}`] : []),
      ...[...m.files.keys()]
        .flatMap(path => /\/([0-9a-f]{64})\.db$/.exec(path)?.[1] ?? [])
        .map(sum => `copy ${sum}`),
      ...(!m.runs && !m.files.has(`enabled ${paths.UNIT}`) ? ['down'] : []),
      `free ${play.free}`,
    ].join('\n')
  }

  const idOf = (name: string) => Buffer.from(name).toString('hex')
  const id = (name: string) => BigInt(`0x${idOf(name)}`).toString()
  const metrics = (host: Host): string | undefined => {
    const peers = besides(host)
    if (!peers.includes(host)) return undefined
    const hasLeader = 2 * peers.length > (listed.get(keysOf(host)!)?.size ?? 0)
    return [
      ...(hasLeader && peers[0] === host ? [memberList(host)] : []),
      `id ${idOf(host.name)}`,
      ...peers.filter(peer => peer !== host).map(({ name }) => `link ${idOf(name)}`),
      `hasLeader ${hasLeader ? 1 : 0}`,
      `isLeader ${peers[0] === host ? 1 : 0}`,
      `isLearner ${learners.has(host.name) ? 1 : 0}`,
      `revision ${(keysOf(host) === 'old' ? 7 : 1e9 + 7) + play.writes}`,
    ].join('\n')
  }

  const headerOf = (host: Host) => ({
    cluster_id: '1',
    member_id: id(host.name),
    revision: 7,
    raft_term: 1,
  })
  /** Who belongs to the cluster of the member on this host. */
  const memberList = (host: Host): string => {
    const keys = keysOf(host)!
    const members = [...(listed.get(keys) ?? [])].map(name => ({
      ID: id(name),
      name: named.has(`${keys} ${name}`) ? name : '',
      peerURLs: [`https://${demo.members.find(member => member.name === name)!.peerAddress}:2380`],
      isLearner: learners.has(name),
    }))
    return JSON.stringify({ header: headerOf(host), members })
  }
  /** What etcdctl says of it: its status, and the others. */
  const answer = (host: Host): string =>
    up().includes(host) && keysOf(host)
      ? [
          'https',
          JSON.stringify([{ Status: { header: headerOf(host), version: '3.5.33', leader: '1' } }]),
          memberList(host),
        ].join('\n')
      : 'none'

  const w = world(demo, {
    functions,
    output: (m, script, host) => {
      if (script.includes('mountpoint')) return state(m, host)
      if (script === backupLook(demo))
        return (backups.get(host.name) ?? []).map(one => JSON.stringify(one)).join('\n')
      if (script.includes('/chosen'))
        return m.files.get(`${paths.restoreStaging(demo, host)}/chosen`)?.text ?? ''
      if (script.includes('--consistency=s')) return JSON.stringify({ count: play.keys || undefined })
      if (script.startsWith('restored_log') && keysOf(host)?.startsWith('restored'))
        return m.files.has(`${dataOf(host)}/member/written`) ? 'written' : 'untouched'
      if (script === '/usr/bin/etcd --version') return m.files.get('/usr/bin/etcd')?.text
      if (script.includes('hashkv'))
        return up()
          .filter(({ address }) => script.includes(`//${address}:`))
          .map(member => JSON.stringify([{ HashKV: { hash: keysOf(member) } }]))
          .join('\n')
      if (script.includes('base64')) {
        const known = [...contents].find(([name]) => script.includes(name.split(' ').at(-1)!))
        return known?.[1].toString('base64') ?? ''
      }
      if (/^etcdctl_at \S+ member list/.test(script)) return memberList(host)
      if (script.startsWith('member_answer')) return answer(host)
      if (script.startsWith('member_status')) return metrics(host)
      return undefined
    },
  })

  const furnish = (host: Host, runs: boolean) => {
    const { name } = host
    w.write(name, paths.binary(demo, 'etcd'), '', '0755')
    for (const pair of ['server', 'peer', 'client'] as const) w.write(name, paths.pair(pair).certificate, 'x')
    w.write(name, paths.unitFile, renderUnit(demo, host))
    w.write(name, 'user etcd', '')
    const text = renderConfig({ cluster: demo, member: host, phase: 'tls' })
    machineOf(host).files.set(paths.configFile, {
      ...entry(text),
      mode: '0640',
      group: paths.ETCD_USER,
      sha256: sha256(Buffer.from(text)),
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
    contents,
    wrong,
    listed,
    learners,
    named,
    keysOf,
    furnish,
    /** What is left beside settings, by member; whatever is named by a run's time is alike. */
    left: () =>
      demo.members.map(host => {
        const { files, runs } = machineOf(host)
        const all = [...files].filter(([path]) => !/^\/(etc|opt)\//.test(path))
        return [`runs: ${runs}`, ...all.map(([path, { text = '' }]) => `${path}: ${text}`)]
          .sort()
          .join('\n')
          .replaceAll(/\d{8}T\d{6}Z/g, 'TIME')
      }),
    /** Every machine that is not off loses its power; what is enabled starts again. */
    reboot: () => {
      for (const m of w.machines.values()) m.runs = false
      for (const host of demo.members) {
        const m = machineOf(host)
        if (m.files.has(`enabled ${paths.UNIT}`)) start(m, host)
      }
    },
    /** 11-members, without the runbooks that its own steps stand among. */
    join: (wanted = demo) =>
      w.go(
        live => memberBook.steps(contextOf(live, parseOptions([]))).filter(({ on }) => on?.length !== 0),
        wanted,
      ),
    /** The runbook with these words behind its name. */
    restore: (words: string[], options: Parameters<typeof w.go>[2] = {}) => {
      const parsed = parseOptions(words, book)
      return w.go(live => book.steps(contextOf(live, parsed)), demo, options)
    },
  })
}
