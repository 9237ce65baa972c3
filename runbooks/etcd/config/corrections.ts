import type { EtcdStyle } from '../inventory/cluster.ts'
import { SECTION_FLAGS } from '../inventory/etcd-keys.ts'
import { commandOf, environmentValue, execWord, readEnvironment, readFlags } from './formats.ts'
import type { Harm } from './harms.ts'
import { yaml } from './yaml.ts'

// Corrects single keys in a host's settings. Other keys and comments stay.

/** Where etcd.yaml has the setting of a flag. */
const pathOf = (flag: string): string[] =>
  Object.entries(SECTION_FLAGS).flatMap(([section, flags]) =>
    Object.keys(flags).flatMap(key => (flags[key] === flag ? [[section, key]] : [])),
  )[0] ?? [flag]

const inConfig = (text: string, harms: Harm[]): string => {
  const { isMap, parseDocument } = yaml()
  const document = parseDocument(text, { version: '1.1', uniqueKeys: false })
  for (const { key, right } of harms) {
    const path = pathOf(key)
    const parent = document.getIn(path.slice(0, -1))
    if (isMap(parent)) {
      // etcd accepts a key twice, and in any case.
      const equal = parent.items.filter(item => String(item.key).toLowerCase() === path.at(-1)!.toLowerCase())
      const extra = equal.slice(right === undefined ? 0 : 1)
      parent.items = parent.items.filter(item => !extra.includes(item))
    } else if (right !== undefined) document.set(path[0], document.createNode({}))
    if (right !== undefined) document.setIn(path, right === 'true' ? true : right)
  }
  return document.toString({ lineWidth: 0 })
}

const inEnvironment = (text: string, harms: Harm[]): string => {
  const kept = text
    .trimEnd()
    .split('\n')
    .filter(line => !harms.some(({ key }) => key in readEnvironment(line)))
  const added = harms.flatMap(({ key, right }) =>
    right === undefined ? [] : `ETCD_${key.toUpperCase().replaceAll('-', '_')}=${environmentValue(right)}`,
  )
  return `${[...kept, ...added].join('\n')}\n`
}

const inUnit = (text: string, harms: Harm[]): string => {
  const command = commandOf(text)
  const flags = { ...readFlags(command), ...Object.fromEntries(harms.map(({ key, right }) => [key, right])) }
  const words = Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : `--${flag}=${value}`,
  )
  const line = `ExecStart=${[command[0]!, ...words].map(execWord).join(' \\\n  ')}`
  return text.replace(/^ExecStart *=(.*\\\n)*.*$/gm, () => line)
}

/** The text of a style's file without these harmful settings. */
export const corrected = (style: EtcdStyle, text: string, harms: Harm[]): string =>
  ({ file: inConfig, env: inEnvironment, flags: inUnit })[style](text, harms)
