import { MANAGED } from '../../../lib/resources/files.ts'
import type { KernelFeatures } from '../../../lib/resources/namespaces.ts'
import type { EtcdStyle } from '../inventory/cluster.ts'
import { configFile, environmentFile, unitFile } from '../inventory/paths.ts'
import type { Flags, SettingsInput } from './etcd-yaml.ts'
import {
  canonical,
  commandOf,
  flagsOf,
  parseConfig,
  readEnvironment,
  readFlags,
  renderConfig,
  renderEnvironment,
  renderFlags,
  unitLines,
} from './formats.ts'
import { renderUnit, runtimeDirectives } from './unit.ts'

/** The file of each `etcd.style`. `effective` returns the part of its text that needs a restart when it changes. */
export const STYLES = {
  file: {
    path: configFile,
    render: (input: SettingsInput) => renderConfig(input),
    read: parseConfig,
    // Invalid YAML is compared as text.
    effective: (text: string) => canonical(parseConfig(text) ?? [text]),
  },
  env: {
    path: environmentFile,
    render: renderEnvironment,
    read: readEnvironment,
    effective: (text: string) => canonical(readEnvironment(text)),
  },
  flags: {
    path: unitFile,
    render: (input: SettingsInput, kernel?: KernelFeatures) =>
      renderUnit(input.cluster, input.member, kernel, renderFlags(input)),
    read: (text: string) => readFlags(commandOf(text)),
    effective: runtimeDirectives,
  },
}

/** Texts of the files that may hold settings, by path. */
type Texts = Record<string, string | undefined>

/** The style that the unit uses. Without a unit, the style of the settings file that exists. */
export const styleIn = (texts: Texts): EtcdStyle | undefined => {
  const unit = texts[unitFile] ?? ''
  const command = commandOf(unit)
  if (!command.length) {
    if (texts[configFile] !== undefined) return 'file'
    // The distribution's package also installs this file.
    return texts[environmentFile]?.includes(MANAGED) ? 'env' : undefined
  }
  if (readFlags(command)['config-file'] !== undefined) return 'file'
  return unitLines(unit).includes(`EnvironmentFile=${environmentFile}`) ? 'env' : 'flags'
}

/** The settings that etcd would start with. Undefined if their file is missing or invalid. */
export const flagsIn = (texts: Texts): Flags | undefined => {
  const { path, read } = STYLES[styleIn(texts) ?? 'file']
  const text = texts[path]
  const settings = text === undefined ? undefined : read(text)
  return settings && flagsOf(settings)
}
