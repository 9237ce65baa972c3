import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { nearest } from '../../../lib/errors/did-you-mean.ts'
import { runbookCommand, usage, warning } from '../../../lib/errors/problem.ts'
import { attempt, deepFreeze } from '../../../lib/util/functions.ts'
import { command, quote } from '../../../lib/util/quote.ts'
import { checkFleet } from './checks/fleet.ts'
import { NODE_CHECKS } from './checks/nodes.ts'
import { reporterFor } from './checks/reporter.ts'
import { SETTINGS_CHECKS } from './checks/settings.ts'
import { TOPOLOGY_CHECKS } from './checks/topology.ts'
import { type ClusterSpec, clusterOf } from './cluster.ts'
import { addError, has, sourceOf, throwIfInvalid } from './errors.ts'
import { checkVersion, releaseOf } from './releases.ts'
import { inventory } from './schema/inventory.ts'
import { parse } from './yaml.ts'

const FIRST_INVENTORY =
  'clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }'

/** Without `etcd.version`, the version is that of `install.packageVersion`, or else the default. */
const withoutVersion = (spec: ClusterSpec): ClusterSpec => {
  const version = releaseOf(spec.install.packageVersion ?? '')
  if (checkVersion(version).refuse) return { ...spec, hasDefaultVersion: true }
  return { ...spec, etcd: { ...spec.etcd, version } }
}

/** Like `load`, for a text. `file` is used for messages and relative paths. */
export const read = (text: string, file: string): ClusterSpec[] => {
  const path = resolve(file)
  const directory = dirname(path)
  const relativePath = relative(process.cwd(), path)
  const name = relativePath.startsWith('../../') || relativePath.length > path.length ? path : relativePath
  const source = sourceOf(name, directory, text)
  const input = inventory.read(parse(source), { source, path: [] })
  throwIfInvalid(source)
  const all = Object.entries(input.clusters).map(([name, cluster]) => {
    const spec = clusterOf(name, cluster, { file: path, directory })
    return has({ source, path: ['clusters', name, 'etcd', 'version'] }) ? spec : withoutVersion(spec)
  })
  if (!all.length)
    addError({ source, path: [] }, `there are no clusters. Start with this line: ${FIRST_INVENTORY}`)
  for (const cluster of all)
    for (const check of [...TOPOLOGY_CHECKS, ...SETTINGS_CHECKS, ...NODE_CHECKS])
      check(cluster, reporterFor(cluster, source))
  checkFleet(all, source)
  throwIfInvalid(source)
  return deepFreeze(all)
}

const MAX_BYTES = 4_000_000

/** Suggests a file with a similar name, or the same path in this repository. */
const missingFile = (file: string): string => {
  const neighbors = attempt(() => readdirSync(dirname(file)))?.filter(name => /\.ya?ml$/.test(name))
  const similar = nearest(basename(file), neighbors ?? [])
  const meant = similar
    ? join(dirname(file), similar)
    : resolve(fileURLToPath(new URL('../../..', import.meta.url)), file)
  const advice = existsSync(meant) ? `Did you mean --hosts ${quote(meant)}? If not, use` : 'Use'
  return `${file} does not exist (looked for ${resolve(file)}). ${advice} --hosts FILE, or create it with this line and your addresses:\n${FIRST_INVENTORY}`
}

const readText = (file: string): string => {
  try {
    const status = statSync(file)
    if (status.isDirectory()) throw usage(`${file} is a directory. Name the file: --hosts ${file}/hosts.yaml`)
    if (!status.isFile()) throw usage(`${file} is not a regular file. Save the inventory to a file`)
    if (status.size > MAX_BYTES)
      throw usage(
        `${file} has ${status.size} bytes. The limit is ${MAX_BYTES}. Split it into several inventories`,
      )
    return new TextDecoder().decode(readFileSync(file))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (!code) throw error
    if (code !== 'ENOENT') throw usage(`${file} cannot be read (${code}): check its owner and mode`)
    throw usage(missingFile(file), {
      next: ['for production, write the inventory and its secrets with:', runbookCommand('init', '--help')],
    })
  }
}

/**
 * Reads and validates an inventory. Returns its clusters in the order of the file, frozen.
 * @throws Problem exit 2 with the line and column of each error
 */
export const load = (file: string): ClusterSpec[] => {
  const clusters = read(readText(file), file)
  if (!(statSync(file).mode & 0o022)) return clusters
  const isOpen = warning(`${file} can be changed by other users, who could then run commands on the hosts`, {
    next: command`chmod go-w ${file}`,
  })
  return deepFreeze(clusters.map(cluster => ({ ...cluster, warnings: [isOpen, ...cluster.warnings] })))
}
