import { listed } from '../../../lib/util/text.ts'
import { compacts } from '../../etcd/cluster/compaction.ts'
import type { UnmanagedProcess } from '../../etcd/cluster/unmanaged-process.ts'
import type { Flags, Settings } from '../../etcd/config/etcd-yaml.ts'
import { nanoseconds } from '../../etcd/config/formats.ts'
import { configProblems, isFlag, keyOfFlag, SECTION_FLAGS } from '../../etcd/inventory/etcd-keys.ts'
import { typeOf } from '../../etcd/inventory/etcd-values.ts'

// Turns the settings of unmanaged members into `etcd.config`. A setting is either imported, or named in a comment.

/** Settings that follow from other inventory keys, that only a bootstrap reads, or that all managed members have. */
const REPLACED =
  /^(name|data-dir|wal-dir|(listen|advertise)-(client|peer|metrics)-urls|initial-(advertise-peer-urls|cluster.*)|discovery.*|(peer-)?(cert-file|key-file|trusted-ca-file|client-cert-auth|auto-tls)|logger|log-(outputs?|package-levels|rotation-config-json)|enable-log-rotation|debug|enable-v2|strict-reconfig-check|force-new-cluster)$/

/** As Go's strconv.ParseBool reads it. */
export const isOn = (value = ''): boolean => /^(1|t|true)$/i.test(value)

/** A cluster without compaction gets the default mode, and a new retention. */
const isReplaced = (key: string, settings: Flags) =>
  REPLACED.test(key) || (key.startsWith('auto-compaction-') && !compacts(settings))

const yamlValue = (key: string, flag: string): unknown => {
  const type = typeOf(key)
  if (type === 'text') return flag
  if (type === 'boolean') return isOn(flag)
  if (type === 'list') return flag.split(',')
  if (/^-?\d+$/.test(flag)) return Number(flag)
  return type === 'duration' ? (nanoseconds(flag) ?? flag) : flag
}

/** The place of a flag in etcd.yaml: `peer-cert-allowed-cn` → `peer-transport-security`, `allowed-cn`. */
const placeOf = (flag: string): [key: string, section?: string] => {
  for (const [section, flags] of Object.entries(SECTION_FLAGS))
    for (const [key, name] of Object.entries(flags))
      if (/^[a-z]/.test(section) && [name, `${section}.${key}`].includes(flag)) return [key, section]
  return [keyOfFlag(flag)]
}

const asConfig = (flags: [string, string][]): Settings => {
  const config: Settings = {}
  for (const [flag, value] of flags) {
    const [key, section] = placeOf(flag)
    if (section) config[section] = { ...Object(config[section]), [key]: yamlValue(key, value) }
    else config[key] = yamlValue(key, value)
  }
  return config
}

/** The first member's settings. Only the leader compacts, so the compaction of any member is that of the cluster. */
const commonSettings = (all: Flags[]): Flags => {
  const compacting = all.find(compacts)
  if (!compacting) return all[0]!
  const isCompaction = ([key]: [string, string]) => key.startsWith('auto-compaction-')
  return Object.fromEntries([
    ...Object.entries(all[0]!).filter(entry => !isCompaction(entry)),
    ...Object.entries(compacting).filter(isCompaction),
  ])
}

/** `etcd.config` from the first member, and comments that name every setting that it leaves out. */
export const importSettings = (
  members: { name: string; etcd: UnmanagedProcess }[],
  version: string,
  kubernetesCompacts: boolean,
) => {
  const settings = commonSettings(members.map(({ etcd }) => etcd.settings))
  const keys = [...new Set(members.flatMap(({ etcd }) => Object.keys(etcd.settings)))]
  const replaced = keys.filter(key => isReplaced(key, settings))
  const own = keys.filter(key => !replaced.includes(key))
  const known = own.filter(isFlag)

  const candidates = Object.entries(settings).filter(([key]) => known.includes(key))
  const problems = configProblems({ version, style: 'file', config: asConfig(candidates) } as never)
  const problemOf = (flag: string) =>
    problems.find(({ key }) => key === placeOf(flag).reverse().filter(Boolean).join('.'))?.problem
  const config = asConfig(candidates.filter(([flag]) => !problemOf(flag)))
  if (!compacts(settings)) config['auto-compaction-retention'] = kubernetesCompacts ? '0' : '1h'

  const unknown = own.filter(key => !known.includes(key))
  const comments = [
    `The runbooks set or omit these settings: ${listed(replaced)}. The dry run shows their old and new values.`,
    unknown.length > 0 && `Not imported, because a managed member has no such setting: ${listed(unknown)}.`,
    ...candidates.map(
      ([flag, value]) => problemOf(flag) && `Not imported: ${flag}: ${value} ${problemOf(flag)}.`,
    ),
    ...members.flatMap(({ name, etcd }) =>
      known
        .filter(key => etcd.settings[key] !== settings[key])
        .map(key => `${name} had ${key in etcd.settings ? `${key}: ${etcd.settings[key]}` : `no ${key}`}.`),
    ),
    !compacts(settings) &&
      (kubernetesCompacts
        ? 'Compaction stays off, because kube-apiserver compacts this cluster.'
        : 'Compaction was off. The adoption switches it on, and keeps one hour of history. For more, raise auto-compaction-retention.'),
  ]
  return { config, comments: comments.filter(comment => typeof comment === 'string') }
}
