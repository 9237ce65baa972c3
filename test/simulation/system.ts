import { startupFiles, UNIT } from '../../runbooks/etcd/inventory/paths.ts'
import { holds, type Machine, put, type ShellFunctions } from './machine.ts'

// The units, users and packages of a simulated machine. etcd.ts starts etcd.service.

const unitsIn = (words: string[]) => words.slice(1).filter(word => !word.startsWith('-'))

const stop = (m: Machine, words: string[]) => {
  if (words.includes(UNIT)) m.runs = false
  for (const unit of unitsIn(words)) m.files.delete(`active ${unit}`)
}
const start = (m: Machine, words: string[]) => {
  const [unit] = unitsIn(words)
  return m.files.has(`held ${unit}`) ? `${unit} refuses a manual start` : put(m, `active ${unit}`, [])
}

/** The properties of a unit, as `systemctl show` prints them. */
export const unitOn = (m: Machine, unit: string) => {
  const isActive = unit === UNIT ? m.runs : m.files.has(`active ${unit}`)
  const fragment = ['/etc', '/lib']
    .map(top => `${top}/systemd/system/${unit}`)
    .find(path => m.files.has(path))
  return {
    ActiveState: isActive ? 'active' : 'inactive',
    ...(fragment && { FragmentPath: fragment }),
    MainPID: isActive ? '7' : '0',
    UnitFileState: m.files.has(`enabled ${unit}`) ? 'enabled' : '',
    RefuseManualStart: m.files.has(`held ${unit}`) ? 'yes' : 'no',
    ...m.properties?.[unit],
    ...(unit === UNIT && !m.runs && m.whileDown),
  }
}

/** HAProxy keeps its files in memory. */
export const loadHaproxy = (m: Machine) => {
  m.inHaproxy = [...m.files].flatMap(([path, { text }]) =>
    path.startsWith('/etc/haproxy/') ? [[path, text]] : [],
  )
}
export const changedSinceLoad = ({ files, inHaproxy = [] }: Machine) =>
  inHaproxy.flatMap(([path, text]) => (files.get(path)?.text === text ? [] : path))

/** Commands that change units, users and packages. */
export const SYSTEM_COMMANDS: ShellFunctions = {
  'systemctl daemon-reload': () => {},
  'systemctl enable': (m, words) => put(m, `enabled ${unitsIn(words)}`, []),
  'systemctl disable': (m, words) => {
    m.files.delete(`enabled ${unitsIn(words)}`)
    if (words.includes('--now')) stop(m, words)
  },
  'systemctl start': start,
  'systemctl stop': stop,
  write_hold: (m, [unit]) => put(m, `held ${unit}`, []),
  remove_hold: (m, [unit]) => void m.files.delete(`held ${unit}`),
  groupadd: (m, words) =>
    m.files.has(`group ${words.at(-1)}`) && !words.includes('--force')
      ? 'the group already exists'
      : put(m, `group ${words.at(-1)}`, []),
  useradd: (m, words) =>
    m.files.has(`user ${words.at(-1)}`) ? 'the user already exists' : put(m, `user ${words.at(-1)}`, []),
  test_member_certificates: () => {},
  test_check_certificate: () => {},
  mark_installed: () => {},
  close_connections: (m, [marker]) => put(m, marker!, [], { text: 'closed\n', modified: 1 }),
  'apt-get install': (m, words) => put(m, `package ${words.at(-1)}`, []),
}

const SUCCEEDING = [
  ...[':', 'exec', 'export', 'umask', 'unset', 'sync', 'flush_links', 'systemctl reset-failed'],
  ...['is_loaded', 'save_worker_pids', 'require_token_url', 'wait_closed', 'keep_data_on_purge'],
  ...['recreate_directory', 'rmdir', 'curl', 'require_sha256', 'tar', 'reconnect_to_peers'],
]

/** Commands that change nothing that the simulation has. They are not in the log, and no kill comes before them. */
export const WITHOUT_EFFECT: ShellFunctions = {
  ...Object.fromEntries(SUCCEEDING.map(name => [name, () => {}])),
  die: (_, [message]) => message,
  backup_failed: (_, [unit]) => `${unit} failed`,
  test: (m, words) => holds(m.files.has(words.at(-1)!) !== words.includes('!')),
  has_data: (m, [data, wal]) => holds(m.files.has(`${data}/member`) && m.files.has(wal!)),
  is_retrying: m => holds(!m.runs && m.whileDown?.['SubState'] === 'auto-restart'),
  was_restarted: m => holds(m.runs && m.restartedWith?.every(([path, file]) => m.files.get(path) === file)),
  advertises_peer: (m, [endpoint]) =>
    holds(startupFiles.some(path => m.files.get(path)?.text?.includes(`//${endpoint}`))),
  peer_scheme: () => ({ stdout: 'http' }),
  'systemctl is-enabled': (m, words) => holds(m.files.has(`enabled ${unitsIn(words)}`)),
}
