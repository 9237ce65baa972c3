import { stringify } from 'yaml'
import { wrap } from '../../lib/util/text.ts'
import { inventory } from '../../runbooks/etcd/inventory/schema/inventory.ts'
import type { Key, Keys, Section } from '../../runbooks/etcd/inventory/value-types.ts'

const HEAD = `# yaml-language-server: $schema=docs/hosts.schema.json
#
# The inventory lists the hosts and settings of each etcd cluster. This is a complete inventory:
#
#   clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }
#
# Start hosts.yaml with that line, and copy only the keys that you change. Each setting shows its default.
# A key that is commented out shows an example. Local paths are relative to this file, and may start with ~/.
# Generated from runbooks/etcd/inventory/schema.
`

const WIDTH = 100

const comment = (text: string, indent: string): string[] =>
  wrap(text, WIDTH - indent.length - 2).map(line => `${indent}# ${line}`)

const inOneLine = (value: unknown): string =>
  stringify(value, { collectionStyle: 'flow', lineWidth: 0, singleQuote: true }).trim()

const isSection = (value: unknown): value is Section<Keys> => value instanceof Object && 'keys' in value

const valueLines = (name: string, value: unknown, indent: string): string[] =>
  isSection(value)
    ? [`${indent}${name}:`, ...sectionLines(value.keys, `${indent}  `)]
    : [`${indent}${name}: ${inOneLine(value)}`]

const keyLines = (
  name: string,
  { about, type, example, required, ...key }: Key,
  indent: string,
): string[] => {
  const head = comment(about, indent)
  if (isSection(type) && !example) return ['', ...head, ...valueLines(name, type, indent)]
  if (!isSection(type) && key.default && example instanceof Object && !Array.isArray(example)) {
    const entries = Object.entries(example).flatMap(([own, value]) => valueLines(own, value, `${indent}  `))
    return ['', ...head, `${indent}${name}:`, ...entries]
  }
  const hidden = example !== undefined && !required
  return [...head, `${indent}${hidden ? '#' : ''}${name}: ${inOneLine(example ?? key.default)}`]
}

const sectionLines = (keys: Keys, indent: string): string[] =>
  Object.entries(keys).flatMap(([name, key]) => keyLines(name, key, indent))

/** hosts.example.yaml: a valid inventory that documents every key and its default. */
export const example = (): string => `${HEAD}${sectionLines(inventory.keys, '').join('\n')}\n`

/** docs/hosts.schema.json, for editors that complete and check YAML. */
export const jsonSchema = (): string => {
  const schema = {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Inventory of etcd clusters (hosts.yaml)',
    ...inventory.json,
    patternProperties: { '^x-': { description: 'A place for YAML anchors.' } },
  }
  return `${JSON.stringify(schema, null, 2)}\n`
}
