import { runbookCommand } from '../../../../lib/errors/problem.ts'
import { difference } from '../../../../lib/resources/files.ts'
import type { File } from '../../../../lib/ssh/batch.ts'
import { gather } from '../../../../lib/steps/facts.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import type { Member } from '../../cluster/state.ts'
import type { ClusterSpec, HostSpec } from '../../inventory/cluster.ts'
import * as paths from '../../inventory/paths.ts'
import { type Findings, warn } from '../finding.ts'

// The items about etcd in the CIS Kubernetes Benchmark v1.12. The unit and the settings file replace the pod manifest.

const ITEMS = {
  '1.1.7': { risk: 'It controls etcd, and may hold secrets', repair: '04-cluster' },
  '1.1.11': { risk: 'It holds every key and value', repair: '03-datadir' },
  '1.1.19': { risk: 'It decides which certificates are trusted', repair: '05-pki' },
  '1.1.20': { risk: 'It decides which certificates are trusted', repair: '05-pki' },
  '1.1.21': { risk: 'A reader of this key can impersonate its owner', repair: '05-pki' },
}

type Files = Record<string, File | undefined>
type Rule = [
  item: keyof typeof ITEMS,
  path: string | undefined,
  maxMode: number,
  owner: string,
  group?: string,
]

/** The widest permissions for each path. The owners also cover items 1.1.8 and 1.1.12. */
export const permissionRules = (cluster: ClusterSpec, host: HostSpec): Rule[] => {
  const { balancerSsl: ssl, ETCD_USER: etcd, pair } = paths
  if (host.role === 'loadBalancer')
    return [
      ['1.1.19', ssl.directory, 0o755, 'root', 'root'],
      ['1.1.20', ssl.ca, 0o644, 'root'],
      ['1.1.21', ssl.check, 0o600, 'root'],
    ]
  const settings = { file: paths.configFile, env: paths.environmentFile, flags: undefined }
  const { adminGroup } = cluster
  return [
    ['1.1.7', paths.unitFile, 0o644, 'root', 'root'],
    ['1.1.7', settings[cluster.etcd.style], 0o640, 'root', etcd],
    ['1.1.11', paths.dataDirectory(cluster, host), 0o700, etcd, etcd],
    ['1.1.11', paths.walDirectory(cluster, host), 0o700, etcd, etcd],
    ['1.1.19', paths.sslDirectory, 0o755, 'root', 'root'],
    ['1.1.20', paths.clientCaFile, 0o644, 'root'],
    ['1.1.20', paths.peerCaFile, 0o644, 'root'],
    ['1.1.21', pair('server').key, 0o600, etcd],
    ['1.1.21', pair('peer').key, 0o600, etcd],
    ['1.1.21', pair('client').key, adminGroup ? 0o640 : 0o600, 'root', adminGroup],
  ]
}

/** The files that have a permission rule, by path. */
export const readProtectedFiles = (host: Host): Promise<Files> => {
  const all = permissionRules(host.cluster, host).flatMap(([, path]) => path ?? [])
  return gather(Object.fromEntries(all.map(path => [path, host.file(path)])))
}

/** Section 1.1: files with a wider mode or another owner than their rule allows. */
export function* insecureFiles({ host, files }: { host: Host; files: Files }): Findings {
  for (const [item, path, maxMode, owner, group] of permissionRules(host.cluster, host)) {
    const found = path && files[path]
    if (!found) continue
    const mode = Number.parseInt(found.mode, 8) & ~maxMode ? maxMode.toString(8).padStart(4, '0') : found.mode
    const how = difference({ mode, owner, group: group ?? found.group }, found)
    const { risk, repair } = ITEMS[item]
    const next = runbookCommand(repair, '--limit', host.name)
    if (how)
      yield warn(`cis-${item}`, `${path} on ${host.name} is too open, ${how} (CIS ${item}). ${risk}`, next)
  }
}

/** Section 2: both ports must require certificates. A member without any TLS has the finding `plain-http` instead. */
export function* insecurePorts({ host }: { host: Member }): Findings {
  const { settings } = host
  if (!settings || host.tlsPhase === 'plain') return
  if (!Object.keys(settings).length) {
    const message = `Cannot read the settings of ${host.name} from its unit, so its TLS is not checked`
    yield warn('unknown-settings', message, runbookCommand('04-cluster', '--dry-run'))
    return
  }
  const violation = (item: string, what: string) =>
    warn(`cis-${item}`, `etcd on ${host.name} ${what} (CIS ${item})`, runbookCommand('04-cluster'))
  const isOn = (key: string) => settings[key] === 'true'

  if (!settings['cert-file'] || !settings['key-file']) yield violation('2.1', 'has no server certificate')
  if (!isOn('client-cert-auth')) yield violation('2.2', 'accepts clients without a certificate')
  if (isOn('auto-tls')) yield violation('2.3', 'uses a self-signed server certificate')
  if (!settings['peer-cert-file'] || !settings['peer-key-file'])
    yield violation('2.4', 'has no peer certificate')
  if (!isOn('peer-client-cert-auth')) yield violation('2.5', 'accepts peers without a certificate')
  if (isOn('peer-auto-tls')) yield violation('2.6', 'uses a self-signed peer certificate')
}
