import { posix } from 'node:path'
import { Problem, paste, refused, stopIf } from '../../../../../lib/errors/problem.ts'
import { isPath, parseJson } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { linesOf, listedFew } from '../../../../../lib/util/text.ts'
import { UNIT_NAME } from '../../../cluster/dependent-units.ts'
import { parseYaml } from '../../../config/formats.ts'
import { patroniPrefix } from '../../../inventory/cluster.ts'
import { LOGIN } from '../../../inventory/formats.ts'
import { stateDirectory } from '../../../inventory/paths.ts'
import type { ClientFolder } from '../../access.ts'
import { entriesIn } from '../../nodes/endpoints.ts'
import { readSmallFile } from '../../nodes/files.ts'
import { findPrograms, type RunningProgram, unknownLayout } from '../../nodes/processes.ts'
import { asValues, readSettings, type Values } from '../../nodes/settings.ts'
import { isPlainPrefix } from '../../search.ts'
import { accessLine, clientAt } from '../namespace.ts'
import { idleUnits, ifUnknownLayout } from './idle-units.ts'
import { isClientOf, NAMESPACE } from './search.ts'
import { findVipManagers, type VipManager } from './vip-manager.ts'

// Finds the unit and the settings of a client's Patroni from its process. While it is stopped, systemd or a record on the node has them.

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

/** One unit of Patroni, with its settings. */
type Instance = { patroni: Patroni; isRunning: boolean } & Awaited<ReturnType<typeof readConfig>>

/**
 * The units of Patroni on a node. Of the client's own units, a process outranks an enabled unit, and both outrank the record.
 * `neighbours` belong to other clients, or to none. @throws Problem for unknown settings that may be the client's
 */
export const instancesOn = async (node: Host, folder: ClientFolder) => {
  const [programs, record] = await Promise.all([findPrograms(node, 'patroni'), readRecord(node, folder)])
  const read = async (patroni: Patroni, isRunning = false): Promise<Instance> => ({
    ...{ patroni, isRunning },
    ...(await readConfig(node, patroni.config)),
  })
  const readAll = (all: RunningProgram[]) =>
    Promise.all(
      all.map(one => Promise.try(() => read(patroniOf(one), one.pid !== '')).catch(ifUnknownLayout)),
    )
  const readRecorded = async ({ patroni } = record) =>
    patroni && !programs.some(({ unit }) => unit === patroni.unit) && (await node.file(patroni.config))
      ? [await read(patroni).catch(ifUnknownLayout)]
      : []
  const [running, enabled, recorded] = await Promise.all([
    readAll(programs),
    idleUnits(node, 'patroni', programs).then(readAll),
    readRecorded(),
  ])

  const known = (all: (Instance | Problem)[]) => all.filter(one => !(one instanceof Problem)) as Instance[]
  const isOwn = ({ prefix }: Instance) => isClientOf(node.cluster, folder.access, prefix)
  const own = [running, enabled, recorded].map(all => known(all).filter(isOwn)).find(all => all.length) ?? []
  // Only a scope shows that a Patroni with unknown settings is not a second unit of this client.
  const isCertain = folder.access.scope && own[0]?.isRunning
  const doubtful = [...(isCertain ? [] : running), ...(own.length ? [] : recorded)]
  await stopIf(doubtful.filter(one => one instanceof Problem))
  const [killMode] = programs.find(({ unit }) => unit === own[0]?.patroni.unit)?.property('KillMode') ?? []
  const neighbours = known([...running, ...enabled, ...recorded]).filter(one => !isOwn(one))
  return { own, neighbours, record, killMode }
}

const severalUnits = (node: Host, { user, access }: ClientFolder, units: Instance[]) =>
  refused(`${user} has several units of Patroni on ${node.name}`, {
    because: listedFew(units.map(({ patroni, prefix }) => `${patroni.unit} uses ${prefix}`)),
    next: `stop and disable a unit that is no longer used${access.scope ? '' : ', or give each database its own client with a scope: see “Give each database its own client” in docs/patroni.md'}`,
  })

const notListed = ({ cluster, name }: Host, { user, access }: ClientFolder, { prefix }: Instance) =>
  refused(`Patroni on ${name} uses ${prefix}, but ${user} has ${patroniPrefix(access)}`, {
    next: [
      `if ${user} is for this Patroni, correct its line in the inventory, and keep its nodes:`,
      paste(accessLine(cluster, NAMESPACE, prefix, user)),
      `Otherwise correct the nodes of ${user}, or add a client for this Patroni:`,
      paste(accessLine(cluster, NAMESPACE, prefix)),
    ],
  })

/** The Patroni of this client on a node, running or not. Undefined if there is none. @throws Problem for unknown settings */
export const findPatroniOn = async (node: Host, folder: ClientFolder) => {
  const [{ own: units, neighbours, record, killMode }] = await Promise.all([
    instancesOn(node, folder),
    // Shares the round trip.
    findPrograms(node, 'vip-manager'),
  ])
  const [own, second] = units
  if (second) throw severalUnits(node, folder, units)
  const hasOwnCertificate = ({ values }: Instance) =>
    posix.basename(String(asValues(values.etcd3)?.cert)) === `${folder.user}.crt`
  const unlisted = neighbours.find(
    one =>
      !clientAt(node.cluster, NAMESPACE, one.prefix).folders.length &&
      (!own || (!own.isRunning && one.isRunning && hasOwnCertificate(one))),
  )
  if (unlisted) throw notListed(node, folder, unlisted)
  if (!own) return

  const { patroni, files, values, prefix } = own
  const [settings, another] = files.filter(file => 'etcd3' in file.values)
  const store = OTHER_STORES.find(key => key in values)
  if (store) throw unknownLayout(`${patroni.config} has the section ${store}. Patroni must use only etcd3`)
  if (!settings || another) throw unknownLayout(`${patroni.config} does not have one section etcd3`)
  if (!['string', 'number'].includes(typeof values.name))
    throw unknownLayout(`${patroni.config} has no name for the node`)
  const { vipManagers, watches } = await findVipManagers(node, folder, record.vipManagers, [
    { unit: patroni.unit, prefix },
    ...neighbours.map(one => ({ unit: one.patroni.unit, prefix: one.prefix })),
  ])
  const { hosts, host, url, proxy } = asValues(values.etcd3) ?? {}
  return {
    ...{ patroni, vipManagers, watches, settings, values, prefix, name: String(values.name) },
    endpoints: [hosts, host, url, proxy].flatMap(entriesIn),
    record: {
      path: nodeStateFile(node, folder, RECORD),
      content: `${JSON.stringify({ patroni, vipManagers })}\n`,
      isRecord: true,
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
  const [pidFile, versionFile, hasDatabase, upstream, remembersPause] = await Promise.all([
    node.file(`${data}/postmaster.pid`),
    node.file(`${data}/PG_VERSION`),
    node.test(sh`has_database ${data} ${config}`),
    node.output(sh`upstream_of ${data} ${config}`),
    node.test(
      sh`test -f ${`${data}/patroni.dynamic.json`} && grep -q '"pause": true' ${`${data}/patroni.dynamic.json`}`,
    ),
  ])
  return {
    runsPostgres: pidFile !== undefined,
    isEmpty: !pidFile && !versionFile && !hasDatabase,
    // A node without a database becomes a replica.
    hasUpstream: !hasDatabase || upstream !== '',
    remembersPause,
    upstream,
    address: typeof connect_address === 'string' ? connect_address.replace(/:\d+$|[[\]]/g, '') : undefined,
  }
}
