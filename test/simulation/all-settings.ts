import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { dirname } from 'node:path'
import { sha256 } from '../../lib/resources/files.ts'
import { memoize } from '../../lib/util/functions.ts'
import type { HostSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { manifestAt } from './backups.ts'
import { peerSchemeOn } from './etcd.ts'
import { FILE_FUNCTIONS, type Machine, put, type ShellFunctions } from './machine.ts'

// What the simulated machines need for all keys of the inventory, and how a test looks at them.

export type Machines = Map<string, Machine>

const textOf = (m: Machine, path: string) => m.files.get(path)?.text ?? ''
const write = (m: Machine, path: string, text: string) => put(m, path, [], { text })
const variable = (text: string, name: string) => new RegExp(`^${name}=(\\S*)`, 'm').exec(text)?.[1] ?? ''
const programOf = (m: Machine, unit: string) =>
  variable(textOf(m, `/etc/systemd/system/${unit}.service`), 'ExecStart')
const backupSetting = (m: Machine, name: string) =>
  variable(textOf(m, programOf(m, 'etcd-backup') + (name === 'TEXTFILES' ? '-metrics' : '')), name)
const manifest = () =>
  JSON.stringify(manifestAt('06:10', { at: new Date().toISOString().replace(/\.\d+/, '') }))

/** Does what the installed backup program would do. */
export const takeBackup = (m: Machine) => {
  write(m, `${backupSetting(m, 'DIRECTORY')}/manifest`, manifest())
  write(
    m,
    `${backupSetting(m, 'TEXTFILES')}/etcd.prom`,
    'etcd_backup_last_success_timestamp_seconds{cluster="demo",etcd_cluster="demo",member="etcd"} 1',
  )
}

export const FUNCTIONS: ShellFunctions = {
  ...Object.fromEntries(
    ['systemctl try-restart', 'keep_also', 'apt-mark', 'require_version', 'close_connections'].map(name => [
      name,
      () => {},
    ]),
  ),
  'systemctl start etcd-backup.service': takeBackup,
  'systemctl start etcd-backup-copy.service': m => write(m, '/var/lib/etcd-backup-copy/copied', manifest()),
  peer_scheme: m => ({ stdout: peerSchemeOn(m) }),
  'etcdctl member update': (m, words) => {
    m.peerUrl = words.at(-1)!.replace('--peer-urls=', '')
  },
  'apt-get install': (m, words) => {
    for (const [name, version = ''] of words
      .filter(word => /^[a-z][\w-]+(=\d|$)/.test(word) && word !== 'install')
      .map(word => word.split('=')))
      write(m, `package ${name}`, version)
  },
  put_manifest: (m, [path], host) => {
    FILE_FUNCTIONS['move_verified_binaries']!(m, ['', '/usr/bin'], host, '')
    write(m, path!, textOf(m, '/usr/bin/.manifest'))
  },
  put_secret: (m, [path], _, text) => put(m, path!, ['0600'], { text, sha256: sha256(text) }),
  put_block: (m, [path], _, text) => write(m, path!, text),
  remove_block: (m, [path]) => write(m, path!, ''),
  hostname: (m, [name]) => write(m, '/proc/sys/kernel/hostname', name!),
  update_trust_store: (m, _, __, text) =>
    text ? write(m, 'trust store', text) : void m.files.delete('trust store'),
  rm: (m, paths) => {
    for (const path of paths) m.files.delete(path)
  },
}

/** The output of a script. Each machine has an address in two networks. */
export const outputOn = (m: Machine, script: string, { address }: HostSpec): string | undefined => {
  const [name, ...words] = script.split(' ')
  if (script.startsWith('ip -o addr show')) {
    const virtualIp = /[\d.]+\/\d+(?= dev)/.exec(textOf(m, '/etc/keepalived/keepalived.conf'))
    const own = [0, 1].map(at => `2: eth${at} inet 10.${at}.0.${address.split('.')[3]}/24`)
    return [...own, ...(virtualIp ? [`2: eth0 inet ${virtualIp}`] : [])].join('\n')
  }
  if (script.startsWith('ip -o route')) return `${words[3]} dev eth0 src ${address} uid 0`
  if (script.includes('^TEXTFILES=')) return backupSetting(m, 'TEXTFILES')
  if (name === 'find_etcd_data')
    return [...m.files.keys()]
      .flatMap(path => (path.endsWith('.etcd/member') ? `other ${dirname(path)}` : []))
      .join('\n')
  if (name === 'read_trust_store') return textOf(m, 'trust store')
  if (name === 'available_versions')
    return [2, 1].map(build => `available ${words[1]} 3.6.17-${build}`).join('\n')
  if (name === 'installed_packages') {
    const packages = [...m.files].filter(([path]) => path.startsWith('package '))
    return [
      'manager apt',
      ...packages.map(([path, { text }]) => `installed ${path.split(' ')[1]} ${text} hi`),
    ].join('\n')
  }
  const backups = /\/[\w/]*backups\/[\w/]*demo/.exec(script)
  if (backups && script.includes('.json')) return textOf(m, `${backups}/manifest`)
}

const summary = (pem: string) => {
  const { subject, subjectAltName, publicKey, validFrom, validTo } = new X509Certificate(pem)
  const days = Math.round((Date.parse(validTo) - Date.parse(validFrom)) / 86_400_000)
  return `${subject.split('\n')} ${subjectAltName} ${publicKey.asymmetricKeyDetails?.namedCurve} ${days} days`
}

/** Without comments, and without what differs between two certificates for the same purpose. */
const effectiveLines = memoize((text: string) =>
  text
    .replace(/-----BEGIN ([\w ]+)-----.*?-----END \1-----/gs, (pem, kind) =>
      kind === 'CERTIFICATE' ? summary(pem) : kind,
    )
    .split('\n')
    .map(line => line.trim())
    .filter(line => line && !line.startsWith('#')),
)

const RECORDS = /(serials|\.crl|\.sums|\/manifest|\/copied)$/

/** Everything on the machines, as lines of `host path: line`. The path `process` has the settings of the running etcd. */
export const contents = (machines: Machines): string[] =>
  [...machines].flatMap(([host, { files, loaded = '' }]) => [
    ...effectiveLines(loaded).flatMap(line =>
      line.startsWith('initial-cluster') ? [] : `${host} process: ${line}`,
    ),
    ...[...files]
      .filter(([path, { type }]) => type !== 'directory' && !RECORDS.test(path))
      .flatMap(([path, { mode, owner, group, target, text = target ?? '' }]) =>
        [`${mode} ${owner}:${group}`, ...effectiveLines(text)].map(line => `${host} ${path}: ${line}`),
      ),
  ])

/** Such as `10.0.0.11:2379`. */
const listeners = (m: Machine, use: string): string[] =>
  new RegExp(`^(ETCD_)?listen.${use}.urls.*`, 'im')
    .exec(m.loaded ?? textOf(m, '/etc/default/etcd'))![0]
    .match(/[\d.]+:\d+/g)!

/** Such as `*:2379`. HAProxy's exporter serves no client, and needs no firewall while it rejects other sources itself. */
const haproxyListeners = (m: Machine): string[] =>
  textOf(m, '/etc/haproxy/haproxy.cfg')
    .split(/^(?=frontend|listen)/m)
    .filter(section => !/connection reject unless.*prometheus-exporter/s.test(section))
    .flatMap(section => section.match(/\*:\d+/g) ?? [])

/** Each port in use has its rule, if the machine has a firewall. */
export const assertFirewallFits = (machines: Machines) => {
  for (const [name, m] of machines) {
    const rules = textOf(m, '/etc/etcd-runbooks/firewall.nft') + textOf(m, '/etc/etcd-runbooks/firewall.ufw')
    if (!rules) continue
    const own = m.runs ? [...listeners(m, 'client'), ...listeners(m, 'peer')] : haproxyListeners(m)
    for (const endpoint of own)
      assert.ok(rules.includes(` ${endpoint.split(':')[1]}`), `${name} has no firewall rule for ${endpoint}`)
  }
}

/** HAProxy, etcdctls and the backups name only endpoints that are open, and programs that exist. */
export const assertWorks = (machines: Machines) => {
  const members = ['etcd1', 'etcd2', 'etcd3'].map(name => machines.get(name)!)
  const open = members.flatMap(m => (m.runs ? listeners(m, 'client') : []))
  const assertOpen = (user: string, text: string) => {
    const endpoints = new Set(
      effectiveLines(text)
        .join('\n')
        .match(/10\.[\d.]+:\d+/g),
    )
    assert.equal([...endpoints].filter(one => open.includes(one)).length, 3, `${user} has ${[...endpoints]}`)
  }
  assertOpen('HAProxy', textOf(machines.get('lb1')!, '/etc/haproxy/haproxy.cfg'))
  for (const m of members) {
    const wrapper = textOf(m, /exec (\S+)/.exec(textOf(m, '/etc/profile.d/etcd.sh'))![1]!)
    assertOpen('etcdctls', wrapper)
    if (m.peerUrl) assert.ok(listeners(m, 'peer').includes(new URL(m.peerUrl).host), `${m.peerUrl} is closed`)
    assert.ok(
      listeners(m, 'client').includes(backupSetting(m, 'ENDPOINT')),
      'the backup has a closed endpoint',
    )
    assert.ok(
      listeners(m, 'metrics').includes(`127.0.0.1:${backupSetting(m, 'METRICS_PORT')}`),
      'the backup has a closed metrics port',
    )
    const programs = [
      programOf(m, 'etcd'),
      backupSetting(m, 'ETCDCTL'),
      /\/[\w./]+\/etcdctl\b/.exec(wrapper)![0],
    ]
    for (const program of programs) assert.ok(m.files.has(program), `${program} is missing`)
  }
  assertFirewallFits(machines)
}
