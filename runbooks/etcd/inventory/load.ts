import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  parseDocument,
  type ScalarTag,
  type Tags,
  visit,
} from 'yaml'
import { nearest } from '../../../lib/errors/did-you-mean.ts'
import { usage, warning } from '../../../lib/errors/problem.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command, quote } from '../../../lib/util/quote.ts'
import { reporterFor } from './checks/reporter.ts'
import { SETTINGS_CHECKS } from './checks/settings.ts'
import { TOPOLOGY_CHECKS } from './checks/topology.ts'
import { type ClusterSpec, clusterOf } from './cluster.ts'
import {
  addError,
  type InventorySource,
  type Path,
  pathKey,
  position,
  quoted,
  rangeOf,
  throwIfInvalid,
} from './errors.ts'
import { inventory } from './schema/inventory.ts'

const FIRST_INVENTORY =
  'clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }'

// Only decimal integers are numbers. 0600, 3.10 and 1e3 stay strings.
const wholeNumber: ScalarTag = {
  tag: 'tag:yaml.org,2002:int',
  default: true,
  test: /^-?(0|[1-9]\d*)$/,
  resolve: (text, onError) => {
    if (!Number.isSafeInteger(Number(text))) onError(`${quoted(text)} is too large a number`)
    return Number(text)
  },
}
const customTags = (tags: Tags): Tags => [
  ...tags.filter(tag => typeof tag === 'string' || !/:(int|float)$/.test(tag.tag)),
  wholeNumber,
]

// The parser recurses, and V8 aborts the whole process when it runs out of stack inside a regular expression.
const TOO_DEEP = /^(?: {200}|[ \t]*(?:[-?:][ \t]+){50})|(?:[[{][^[\]{}]*){50}[[{]/m

const FORBIDDEN: [RegExp, string][] = [
  [/\uFFFD/, 'this is not UTF-8. Save the file as UTF-8'],
  [/[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/, 'this is a control character. Remove it'],
  [/^%YAML (?!1\.2\s)/m, 'the inventory is YAML 1.2. Remove the %YAML line'],
  [
    /-----BEGIN [A-Z ]*PRIVATE KEY-----/,
    'a private key does not belong in the inventory. Move it to a file of mode 600, and write its path',
  ],
  [TOO_DEEP, 'this is nested more than 50 levels deep. Remove it'],
]

const YAML_ERRORS: Record<string, string> = {
  TAB_AS_INDENT: 'a tab is used as indentation, which YAML does not allow. Use spaces',
  BLOCK_AS_IMPLICIT_KEY: 'a second `key:` on this line. Start a new line, or put the text in quotes',
  MULTIPLE_ANCHORS: 'anchors are not allowed in an inventory. Repeat the value',
  BAD_ALIAS: 'aliases are not allowed in an inventory. Repeat the value',
  MULTIPLE_DOCS: 'a second YAML document starts here. Use one document in each file',
}

/** Records the position of each key and value. Rejects anchors, aliases, tags and duplicate keys. */
const indexNodes = (source: InventorySource, node: unknown, path: Path = []): void => {
  const { text, ranges, errors } = source
  const reject = (node: unknown, message: string) => void errors.push({ range: rangeOf(node), message })
  if (!isNode(node)) return
  if (isAlias(node)) reject(node, YAML_ERRORS.BAD_ALIAS!)
  else if (node.anchor) reject(node, YAML_ERRORS.MULTIPLE_ANCHORS!)
  const tag = node.tag?.replace('tag:yaml.org,2002:', '!!')
  if (tag) reject(node, `the tag ${quoted(tag)} is not allowed in an inventory. Remove it`)

  const record = (own: Path, key: unknown, value: unknown) => {
    const hasValue = isScalar(value) && value.value !== null
    ranges.set(pathKey(own), { key: rangeOf(key), value: rangeOf(hasValue ? value : key) })
    indexNodes(source, value, own)
  }
  if (isSeq(node)) for (const [at, item] of node.items.entries()) record([...path, at], item, item)
  if (!isMap(node)) return
  for (const { key, value } of node.items) {
    const own = [...path, String(key)]
    const first = ranges.get(pathKey(own))
    indexNodes(source, key)
    if (!isScalar(key) || key.value === null) reject(key, 'a key must be one word. Write `name: value`')
    else if (first) {
      const [line] = position(text, first.key[0])
      reject(key, `${quoted(key.value)} is a duplicate key (first in line ${line}). Merge or rename them`)
    } else record(own, key, value)
  }
}

/** YAML reads `etcd2:10.0.0.12` as one word, and its own error depends on the neighboring lines. */
const rejectMissingSpaces = ({ text, errors }: InventorySource, document: Document) =>
  visit(document, {
    Pair: (_, { key, value }) => {
      const isOnlyHost = ['members', 'loadBalancers'].includes(String(key)) && isScalar(value)
      // A valid pair can have a colon in its key, but neither a line break nor a missing value.
      const isBroken = !value || text.slice(...rangeOf(key)).includes('\n')
      if (isOnlyHost || isBroken) {
        const [start, end] = rangeOf(isOnlyHost ? value : key)
        const [word] = /^[\w-]+:\S+/.exec(text.slice(start, end)) ?? []
        if (word)
          errors.push({
            range: [start, start + word.length],
            message: `${quoted(word)} needs a space after the colon`,
          })
      }
    },
  })

/** Parses YAML 1.2. */
const parse = (source: InventorySource): unknown => {
  const { text, errors } = source
  for (const [pattern, message] of FORBIDDEN) {
    const found = pattern.exec(text)
    if (found) errors.push({ range: [found.index, found.index + found[0].length], message })
    throwIfInvalid(source)
  }
  const document = parseDocument(text, {
    customTags,
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: 'error',
  })
  rejectMissingSpaces(source, document)
  throwIfInvalid(source)
  const [error] = document.errors
  // Later errors usually follow from the first error.
  if (error) {
    const message = error.code === 'TAG_RESOLVE_FAILED' ? error.message : YAML_ERRORS[error.code]
    const original = error.message.replace(/^./, first => first.toLowerCase())
    errors.push({ range: error.pos, message: message ?? `this is not YAML: ${original}` })
  } else indexNodes(source, document.contents)
  throwIfInvalid(source)
  return document.toJS()
}

/** Like `load`, for a text. `file` is used for messages and relative paths. */
export const read = (text: string, file: string): ClusterSpec[] => {
  const path = resolve(file)
  const directory = dirname(path)
  const relativePath = relative(process.cwd(), path)
  const name = relativePath.startsWith('../../') || relativePath.length > path.length ? path : relativePath
  const source: InventorySource = { name, directory, text, ranges: new Map(), errors: [] }
  const input = inventory.read(parse(source), { source, path: [] })
  throwIfInvalid(source)
  const all = Object.entries(input.clusters).map(([name, cluster]) =>
    clusterOf(name, cluster, { file: path, directory }),
  )
  if (!all.length)
    addError({ source, path: [] }, `there are no clusters. Start with this line: ${FIRST_INVENTORY}`)
  for (const cluster of all)
    for (const check of [...TOPOLOGY_CHECKS, ...SETTINGS_CHECKS])
      check(cluster, reporterFor(cluster, source), all)
  throwIfInvalid(source)
  return all
}

const MAX_BYTES = 1_000_000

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
    if (status.size > MAX_BYTES) throw usage(`${file} has ${status.size} bytes. The limit is ${MAX_BYTES}`)
    return new TextDecoder().decode(readFileSync(file))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (!code) throw error
    throw usage(
      code === 'ENOENT' ? missingFile(file) : `${file} cannot be read (${code}): check its owner and mode`,
    )
  }
}

/**
 * Reads and validates an inventory. Returns its clusters in the order of the file.
 * @throws Problem exit 2 with the line and column of each error
 */
export const load = (file: string): ClusterSpec[] => {
  const clusters = read(readText(file), file)
  const isOpen = `${file} can be changed by other users, who could then run commands on the hosts`
  if (statSync(file).mode & 0o022)
    for (const { warnings } of clusters)
      warnings.unshift(warning(isOpen, { next: command`chmod go-w ${file}` }))
  return clusters
}
