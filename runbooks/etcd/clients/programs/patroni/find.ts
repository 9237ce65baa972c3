import { posix } from 'node:path'
import { paste, refused } from '../../../../../lib/errors/problem.ts'
import { isPath, parseJson } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { linesOf } from '../../../../../lib/util/text.ts'
import { UNIT_NAME } from '../../../cluster/dependent-units.ts'
import { parseYaml } from '../../../config/formats.ts'
import { LOGIN } from '../../../inventory/formats.ts'
import { stateDirectory } from '../../../inventory/paths.ts'
import type { ClientFolder } from '../../access.ts'
import { entriesIn } from '../../nodes/endpoints.ts'
import { readSmallFile } from '../../nodes/files.ts'
import { findPrograms, type RunningProgram, unknownLayout } from '../../nodes/processes.ts'
import { asValues, readSettings, type Values } from '../../nodes/settings.ts'
import { isPlainPrefix } from '../../search.ts'
import { accessLine } from '../namespace.ts'
import { isClientOf, NAMESPACE } from './search.ts'
import { type VipManager, vipManagerOf } from './vip-manager.ts'

// Finds the unit and the settings of a client's Patroni from its process. A record on the node keeps them while it is stopped.

/** `config` is Patroni's argument: a file, or a directory of files. */
type Patroni = { unit: string; user: string; group: string; script: string; config: string }
type Found = { patroni?: Patroni; vipManagers: VipManager[] }

const RECORD = 'programs.json'

/** Other stores that Patroni can use instead of `etcd3`. */
const OTHER_STORES = ['etcd', 'consul', 'zookeeper', 'exhibitor', 'kubernetes', 'raft']
/** These variables override the file (Patroni docs, "Environment Configuration Settings"). */
const OVERRIDES = /^PATRONI_(ETCD|CITUS_GROUP|(CONFIGURATION|NAMESPACE|SCOPE|NAME)$)/

/** The path of a file that the runs keep for a client on its node. */
export const nodeStateFile = ({ cluster }: Host, { user }: ClientFolder, name: string): string =>
  `${stateDirectory}/nodes/${cluster.name}/${user}/${name}`

const readRecord = async (node: Host, folder: ClientFolder): Promise<Found> => {
  const text = await readSmallFile(node, nodeStateFile(node, folder, RECORD))
  const { patroni, vipManagers = [] } = parseJson<Found>(text, { patroni: /^{/, vipManagers: /^\[/ }) ?? {}
  const isValid = (one: Partial<Patroni & VipManager> | undefined, paths: unknown[], names: unknown[]) =>
    UNIT_NAME.test(one?.unit ?? '') &&
    paths.every(isPath) &&
    names.every(name => typeof name === 'string' && LOGIN.test(name))
  const exists = async ({ unit }: { unit: string }) => (await node.unit(unit)).LoadState === 'loaded'
  const valid = vipManagers.slice(0, 10).filter(one => isValid(one, [one?.file], [one?.group]))
  const existing = await Promise.all(valid.map(exists))
  const hasPatroni = isValid(patroni, [patroni?.script, patroni?.config], [patroni?.user, patroni?.group])
  return {
    patroni: hasPatroni && (await exists(patroni!)) ? patroni : undefined,
    vipManagers: valid.filter((_, at) => existing[at]),
  }
}

const merge = (base: Values, more: Values): Values => ({
  ...base,
  ...Object.fromEntries(
    Object.entries(more).map(([key, value]) => [
      key,
      asValues(value) ? { ...asValues(base[key]), ...asValues(value) } : value,
    ]),
  ),
})

/** Patroni merges the YAML files of a directory, in the order of their names. */
const readConfig = async (node: Host, config: string) => {
  const listed = await node.output(
    sh`ignore_missing find -H ${config} -mindepth 1 -maxdepth 1 -name '*.yml' -o -mindepth 1 -maxdepth 1 -name '*.yaml'`,
  )
  const names = linesOf(listed).sort()
  if (names.length > 50) throw unknownLayout(`${config} has more than 50 files`)
  const read = (name: string) => readSettings(node, name, text => parseYaml(text.trim() ? text : '{}'))
  const files = await Promise.all((names.length ? names : [config]).map(read))
  const values = files.map(file => file.values).reduce(merge)
  const { namespace = '/service/', scope, citus } = values
  const parts = [namespace, scope, asValues(citus)?.group ?? ''].map(part =>
    typeof part === 'object' ? '?' : String(part),
  )
  const prefix = posix.join('/', ...parts, '/')
  if (scope === undefined || !isPlainPrefix(prefix))
    throw unknownLayout(`${config} has no usual namespace and scope`)
  return { files, values, prefix }
}

const patroniOf = (program: RunningProgram): Patroni => {
  const { unit, user, group, command, variables } = program
  const [script = '', ...operands] = command
  const config = operands.find(word => !word.startsWith('-'))?.replace(/\/$/, '')
  const variable = variables.find(name => OVERRIDES.test(name) && /^\w{1,50}$/.test(name))
  if (variable) throw unknownLayout(`Patroni has the variable ${variable}, which overrides its file`)
  if (!unit || !isPath(config))
    throw unknownLayout("Patroni's unit does not name its settings with an absolute path")
  return { unit, user, group, script: isPath(script) ? script : '/usr/bin/patroni', config }
}

/** The Patroni of this client on a node, running or not. Undefined if there is none. @throws Problem for unknown settings */
export const findPatroniOn = async (node: Host, folder: ClientFolder) => {
  const [programs, watchers, record] = await Promise.all([
    findPrograms(node, 'patroni'),
    findPrograms(node, 'vip-manager'),
    readRecord(node, folder),
  ])
  const isStopped = (all: RunningProgram[]) => (one?: { unit: string }) =>
    one && !all.some(({ unit }) => unit === one.unit)
  const candidates = [...programs.map(patroniOf), ...[record.patroni!].filter(isStopped(programs))]
  const all = await Promise.all(
    candidates.map(async patroni => ({ patroni, ...(await readConfig(node, patroni.config)) })),
  )
  const [own, second] = all.filter(({ prefix }) => isClientOf(folder.access, prefix))
  if (second) throw unknownLayout(`several units of Patroni use the namespace ${folder.access.patroni}`)
  if (!own && !all[0]) return
  if (!own)
    throw refused(
      `Patroni on ${node.name} uses ${all[0]!.prefix}, but ${folder.user} has ${folder.access.patroni}`,
      {
        next: [
          'correct the nodes in the inventory, or the namespace:',
          paste(accessLine(NAMESPACE, all[0]!.prefix, folder.user)),
        ],
      },
    )

  const { patroni, files, values, prefix } = own
  const [settings, another] = files.filter(file => 'etcd3' in file.values)
  const store = OTHER_STORES.find(key => key in values)
  if (store) throw unknownLayout(`${patroni.config} has the section ${store}. Patroni must use only etcd3`)
  if (!settings || another) throw unknownLayout(`${patroni.config} does not have one section etcd3`)
  if (!['string', 'number'].includes(typeof values.name))
    throw unknownLayout(`${patroni.config} has no name for the node`)
  const [killMode] = programs.find(({ unit }) => unit === patroni.unit)?.property('KillMode') ?? []
  const running = await Promise.all(watchers.map(program => vipManagerOf(node, program, folder, prefix)))
  const vipManagers = [
    ...running.flatMap(one => one ?? []),
    ...record.vipManagers.filter(isStopped(watchers)),
  ]
  vipManagers.sort((a, b) => a.unit.localeCompare(b.unit))
  const { hosts, host, url, proxy } = asValues(values.etcd3) ?? {}
  return {
    ...{ patroni, vipManagers, settings, values, prefix, name: String(values.name) },
    endpoints: [hosts, host, url, proxy].flatMap(entriesIn),
    record: {
      path: nodeStateFile(node, folder, RECORD),
      content: `${JSON.stringify({ patroni, vipManagers })}\n`,
    },
    stopsPostgres: killMode !== undefined && killMode !== 'process',
  }
}

/**
 * What the files of PostgreSQL show. Patroni writes the `upstream` of a replica into postgresql.conf: it is the `address` of
 * another node. @throws Problem for unknown paths
 */
export const readPostgres = async (node: Host, values: Values) => {
  const { data_dir, config_dir, connect_address } = asValues(values.postgresql) ?? {}
  const [data, config] = [data_dir, config_dir || data_dir].map(path => String(path).replace(/\/$/, ''))
  if (!isPath(data) || !isPath(config))
    throw unknownLayout('Patroni has no absolute path in postgresql.data_dir or config_dir')
  const [pidFile, hasDatabase, upstream, remembersPause] = await Promise.all([
    node.file(`${data}/postmaster.pid`),
    node.test(sh`has_database ${data} ${config}`),
    node.output(sh`upstream_of ${data} ${config}`),
    node.test(
      sh`test -f ${`${data}/patroni.dynamic.json`} && grep -q '"pause": true' ${`${data}/patroni.dynamic.json`}`,
    ),
  ])
  return {
    runsPostgres: pidFile !== undefined,
    // A node without a database becomes a replica.
    hasUpstream: !hasDatabase || upstream !== '',
    remembersPause,
    upstream,
    address: typeof connect_address === 'string' ? connect_address.replace(/:\d+$|[[\]]/g, '') : undefined,
  }
}
