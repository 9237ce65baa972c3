import { stringify } from 'yaml'
import type { Key, Keys, Section } from '../lib/inventory/kinds.ts'
import { inventory } from '../lib/inventory/schema.ts'
import { wrap } from '../lib/util/text.ts'

const HEAD = `# yaml-language-server: $schema=docs/hosts.schema.json
#
# The inventory: which machines form which etcd cluster, and how. Copy it to hosts.yaml and keep only what differs:
#
#   clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }
#
# is a whole inventory. Every key stands below with what it means. A key with a value shows its default; a key
# behind # has none, or one that depends on others, and shows an example. Made from lib/inventory/schema.ts.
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
  { about, kind, example, required, ...key }: Key,
  indent: string,
): string[] => {
  const head = comment(about, indent)
  if (isSection(kind) && !example) return ['', ...head, ...valueLines(name, kind, indent)]
  if (!isSection(kind) && key.default && example instanceof Object && !Array.isArray(example)) {
    const entries = Object.entries(example).flatMap(([own, value]) => valueLines(own, value, `${indent}  `))
    return ['', ...head, `${indent}${name}:`, ...entries]
  }
  const hidden = example !== undefined && !required
  return [...head, `${indent}${hidden ? '#' : ''}${name}: ${inOneLine(example ?? key.default)}`]
}

const sectionLines = (keys: Keys, indent: string): string[] =>
  Object.entries(keys).flatMap(([name, key]) => keyLines(name, key, indent))

/** hosts.example.yaml: every key with its default and what it means; also the example that loads as it stands. */
export const example = (): string => `${HEAD}${sectionLines(inventory.keys, '').join('\n')}\n`

/** docs/hosts.schema.json, for editors that complete and check YAML. */
export const jsonSchema = (): string => {
  const schema = {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Inventory of etcd clusters (hosts.yaml)',
    ...inventory.json,
  }
  return `${JSON.stringify(schema, null, 2)}\n`
}
