import { dirname } from 'node:path'
import { sha256 } from '../../lib/resources/files.ts'
import type { File } from '../../lib/ssh/batch.ts'
import type { HostSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { FILE } from './fake-hosts.ts'

// The files of a simulated machine. Users, packages and units are entries too, such as `user etcd` or `enabled etcd.service`.

type Entry = File & { text?: string }
export type Machine = {
  files: Map<string, Entry>
  /** The files that a rollback restores, by unit. */
  kept?: Map<string, [string, Entry | undefined][]>
  /** The files of an unverified change, as they were at its restart. */
  restartedWith?: [string, Entry | undefined][]
  runs: boolean
  /** More properties, by unit. */
  properties?: Record<string, Record<string, string>>
  /** Properties of etcd.service while it is not active. */
  whileDown?: Record<string, string>
  /** The etcd.yaml that etcd was started with. */
  loaded?: string
  /** What `running_etcd` prints: the arguments, variables and settings of etcd's last start. */
  startedWith?: string[]
  /** The texts of the files at HAProxy's last start or reload. */
  inHaproxy?: [path: string, text?: string][]
  /** The version of the binary that etcd was started with. */
  version?: string
  /** Its URL in the member list. The default comes from the first inventory. */
  peerUrl?: string
  /** The size of the database in bytes. */
  size: number
  /** Free bytes on its only disk. The default is 1 TB. */
  free?: number
}

/**
 * Commands by their first words without options, such as `put_file` or `systemctl stop etcd.service`. The longest key wins.
 * `words` follow the name. A command fails by returning its error message, or the exit code of a timeout. It prints by
 * returning `{ stdout }`.
 */
export type ShellFunctions = Record<
  string,
  (m: Machine, words: string[], host: HostSpec, input: string, ...more: string[]) => unknown
>

/** The result of a command that tests a condition. */
export const holds = (condition: unknown) => (condition ? undefined : '')

/** Creates or replaces an entry. `attributes` are its mode, owner and group. */
export const put = (m: Machine, path: string, attributes: string[], entry: Partial<Entry> = {}) => {
  const [mode = '0644', owner = 'root', group = 'root'] = attributes
  m.files.set(path, { ...FILE, mode, owner, group, ...entry })
}

const keptPaths = (unit?: string) => `/var/lib/etcd-runbooks/kept/${unit}/.paths`

/** The shell functions that change only files. */
export const FILE_FUNCTIONS: ShellFunctions = {
  make_directory: (m, [path, ...rest]) => put(m, path!, rest, { type: 'directory' }),
  put_file: (m, [path, mode, owner, group, sha256], _, text) =>
    put(m, path!, [mode!, owner!, group!], { text, sha256 }),
  put_pair: (m, [path, , mode, owner, group, form], _, certificate, key = '') => {
    const secret = form === 'joined' ? 'tls.pem' : 'tls.key'
    const texts = { 'tls.crt': certificate, [secret]: form === 'joined' ? certificate + key : key }
    const sums = Object.entries(texts).map(([name, text]) => {
      put(m, `${path}/${name}`, name === secret ? [mode!, owner!, group!] : [], {
        text,
        size: text.length,
        sha256: sha256(text),
      })
      return `${sha256(text)}  ${name}\n`
    })
    put(m, `${path}/.sums`, [], { text: sums.join('') })
  },
  set_attributes: (m, [path, mode, owner, group]) =>
    put(m, path!, [], { ...m.files.get(path!), mode: mode!, owner: owner!, group: group! }),
  put_link: (m, [path, target]) => put(m, path!, [], { type: 'link', target }),
  move_verified_binaries: (m, [, directory]) => {
    const programs = ['etcd', 'etcdctl', 'etcdutl']
    for (const name of programs) put(m, `${directory}/${name}`, ['0755'])
    put(m, `${directory}/.manifest`, [], { text: programs.map(name => `${name} 0 0 sum`).join('\n') })
  },
  put_file_as: (m, [user, path, mode, group], _, text) =>
    put(m, path!, [mode!, user!, group!], { text, size: text.length, sha256: sha256(text) }),
  keep_old_as: (m, [unit, , path]) => {
    const kept = m.kept!.get(unit!)!
    if (!kept.some(([one]) => one === path)) kept.push([path!, m.files.get(path!)])
  },
  keep_before: () => {},
  keep_before_as: () => {},
  checked_by: () => {},
  touch: () => {},
  write_bootstrap_marker: (m, [path, text]) => put(m, path!, [], { text }),
  remove_file: (m, [path]) => void m.files.delete(path!),
  keep_old: (m, [unit, ...all]) => {
    // A link to a key pair is simulated as the files below it.
    const below = [...m.files.keys()].filter(path => all.includes(dirname(path)))
    m.kept ??= new Map()
    if (!m.kept.has(unit!))
      m.kept.set(
        unit!,
        [...all, ...below].map(path => [path, m.files.get(path)]),
      )
    m.restartedWith = undefined
    put(m, keptPaths(unit), [])
  },
  mark_restarted: (m, [unit]) => {
    m.restartedWith = m.kept?.get(unit!)?.map(([path]) => [path, m.files.get(path)])
  },
  roll_back: (m, [unit]) => {
    m.restartedWith = undefined
    for (const [path, file] of m.kept?.get(unit!) ?? []) file ? m.files.set(path, file) : m.files.delete(path)
  },
  forget_old: (m, [unit]) => {
    m.kept?.delete(unit!)
    m.restartedWith = undefined
    m.files.delete(keptPaths(unit))
  },
}
