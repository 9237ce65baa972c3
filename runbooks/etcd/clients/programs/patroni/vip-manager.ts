import { basename } from 'node:path'
import { isPath } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { parseEnvironment, parseYaml, readFlags } from '../../../config/formats.ts'
import { type ClientFolder, clientNames } from '../../access.ts'
import { areCurrent, entriesIn } from '../../nodes/endpoints.ts'
import { folderText } from '../../nodes/files.ts'
import type { NodeFile } from '../../nodes/layout.ts'
import type { Login } from '../../nodes/login.ts'
import { type RunningProgram, unknownLayout } from '../../nodes/processes.ts'
import { type Edits, editEnvironment, editYaml, readSettings, settingsFile } from '../../nodes/settings.ts'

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

/** Undefined if the program watches another cluster, or is a client of its own. @throws Problem for unknown settings */
export const vipManagerOf = async (
  node: Host,
  program: RunningProgram,
  { user }: ClientFolder,
  prefix: string,
) => {
  const { unit, group, command, variables, property } = program
  const flags = readFlags(command)
  const [environment] = property('EnvironmentFiles').slice(-1)
  const isYaml = Boolean(flags['config'])
  const file = [flags['config'] || environment?.split(' ')[0]].find(isPath)
  const { setting } = file ? await read(node, { file, isYaml }) : { setting: () => undefined }
  // `key` and `type` are the names of version 1, which Debian's files still have.
  const first = (...keys: string[]) => keys.map(key => flags[key] || setting(key)).find(Boolean)
  const [key, type = 'etcd'] = [first('trigger-key', 'key'), first('dcs-type', 'type')]
  const certificate = basename(String(first('etcd-cert-file')), '.crt')
  const isOwnClient = certificate !== user && clientNames(node.cluster).includes(certificate)
  if (OTHER_TYPES.includes(String(type)) || isOwnClient || (key && !String(key).startsWith(prefix))) return
  // pg_createconfig_patroni writes `etcd3`.
  if (type !== 'etcd' && type !== 'etcd3') throw unknownLayout('vip-manager has an unknown dcs-type')

  // Debian's vip-manager.service passes a variable of its file as a flag.
  const hasFlags = /--(etcd-|dcs-endpoints(?!=\$\{VIP_ENDPOINT\}))/.test(property('ExecStart').join())
  const hasVariables = isYaml && variables.some(name => /^VIP_(ETCD_|DCS_ENDPOINTS|ENDPOINT)/.test(name))
  if (!unit || !file || !key || hasFlags || hasVariables)
    throw unknownLayout('vip-manager does not have all its settings for etcd in one file')
  return { unit, group, file, isYaml } satisfies VipManager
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
