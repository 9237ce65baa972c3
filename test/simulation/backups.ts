import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MANAGED, sha256 } from '../../lib/resources/files.ts'
import type { Manifest } from '../../runbooks/etcd/backup/manifest.ts'
import { backupProgramValues, metricsProgramValues } from '../../runbooks/etcd/backup/service.ts'
import { template } from '../../runbooks/etcd/config/template.ts'
import type { ClusterSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { copyState } from '../../runbooks/etcd/inventory/paths.ts'
import { cluster, member } from './cluster-spec.ts'
import { temporaryFolder } from './temporary-folder.ts'

/** The bytes of a snapshot of this database. */
export const withChecksum = (database: Buffer | string): Buffer =>
  Buffer.concat([Buffer.from(database), Buffer.from(sha256(database), 'hex')])

/** The manifest of a snapshot with this content, saved at a time such as `06:30`. */
export const manifestAt = (
  time: string,
  rest: Partial<Manifest> = {},
  content: Buffer = withChecksum('keys'),
): Manifest => ({
  format: 1,
  file: `demo-etcd1-20261121T${time.replace(':', '')}00Z.db`,
  at: `2026-11-21T${time}:00Z`,
  cluster: 'demo',
  clusterId: 'cdf818194e3a8c32',
  member: 'etcd1',
  version: '3.5.33',
  revision: 1_000_000_401,
  hash: 'bc50e397',
  size: content.length,
  sha256: content.subarray(-32).toString('hex'),
  restored: true,
  ...rest,
})

const root = temporaryFolder()

/** Writes a valid snapshot with its manifest. Each minute after 10:00 gives different content. */
export const snapshotOf = (minute: number, more: Partial<Manifest> = {}, directory = temporaryFolder()) => {
  const bytes = withChecksum(Buffer.alloc(4096, `minute ${minute}`))
  const time = `10:${String(minute).padStart(2, '0')}`
  const manifest = manifestAt(time, { clusterId: '1a', revision: 5, ...more }, bytes)
  const path = join(directory, manifest.file)
  writeFileSync(path, bytes)
  writeFileSync(path.replace(/db$/, 'json'), JSON.stringify(manifest))
  return { path, bytes, manifest }
}

export const SHELLS = ['dash', 'busybox sh', 'bash --posix']

const executable = (path: string, text: string) => {
  mkdirSync(join(path, '..'), { recursive: true })
  writeFileSync(path, text, { mode: 0o700 })
}

// Imitates etcd 3.5. A snapshot is 4096 bytes and their SHA-256. Only a complete snapshot can be restored.
const FAKE = `#!/bin/sh
here=\${0%/*}
printf '%s\\n' "\${0##*/} $*" >>"$here/calls"
case " $* " in *" --endpoints=https:"*) [ -e "$here/tls" ] || { echo 'not TLS' >&2; exit 1; } ;; esac
for last; do :; done
case "$*" in
  *"endpoint status"*)
    [ ! -e "$here/down" ] || { echo 'context deadline exceeded' >&2; exit 1; }
    echo '[{"Endpoint":"x","Status":{"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":4,"raft_term":2},"version":"3.5.33","dbSize":24576,"leader":10276657743932975437,"raftIndex":7}}]' ;;
  *--user=*) [ ! -e "$here/auth" ] || { echo 'Error: etcdserver: authentication failed' >&2; exit 1; } ;;
  *" get "*)
    key=YQ==
    [ ! -e "$here/long-key" ] || key=$(head -c 1400000 /dev/zero | base64 -w 0)
    printf '{"header":{"revision":4},"kvs":[{"key":"%s"}],"more":true,"count":3}\\n' "$key" ;;
  *"snapshot save"*)
    [ ! -e "$here/refuses" ] || { echo 'no space left on device' >&2; exit 1; }
    head -c 4096 /dev/zero >"$last"
    sha256sum <"$last" | cut -c1-64 | sed 's/../\\\\x&/g' >"$here/sum"
    /usr/bin/printf "$(cat "$here/sum")" >>"$last"
    [ ! -e "$here/flips" ] || printf x | dd of="$last" bs=1 seek=99 conv=notrunc 2>/dev/null
    [ ! -e "$here/cuts" ] || head -c 4096 "$last" >"$last.cut" && [ ! -e "$here/cuts" ] || mv "$last.cut" "$last" ;;
  *"snapshot restore"*)
    cmp -s -n 4096 "$3" /dev/zero || { echo 'Error: expected sha256 [1], got [2]' >&2; exit 1; }
    [ ! -e "$here/unrestorable" ] || { mkdir -p "$last/member"; echo 'Error: invalid freelist page' >&2; exit 1; }
    [ ! -e "$here/crashes" ] || { printf '%s\\n' 'fatal error: out of memory' '' 'goroutine 1 [running]:' a b c >&2; exit 2; }
    mkdir -p "$last/member" ;;
  *"snapshot status"*) echo '{"hash":3159417751,"revision":4,"totalKey":9,"totalSize":24576}' ;;
esac
`

/** A member's host in a folder: the rendered program, its snapshots' directory, and programs in the place of etcd's. */
export const host = (
  backup: Partial<ClusterSpec['backup']> = {},
  change: (of: ClusterSpec) => void = () => {},
) => {
  const place = mkdtempSync(join(root, 'host-'))
  const of = cluster({}, [member('etcd1', '127.0.0.1')])
  of.install.directory = join(place, 'opt')
  of.backup = { ...of.backup, directory: join(place, 'backups'), ...backup }
  change(of)
  const directory = join(of.backup.directory, of.name)
  const bin = join(of.install.directory, of.etcd.version)
  const tools = join(place, 'tools')
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  mkdirSync(tools)
  for (const name of ['etcdctl', 'etcdutl']) executable(join(bin, name), FAKE)
  const script = join(place, 'etcd-backup')
  const etc = join(place, 'etc')
  const ssl = join(etc, 'ssl')
  const program = template('etcd-backup.sh', backupProgramValues(of, of.members[0]!))
  executable(script, program.replaceAll('/etc/etcd', etc))
  const metrics = template('etcd-backup-metrics.sh', metricsProgramValues(of, of.members[0]!))
  executable(`${script}-metrics`, metrics.replaceAll('/etc/etcd', etc).replace(copyState, place))
  const listenOn = (url: string) =>
    executable(
      join(etc, 'etcd.yaml'),
      `# ${MANAGED}\n# listen-client-urls: http://old\nlisten-client-urls: ${url}\n`,
    )
  listenOn('http://127.0.0.1:2379')
  return {
    place,
    directory,
    bin,
    ssl,
    script,
    listenOn,
    /** Puts a program in front of the host's own. */
    tool: (name: string, text: string) => executable(join(tools, name), `#!/bin/sh\n${text}\n`),
    /** Switches on a behaviour of the fake etcdctl, such as `down`. */
    behave: (name: string) => writeFileSync(join(bin, name), ''),
    /** Puts both halves of a backup there, by its time such as 20261121T062529Z. */
    seed: (stamp: string, name = 'demo-etcd1') => {
      for (const suffix of ['db', 'json']) writeFileSync(join(directory, `${name}-${stamp}.${suffix}`), '{}')
    },
    files: () => readdirSync(directory).filter(name => !['.lock', '.copied'].includes(name)),
    has: (name: string) => existsSync(join(directory, name)),
    /** As the services do when they end. */
    writeMetrics: () => spawnSync(`${script}-metrics`, { encoding: 'utf8' }),
    run: (words: string[] = [], shell = ['dash'], env: Record<string, string> = {}) =>
      spawnSync(shell[0]!, [...shell.slice(1), script, ...words], {
        encoding: 'utf8',
        env: { ...process.env, PATH: `${tools}:/usr/sbin:/usr/bin:/sbin:/bin`, ...env },
      }),
  }
}
