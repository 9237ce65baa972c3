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

/** Without a retention, the mode has no effect. The inventory would refuse some modes with the default retention. */
const isReplaced = (key: string, settings: Flags) =>
  REPLACED.test(key) || (key === 'auto-compaction-mode' && !compacts(settings))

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

/** `etcd.config` from the first member, and comments that name every setting that it leaves out. */
export const importSettings = (members: { name: string; etcd: UnmanagedProcess }[], version: string) => {
  const { settings } = members[0]!.etcd
  const keys = [...new Set(members.flatMap(({ etcd }) => Object.keys(etcd.settings)))]
  const replaced = keys.filter(key => isReplaced(key, settings))
  const own = keys.filter(key => !replaced.includes(key))
  const known = own.filter(isFlag)

  const candidates = Object.entries(settings).filter(([key]) => known.includes(key))
  const problems = configProblems({ version, style: 'file', config: asConfig(candidates) } as never)
  const problemOf = (flag: string) =>
    problems.find(({ key }) => key === placeOf(flag).reverse().filter(Boolean).join('.'))?.problem
  const config = asConfig(candidates.filter(([flag]) => !problemOf(flag)))
  // Compaction stays off. A client may need the history, and kube-apiserver compacts on its own.
  if (!compacts(settings)) config['auto-compaction-retention'] = '0'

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
      'Compaction was off, and stays off. To compact every hour, remove auto-compaction-retention.',
  ]
  return { config, comments: comments.filter(comment => typeof comment === 'string') }
}
