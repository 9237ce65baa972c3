import { sha256 } from '../../../lib/resources/files.ts'
import type { File } from '../../../lib/ssh/batch.ts'
import type { HostSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { FILE } from './fake-hosts.ts'

// The files of a simulated machine. Users and enabled units are entries too, such as `user etcd`.

type Entry = File & { text?: string }
export type Machine = {
  files: Map<string, Entry>
  /** The files that a rollback restores. */
  kept?: Map<string, Entry | undefined>
  runs: boolean
  /** Properties of etcd.service while it is not active. */
  whileDown?: Record<string, string>
  /** The etcd.yaml that etcd was started with. */
  loaded?: string
  /** The version of the binary that etcd was started with. */
  version?: string
  /** The size of the database in bytes. */
  size: number
  /** Free bytes on its only disk. The default is 1 TB. */
  free?: number
}

/** Shell functions by name. A function fails by returning its error message, or the exit code of a timeout. */
export type ShellFunctions = Record<
  string,
  (m: Machine, words: string[], host: HostSpec, input: string, ...more: string[]) => unknown
>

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
        sha256: sha256(text),
      })
      return `${sha256(text)}  ${name}\n`
    })
    put(m, `${path}/.sums`, [], { text: sums.join('') })
  },
  make_user: (m, [name]) => put(m, `user ${name}`, []),
  set_attributes: (m, [path, ...rest]) => put(m, path!, rest, m.files.get(path!)),
  put_link: (m, [path, target]) => put(m, path!, [], { type: 'link', target }),
  install_release: (m, [directory]) => {
    const programs = ['etcd', 'etcdctl', 'etcdutl']
    for (const name of programs) put(m, `${directory}/${name}`, ['0755'])
    put(m, `${directory}/.manifest`, [], { text: programs.map(name => `${name} 0 0 sum`).join('\n') })
  },
  keep_before: () => {},
  checked_by: () => {},
  enable_unit: (m, [name]) => put(m, `enabled ${name}`, []),
  reload_units: () => {},
  mark_bootstrap: (m, [path, text]) => put(m, path!, [], { text }),
  remove_file: (m, [path]) => void m.files.delete(path!),
  keep_old: (m, [unit, ...all]) => {
    m.kept ??= new Map(all.map(path => [path, m.files.get(path)]))
    put(m, keptPaths(unit), [])
  },
  roll_back: m => {
    for (const [path, file] of m.kept ?? []) file ? m.files.set(path, file) : m.files.delete(path)
  },
  forget_old: (m, [unit]) => {
    m.kept = undefined
    m.files.delete(keptPaths(unit))
  },
}
