import { resolve } from 'node:path'
import { refused } from '../../../lib/errors/problem.ts'
import { isManaged } from '../../../lib/resources/files.ts'
import { asName, asWord, isPath, validUrls } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter } from '../../../lib/util/text.ts'
import type { Flags } from '../config/etcd-yaml.ts'
import { flagOfVariable, flagsOf, parseYaml, readFlags } from '../config/formats.ts'
import { isFlag, SECTION_FLAGS } from '../inventory/etcd-keys.ts'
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
  /** Without empty values, which etcd treats as absent. An unknown name has the value `…`, because it may be a secret. */
  settings: Flags
  /** Where the settings come from: a path, `flags` or `variables`. */
  source: string
}

/** The values in /proc have no quoting. */
export const variablesIn = (lines: string[]): Flags =>
  Object.fromEntries(
    lines.flatMap(line => {
      const [, name, value = ''] = /^ETCD_(\w+)=(.*)$/.exec(line) ?? []
      return name ? [[flagOfVariable(name), value]] : []
    }),
  )

/** A nested key without a flag is named by its path, such as `client-transport-security.allowed-cn`. */
const readConfigFile = async (host: Host, path: string): Promise<Flags> => {
  const text = await host.text(path)
  const config = text === undefined ? undefined : parseYaml(text)
  if (!config)
    throw refused(`Cannot read the settings of etcd on ${host.name}`, {
      because: `etcd was started with ${path}, which is now ${text === undefined ? 'missing' : 'not a YAML mapping'}`,
      next: 'repair that file, then run the same command again. etcd also needs it for its next start',
    })
  const withoutFlag = Object.entries(SECTION_FLAGS).flatMap(([section, flags]) =>
    Object.entries(Object(config[section])).flatMap(([key, value]) =>
      flags[key] ? [] : [[`${section}.${key}`, value]],
    ),
  )
  // Many files have keys such as cert-file outside of their section, where etcd ignores them.
  const nested = Object.values(SECTION_FLAGS).flatMap(Object.values)
  const topLevel = Object.entries(config).map(([key, value]) => [
    nested.includes(key) ? `${key} at the top level` : key,
    value,
  ])
  return flagsOf(Object.fromEntries([...topLevel, ...withoutFlag]))
}

/** The settings whose paths an adoption reads or moves. */
const PATH_SETTING = /^(wal-dir|(peer-)?(cert|key|trusted-ca)-file)$/

/** For a path that the host has chosen. @throws Problem exit 5 unless it is absolute, and needs no quotes */
const requirePath = ({ name }: Host, path: string): string => {
  if (isPath(path)) return path
  throw refused(`etcd on ${name} uses the path ${asWord(path)}, which an adoption does not accept`, {
    because: 'a path may have only letters, digits and . _ @ % + = : , -',
    next: 'give etcd another path with the tool that set it up, then run the same command again',
  })
}

/**
 * The process of etcd.service. Undefined outside of 17-adopt, if the unit is managed, or if it runs no etcd.
 * @throws Problem exit 5 if its configuration file is unreadable, or if it has an unusual path
 */
export const unmanagedProcess = async (host: Host): Promise<UnmanagedProcess | undefined> => {
  if (!host.cluster.runState.adopting || (await isManaged(host, unitFile))) return
  const output = await host.output(sh`describe_process ${UNIT}`)
  if (!output) return
  const values = (key: string) => linesAfter(output, `${key} `)
  const absolute = (path: string) => requirePath(host, resolve('/', values('cwd')[0] ?? '', path))
  const variables = variablesIn(values('variable'))
  const flags = readFlags(values('argument'))

  // With a configuration file, etcd ignores flags and variables (etcd docs, "Configuration file").
  const configFile = flags['config-file'] || variables['config-file']
  const all = configFile ? await readConfigFile(host, absolute(configFile)) : { ...variables, ...flags }
  const settings: Flags = Object.fromEntries(
    Object.entries(all).flatMap(([key, value]) => (value ? [[key, isFlag(key) ? value : '…']] : [])),
  )
  for (const [key, path] of Object.entries(settings))
    if (PATH_SETTING.test(key)) settings[key] = absolute(path)
  const data = absolute(settings['data-dir'] ?? `${settings.name ?? 'default'}.etcd`)
  return {
    user: asName(values('user')[0]),
    binary: asWord(values('binary')[0]),
    data: requirePath(host, (await host.output(sh`readlink -f ${data} || [ $? = 1 ]`)) || data),
    wal: settings['wal-dir'],
    settings,
    source: configFile ? absolute(configFile) : Object.keys(flags).length ? 'flags' : 'variables',
  }
}

/** The paths of a key pair for clients. With one CA it is the peer's pair, which is always valid for client authentication. */
export const clientPairPaths = ({ settings }: UnmanagedProcess): [certificate: string, key: string] => {
  const side = settings['trusted-ca-file'] === settings['peer-trusted-ca-file'] ? 'peer-' : ''
  return [settings[`${side}cert-file`] ?? '', settings[`${side}key-file`] ?? '']
}

/** The valid http and https URLs in a setting, without their paths. */
export const urlsIn = (setting = ''): string[] => validUrls(setting.match(/https?:\/\/[^,\s/]+/g))

/** The client URL with the host's address, or else the first URL that the process listens on. */
export const listenUrl = ({ address }: Pick<Host, 'address'>, { settings }: UnmanagedProcess): URL => {
  const urls = urlsIn(settings['listen-client-urls']).map(url => new URL(url))
  const own = urls.find(({ hostname }) => [bracket(address), '0.0.0.0', '[::]'].includes(hostname))
  if (own) own.hostname = bracket(address)
  return own ?? urls[0] ?? new URL('http://127.0.0.1:2379')
}

/** The etcdctl command for the process, with its own certificates. */
export const unmanagedEtcdctl = (host: Host, etcd: UnmanagedProcess): string[] => {
  const url = listenUrl(host, etcd)
  const [cert, key] = clientPairPaths(etcd)
  const tls = [`--cacert=${etcd.settings['trusted-ca-file'] ?? ''}`, `--cert=${cert}`, `--key=${key}`]
  return ['etcdctl_with', `--endpoints=${url.origin}`, ...(url.protocol === 'https:' ? tls : [])]
}
