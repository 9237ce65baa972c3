import { resolve } from 'node:path'
import { isManaged } from '../../../lib/resources/files.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter } from '../../../lib/util/text.ts'
import type { Flags } from '../config/etcd-yaml.ts'
import { flagsOf, parseConfig, readEnvironment, readFlags } from '../config/formats.ts'
import { bracket } from '../inventory/formats.ts'
import { UNIT, unitFile } from '../inventory/paths.ts'

/** An etcd that these runbooks did not set up. It is read from /proc, because its unit may have changed since the start. */
export type UnmanagedProcess = {
  user: string
  binary: string
  /** The data directory, with symbolic links resolved. */
  data: string
  /** Only if the write-ahead log has its own directory. */
  wal?: string
  settings: Flags
  /** Where the settings come from: a path, `flags` or `variables`. */
  source: string
}

/** The process of etcd.service. Undefined outside of 17-adopt, if the unit is managed, or if it runs no etcd. */
export const unmanagedProcess = async (host: Host): Promise<UnmanagedProcess | undefined> => {
  if (!host.cluster.adopting || (await isManaged(host, unitFile))) return
  const output = await host.output(sh`describe_process ${UNIT}`)
  if (!output) return
  const values = (key: string) => linesAfter(output, `${key} `)
  const absolute = (path: string) => resolve(values('cwd')[0]!, path)
  const variables = readEnvironment(values('variable').join('\n'))
  const flags = readFlags(values('argument'))

  // With a configuration file, etcd ignores flags and variables (etcd docs, "Configuration file").
  const configFile = flags['config-file'] || variables['config-file']
  const all = configFile
    ? flagsOf(parseConfig((await host.text(absolute(configFile))) ?? '') ?? {})
    : { ...variables, ...flags }
  const settings: Flags = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ''))
  const data = absolute(settings['data-dir'] ?? `${settings.name ?? 'default'}.etcd`)
  return {
    user: values('user')[0]!,
    binary: values('binary')[0]!,
    data: (await host.output(sh`readlink -f ${data}`)) ?? data,
    wal: settings['wal-dir'] && absolute(settings['wal-dir']),
    settings,
    source: configFile ? absolute(configFile) : Object.keys(flags).length ? 'flags' : 'variables',
  }
}

/** The paths of a key pair for clients. With one CA it is the peer's pair, which is always valid for client authentication. */
export const clientPair = ({ settings }: UnmanagedProcess): [certificate: string, key: string] => {
  const side = settings['trusted-ca-file'] === settings['peer-trusted-ca-file'] ? 'peer-' : ''
  return [settings[`${side}cert-file`] ?? '', settings[`${side}key-file`] ?? '']
}

/** The client URL with the host's address, or else the first URL that the process listens on. */
export const listenUrl = ({ address }: Host, { settings }: UnmanagedProcess): URL => {
  const urls = (settings['listen-client-urls'] ?? 'http://127.0.0.1:2379').split(',').map(url => new URL(url))
  const own = urls.find(({ hostname }) => [bracket(address), '0.0.0.0', '[::]'].includes(hostname))
  if (own) own.hostname = bracket(address)
  return own ?? urls[0]!
}

/** The etcdctl command for the process, with its own certificates. */
export const unmanagedEtcdctl = (host: Host, etcd: UnmanagedProcess): string[] => {
  const url = listenUrl(host, etcd)
  const [cert, key] = clientPair(etcd)
  const tls = [`--cacert=${etcd.settings['trusted-ca-file'] ?? ''}`, `--cert=${cert}`, `--key=${key}`]
  return ['etcdctl_with', `--endpoints=${url.origin}`, ...(url.protocol === 'https:' ? tls : [])]
}
