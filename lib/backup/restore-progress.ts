import type { Command } from '../hosts/actions.ts'
import { sha256 } from '../hosts/files.ts'
import { attempt, type Host, remembered } from '../hosts/host.ts'
import * as paths from '../inventory/paths.ts'
import { quote } from '../show/commands.ts'
import { failed } from '../show/problem.ts'
import type { Manifest } from './snapshot.ts'

// How far a restore is lies beside the data of each member: so whoever goes on needs to know nothing else.

/** As a member of which new cluster a snapshot is restored; the same on all members. */
export type Into = {
  /** Of the snapshot. */
  sha256: string
  /** The new cluster's initial-cluster-token and initial-cluster. */
  token: string
  initialCluster: string
  /** Added to the snapshot's revision, where the version can. */
  bump: number
}

/** Lies there while a member's data is exchanged, as one line of JSON, and is kept afterwards as a record. */
export type Mark = {
  format: 1
  /** What to type to go on, after `zx runbooks/`. */
  again: string
  /** `stopping`: the old data is still in its place, or on the way; `exchanged`: what replaces it is; `giving-up`: rollback. */
  stage: 'stopping' | 'exchanged' | 'giving-up'
  /** Ending of the names under which old data is kept. */
  aside: string
  /** Nothing: the member comes back empty, into a cluster that lives. */
  into?: Into
  /** The cluster of the backup that `latest` meant. Its other backups are of what was given up. */
  latestOf?: string
  /** The revision at which the restored cluster starts. */
  revision?: number
}

const parse = (json = ''): unknown => attempt(() => JSON.parse(json))

const isInto = (value: unknown): value is Into => {
  const { sha256, token, initialCluster, bump } = Object(value)
  return /^[0-9a-f]{64}$/.test(sha256) && token && initialCluster && Number.isSafeInteger(bump)
}

/** The mark in a text, or undefined when it is none. */
export const parseMark = (json = ''): Mark | undefined => {
  const found = parse(json) as Mark | undefined
  const isMark =
    found?.format === 1 &&
    ['stopping', 'exchanged', 'giving-up'].includes(found.stage) &&
    // Becomes part of a path.
    /^\d{8}T\d{6}Z$/.test(found.aside) &&
    (found.into === undefined || isInto(found.into))
  return isMark ? found : undefined
}

/** `20261121T100000Z`: UTC, sortable, and part of a file name. */
export const stampOf = (date: Date): string => `${date.toISOString().slice(0, 19).replace(/[-:]/g, '')}Z`

/** What is known of a copied database; as in a backup's manifest. */
export type Saved = Pick<Manifest, 'sha256' | 'size' | 'revision' | 'hash'>

export const staging = (host: Host): string => paths.restoreStaging(host.cluster, host)

/** Where a member's data lies, and what is restored for it: its log first, if that has a place of its own. */
export const placesOf = (host: Host): { data: string; staged: string }[] => {
  const wal = paths.logDirectory(host.cluster, host)
  return [
    ...(host.cluster.etcd.walBase ? [{ data: wal, staged: `${wal}.restore` }] : []),
    { data: paths.dataDirectory(host.cluster, host), staged: `${staging(host)}/data` },
  ]
}

/** What no file there tells by itself. */
const look = (host: Host): string => {
  const { clientPort, peerPort, dataBase } = host.cluster.etcd
  const data = quote(paths.dataDirectory(host.cluster, host))
  const beside = quote(staging(host))
  return `[ ! ${beside}/survivor -nt ${data}/member/snap/db ] || { printf 'survivor '; head -n 1 ${beside}/survivor; }
for copy in ${beside}/*.db; do [ ! -e "$copy" ] || { copy=\${copy##*/}; echo "copy \${copy%.db}"; }; done
! mountpoint -q ${data} || echo mounted
case $(systemctl show -p ActiveState --value ${paths.UNIT}) in inactive | failed)
  if ! systemctl --quiet is-enabled ${paths.UNIT} &&
    ! ss -Hltn 'sport = :${clientPort} or sport = :${peerPort}' | grep -q . &&
    ! data_in_use ${data}; then echo down; fi ;;
esac
place=${quote(dataBase)}
[ -d "$place" ] || place=/
echo "free $(df --output=avail -B1 "$place" | tail -n 1)"`
}

export const readState = remembered(said => {
  const lines = said.split('\n')
  const rest = (word: string) => lines.find(line => line.startsWith(`${word} `))?.slice(word.length + 1) ?? ''
  const { status, ...survivor } = Object(parse(rest('survivor')))
  return {
    /** sha256 of the whole copies of snapshots that are there. */
    copies: lines.flatMap(line => /^copy ([0-9a-f]{64})$/.exec(line)?.[1] ?? []),
    /** The unit is stopped and disabled, its ports are closed, nobody has its data open. */
    down: lines.includes('down'),
    /** The data directory is a mount point, which can't be renamed. */
    mounted: lines.includes('mounted'),
    /** Bytes free for data. */
    free: Number(rest('free')),
    /** The database of a member without quorum, copied after it was stopped; nothing once it was started again. */
    saved: status
      ? ({ ...survivor, revision: status.revision, hash: status.hash.toString(16) } as Saved)
      : undefined,
  }
})

/** How far a member is; undefined only where its host is out of reach. */
export const stateOf = (host: Host) => {
  const said = host.output(look(host))
  const [prepared, status] = ['prepared', 'status'].map(name => parse(host.text(`${staging(host)}/${name}`)))
  const state = {
    mark: parseMark(host.text(paths.restoreMark(host.cluster, host))),
    /** The last restore that came to its end here. */
    last: parseMark(host.text(paths.restoredMark(host.cluster, host))),
    /** What lies restored beside a member's data, or was already put in its place. */
    prepared: isInto(prepared) ? prepared : undefined,
    /** The restored data still lies beside the old: after it was put back by hand, what was prepared does not. */
    staged: host.file(`${staging(host)}/data/member`) !== undefined,
    /** Of the snapshot, as it was read there. */
    revision: Object(status).revision as number | undefined,
  }
  if (said !== undefined) return { ...state, ...readState(said) }
  if (host.lost) return undefined
  // All are asked before the first answer is missed.
  for (const other of host.cluster.members) other.output(look(other))
  throw failed(`${host.name} does not say whether a restore is under way there`, {
    state: 'nothing was changed since',
    next: 'run the same command again',
  })
}

/** A file that is whole or not there, for root alone. */
export const putText = (path: string, text: string): Command => ({
  call: ['put_file', path, '0600', 'root', 'root', sha256(text)],
  inputs: [text],
})
export const putMark = (host: Host, mark: Mark): Command =>
  putText(paths.restoreMark(host.cluster, host), `${JSON.stringify(mark)}\n`)
