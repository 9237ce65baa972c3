import { isInDirectory } from '../../runbooks/etcd/inventory/paths.ts'
import type { Machine } from './machine.ts'
import type { More } from './simulation.ts'

export const entry = (text?: string) => ({
  type: 'file' as const,
  mode: '0600',
  owner: 'root',
  group: 'root',
  size: 0,
  modified: 0,
  text,
})
const within = ({ files }: Machine, path: string) => [...files].filter(([name]) => isInDirectory(name, path))
export const has = (m: Machine, path: string) => within(m, path).length > 0
const remove = (m: Machine, path: string) => {
  for (const [name] of within(m, path)) m.files.delete(name)
}
export const rename = (m: Machine, from: string, to: string) => {
  const all = within(m, from)
  remove(m, from)
  for (const [path, file] of all) m.files.set(to + path.slice(from.length), file)
}

const SCRATCH_ETCD = [
  'retry',
  'rm',
  'install',
  'chmod',
  'systemd-run',
  'isolation_check',
  'half_of_free_memory',
  'scratch_listen_flags',
  'scratch_etcdctl',
]

/** The simulated shell functions of a restore that need only their own machine. A returned string is a failure. */
export const dataFunctions: More['functions'] = {
  ...Object.fromEntries(SCRATCH_ETCD.map(name => [name, () => {}])),
  'scratch_etcdctl endpoint hashkv': m => {
    const saved = [...m.files].find(([path]) => path.endsWith('/survivor'))![1]
    const { revision, hash } = JSON.parse(saved.text!).status
    return { stdout: JSON.stringify({ revision, hash }) }
  },
  begin_copy: () => {},
  finish_copy: (m, [staging, sum]) => void m.files.set(`${staging}/${sum}.db`, entry()),
  discard_if_damaged: () => {},
  clear_staged_data: (m, [staging]) => {
    m.files.delete(`${staging}/prepared`)
    remove(m, `${staging}/data`)
  },
  chown: () => {},
  mv: (m, [, from = '', to = '']) => rename(m, from, to),
  move_as_etcd: (m, [from = '', to = '']) => rename(m, from, to),
  seal_staged_data: () => {},
  wait_for_replay: () => {},
  wait_briefly_for_port: () => {},
  'systemctl stop etcd-backup.timer': m => void m.files.set('paused', entry()),
  'systemctl is-enabled': () => {},
  'systemctl start etcd-backup.timer': m => void m.files.delete('paused'),
  rename_data: (m, [from = '', to = '']) => {
    if (!has(m, from.endsWith('/wal') ? from : `${from}/member`)) return
    return has(m, to) ? `${to} is there already` : rename(m, from, to)
  },
  exchange_data: (m, [staged = '', data = '', aside = '']) => {
    if (m.runs) return 'it runs'
    if (has(m, staged) && has(m, aside)) return `${aside} is there already`
    if (has(m, staged)) rename(m, data, aside)
    rename(m, staged, data)
    return has(m, data) ? undefined : 'neither is there'
  },
  remove_staging: (m, [staging = '']) =>
    has(m, `${staging}/data`) ? 'it was not put into its place' : remove(m, staging),
  copy_open_database: () => {},
  write_open_database: (m, [data]) => {
    for (const path of ['member', 'member/snap/db'])
      if (!has(m, `${data}/${path}`)) m.files.set(`${data}/${path}`, entry())
  },
  close_connections: (m, [note = '']) => void m.files.set(note, { ...entry('closed'), modified: 1 }),
  switch_in: (m, [from = '', to = '']) => rename(m, from, to),
}
