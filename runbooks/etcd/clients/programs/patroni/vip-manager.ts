import { basename } from 'node:path'
import { Problem } from '../../../../../lib/errors/problem.ts'
import { isPath, validAddresses } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import type { Flags } from '../../../config/etcd-yaml.ts'
import { parseEnvironment, parseYaml, readFlags } from '../../../config/formats.ts'
import type { ClientFolder } from '../../access.ts'
import { areCurrent, areOwn, entriesIn } from '../../nodes/endpoints.ts'
import { folderText } from '../../nodes/files.ts'
import type { NodeFile } from '../../nodes/layout.ts'
import type { Login } from '../../nodes/login.ts'
import { findPrograms, type RunningProgram, unknownLayout } from '../../nodes/processes.ts'
import { type Edits, editEnvironment, editYaml, readSettings, settingsFile } from '../../nodes/settings.ts'
import { idleUnits, ifUnknownLayout } from './idle-units.ts'

// vip-manager watches the key of Patroni's leader, with Patroni's certificate and login.
// Its settings are in the file of --config, or in variables: `etcd-user` is VIP_ETCD_USER.

/** What a run must know to configure and restart it. */
export type VipManager = { unit: string; group: string; file: string; isYaml: boolean }

/** With these types, it does not connect to etcd. */
const OTHER_TYPES = ['consul', 'patroni']

const variableOf = (key: string) => `VIP_${key.toUpperCase().replaceAll('-', '_')}`
const keyOf = (variable: string) => variable.slice('VIP_'.length).toLowerCase().replaceAll('_', '-')

const read = async (node: Host, { file, isYaml }: Pick<VipManager, 'file' | 'isYaml'>) => {
  const settings = await readSettings(node, file, isYaml ? parseYaml : parseEnvironment)
  return { settings, setting: (key: string) => settings.values[isYaml ? key : variableOf(key)] }
}

/**
 * What decides where a vip-manager puts its address. Debian's files have the key and the node's name twice, and the version
 * decides which counts. Without `values`, it takes the host name.
 */
export type Watch = { unit: string; file?: string; keys: string[]; values: string[]; address?: string }

type Source = Partial<VipManager> & { isRunning: boolean; flags: Flags; hasOverrides?: boolean }

const sourceOf = ({ pid, unit, group, command, variables, property }: RunningProgram): Source => {
  // The command of an idle unit still has the names of its variables.
  const flags = readFlags(command.filter(word => !word.includes('$')))
  const [environment] = property('EnvironmentFiles').slice(-1)
  const isYaml = Boolean(flags['config'])
  const file = [flags['config'] || environment?.split(' ')[0]].find(isPath)
  // Debian's vip-manager.service passes a variable of its file as a flag.
  const hasFlags = /--(etcd-|dcs-endpoints(?!=\$\{VIP_ENDPOINT\}))/.test(property('ExecStart').join())
  const hasVariables = isYaml && variables.some(name => /^VIP_(ETCD_|DCS_ENDPOINTS|ENDPOINT)/.test(name))
  return { unit, group, file, isYaml, flags, isRunning: pid !== '', hasOverrides: hasFlags || hasVariables }
}

const withSettings = async (node: Host, source: Source) => {
  const { file, isYaml = false, flags } = source
  const { setting } = file ? await read(node, { file, isYaml }) : { setting: () => undefined }
  const given = (...names: string[]): unknown[] => {
    const ofFlags = names.flatMap(name => flags[name] || [])
    return ofFlags.length ? ofFlags : names.map(name => setting(name)).filter(Boolean)
  }
  const texts = (...names: string[]) =>
    given(...names).map(one => (typeof one === 'object' ? '?' : String(one)))
  const text = (...names: string[]) => texts(...names).at(0)
  // The second names are those of version 1, which Debian's files still have.
  return {
    ...source,
    key: text('trigger-key', 'key'),
    keys: texts('trigger-key', 'key'),
    values: texts('trigger-value', 'host', 'nodename'),
    type: text('dcs-type', 'type') ?? 'etcd',
    // At Hetzner, each node has the address, and the provider routes it.
    address: text('manager-type', 'hostingtype') === 'hetzner' ? undefined : validAddresses(texts('ip'))[0],
    certificate: basename(text('etcd-cert-file') ?? '', '.crt'),
    endpoints: given('dcs-endpoints', 'endpoint').flatMap(entriesIn),
  }
}
type Candidate = Awaited<ReturnType<typeof withSettings>>

/** The vip-managers on a node that use etcd. A process outranks the record, which knows more than the unit of a stopped process. */
const candidatesOn = async (node: Host, recorded: VipManager[]): Promise<Candidate[]> => {
  const running = await findPrograms(node, 'vip-manager')
  const stopped = recorded.filter(one => !running.some(({ unit }) => unit === one.unit))
  const idle = (await idleUnits(node, 'vip-manager', running)).filter(
    ({ unit }) => !stopped.some(one => one.unit === unit),
  )
  const readStopped = async (one: VipManager) =>
    (await node.file(one.file)) ? withSettings(node, { ...one, isRunning: false, flags: {} }) : undefined
  const all = await Promise.all([
    ...running.map(one => withSettings(node, sourceOf(one))),
    ...stopped.map(readStopped),
    ...idle.map(one => withSettings(node, sourceOf(one)).catch(ifUnknownLayout)),
  ])
  const known = all.flatMap(one =>
    !one || one instanceof Problem || OTHER_TYPES.includes(one.type) ? [] : one,
  )
  const hasSuccessor = ({ key, address }: Candidate) =>
    known.some(other => other.isRunning && other.key === key && other.address === address)
  return known.filter(one => one.isRunning || !hasSuccessor(one))
}

/** `17-main` of `patroni@17-main.service` */
const instanceOf = (unit = '') => unit.replace(/\.service$/, '').split('@')[1]

type PatroniUnit = { unit: string; prefix: string }

/**
 * `vipManagers` watch a key of the first Patroni, and get the client's files. `watches` also has those that are meant for it,
 * but watch another key. @throws Problem for unknown settings
 */
export const findVipManagers = async (
  node: Host,
  { user, access }: ClientFolder,
  recorded: VipManager[],
  [own, ...neighbours]: [PatroniUnit, ...PatroniUnit[]],
) => {
  const candidates = await candidatesOn(node, recorded)
  const isOwnClient = ({ certificate }: Candidate) => {
    const [, other] = Object.entries(node.cluster.access ?? {}).find(([name]) => name === certificate) ?? []
    // A client for one scope takes over from the client for its namespace.
    return certificate !== user && other && !(other.patroni && access.scope)
  }
  const watchesOwn = ({ key, unit, isRunning }: Candidate) =>
    key ? key.startsWith(own.prefix) : isRunning || recorded.some(one => one.unit === unit)
  const isMeantForOwn = ({ unit, key = '', certificate, endpoints, isRunning }: Candidate) => {
    const instance = instanceOf(unit)
    if (instance && instance === instanceOf(own.unit)) return true
    if (neighbours.some(one => key.startsWith(one.prefix))) return false
    // A stopped instance can be that of a former version of PostgreSQL.
    if (certificate === user) return isRunning || !instance
    return isRunning && !certificate && !neighbours.length && endpoints.length > 0 && areOwn(node, endpoints)
  }

  const toVipManager = ({ unit, group, file, isYaml = false, ...more }: Candidate): VipManager => {
    // pg_createconfig_patroni writes `etcd3`.
    if (more.type !== 'etcd' && more.type !== 'etcd3')
      throw unknownLayout('vip-manager has an unknown dcs-type')
    if (!unit || !group || !file || (more.isRunning && !more.key) || more.hasOverrides)
      throw unknownLayout('vip-manager does not have all its settings for etcd in one file')
    return { unit, group, file, isYaml }
  }
  const sorted = candidates.toSorted((a, b) => (a.unit ?? '').localeCompare(b.unit ?? ''))
  return {
    vipManagers: sorted.filter(one => watchesOwn(one) && !isOwnClient(one)).map(toVipManager),
    watches: sorted.flatMap((one): Watch[] => {
      const { unit, file, key, keys, values, address } = one
      return unit && key && (watchesOwn(one) || isMeantForOwn(one))
        ? [{ unit, file, keys, values, address }]
        : []
    }),
  }
}

/** Its file with the settings of the folder. Without `login`, it keeps its login. */
export const vipManagerFile = async (
  node: Host,
  folder: ClientFolder,
  vipManager: VipManager,
  login?: Login,
): Promise<NodeFile> => {
  const { isYaml, group } = vipManager
  const { settings, setting } = await read(node, vipManager)
  const { VIP_ETCD_USER, VIP_ETCD_PASSWORD, ...others } = parseEnvironment(
    folderText(folder, 'vip-manager.env'),
  )
  // Unlike Patroni, it works with a password while authentication is off. So it keeps its address during the switch.
  const ofLogin =
    login && VIP_ETCD_USER ? { VIP_ETCD_USER: login.username, VIP_ETCD_PASSWORD: login.password } : {}
  const isRight = ([name]: [string, unknown]) => {
    const entries = /ENDPOINTS?$/.test(name) ? entriesIn(setting(keyOf(name))) : []
    return areCurrent(node, entries) && entries.every(entry => entry.includes('https://'))
  }
  const wrong = Object.entries({ ...others, ...ofLogin }).filter(entry => !isRight(entry))
  const variables = Object.fromEntries(wrong) as Record<string, string>
  const asYaml = (): Edits => ({
    ...Object.fromEntries(
      Object.entries(variables).map(([name, value]) => [
        keyOf(name),
        name.endsWith('ENDPOINTS') ? value.split(',') : value,
      ]),
    ),
    endpoint: undefined,
  })
  const edited = isYaml ? editYaml(settings, asYaml()) : editEnvironment(settings, variables)
  return settingsFile(node, settings, edited, {
    group,
    hasPassword: 'VIP_ETCD_USER' in ofLogin || Boolean(setting('etcd-password')),
  })
}
