import {
  type Alias,
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  type Node,
  parseDocument,
  type ScalarTag,
  type Tags,
  visit,
  type YAMLMap,
} from 'yaml'
import { strayCharacter } from '../../../lib/util/typed-text.ts'
import {
  type InventorySource,
  type Path,
  pathKey,
  position,
  quoted,
  rangeOf,
  throwIfInvalid,
} from './errors.ts'

// Turns the inventory's text into plain values, and records where each value is.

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
  [/\r(?!\n)/, 'this line ends with only a carriage return. Save the file with Unix or Windows line endings'],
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
  MULTIPLE_DOCS: 'a second YAML document starts here. Use one document in each file',
}

const reject = ({ errors }: InventorySource, node: unknown, message: string) =>
  void errors.push({ range: rangeOf(node), message })

/** Word processors and web pages add such characters. They are fine in a comment. */
const rejectStrayCharacters = ({ text, errors }: InventorySource) => {
  if (!/[^\0-\x7f]/.test(text)) return
  let start = 0
  for (const token of new Lexer().lex(text)) {
    // The lexer adds control characters as markers.
    if (!text.startsWith(token, start)) continue
    const stray = !token.startsWith('#') && strayCharacter(token)
    if (stray)
      errors.push({ range: [start + stray.at, start + stray.at + 1], message: `this is ${stray.what}` })
    start += token.length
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

/** The node of each alias. `Alias.resolve` would search the whole document for each alias. */
const resolveAliases = (source: InventorySource, document: Document): Map<unknown, Node> => {
  const anchors = new Map<string, Node>()
  const targets = new Map<Alias, Node>()
  visit(document, {
    Node: (_, node, parents) => {
      if (node.anchor) anchors.set(node.anchor, node)
      if (!isAlias(node)) return
      const [target, name] = [anchors.get(node.source), quoted(`&${node.source}`)]
      if (!target) reject(source, node, `there is no anchor ${name} above this alias. For a text, use quotes`)
      else if (parents.includes(target)) reject(source, node, `this alias is inside of its anchor ${name}`)
      else targets.set(node, target)
    },
  })
  return targets
}

const MAX_VALUES = 500_000
const MAX_DEPTH = 50

/** Replaces the aliases, and records the position of each key and value. Rejects tags and duplicate keys. */
const indexNodes = (source: InventorySource, root: unknown, targets: Map<unknown, Node>): void => {
  const { ranges } = source
  const resolved = (node: unknown) => targets.get(node) ?? node
  let values = 0

  const index = (node: unknown, path: Path, depth: number): void => {
    if (!isNode(node)) return
    if (++values > MAX_VALUES || depth > MAX_DEPTH) {
      const limit = depth > MAX_DEPTH ? `${MAX_DEPTH} levels` : `${MAX_VALUES} values`
      reject(
        source,
        node,
        `with its aliases expanded, the inventory has more than ${limit}. That is the limit`,
      )
      throwIfInvalid(source)
    }
    const tag = node.tag?.replace('tag:yaml.org,2002:', '!!')
    if (tag) reject(source, node, `the tag ${quoted(tag)} is not allowed in an inventory. Remove it`)
    if (isMap(node)) indexMap(node, path, depth)
    if (!isSeq(node)) return
    node.items = node.items.map(resolved)
    for (const [at, item] of node.items.entries()) record([...path, at], item, item, depth)
  }

  const record = (path: Path, key: unknown, value: unknown, depth: number) => {
    const hasValue = isScalar(value) && value.value !== null
    ranges.set(pathKey(path), { key: rangeOf(key), value: rangeOf(hasValue ? value : key) })
    index(value, path, depth + 1)
  }

  const indexMap = ({ items }: YAMLMap, path: Path, depth: number) => {
    const keys = new Map<string, unknown>()
    const merged: unknown[] = []
    for (const pair of items) {
      const [key, value] = [resolved(pair.key), resolved(pair.value)]
      Object.assign(pair, { key, value })
      const name =
        isScalar(key) && key.value !== null ? (isMergeKey(key) ? '<<' : String(key.value)) : undefined
      if (name === undefined) reject(source, key, 'a key must be one word. Write `name: value`')
      else if (keys.has(name)) {
        const [line] = position(source, rangeOf(keys.get(name))[0])
        reject(
          source,
          key,
          `${quoted(name)} is a duplicate key (first in line ${line}). Merge or rename them`,
        )
      } else if (isMergeKey(key)) {
        if (isSeq(value)) value.items = value.items.map(resolved)
        const maps = isSeq(value) ? value.items : [value]
        if (!maps.every(isMap)) reject(source, key, '`<<` needs the alias of a map, such as `<<: *common`')
        merged.push(...maps)
      } else {
        index(key, path, depth)
        // An own key, or that of an earlier map, replaces a merged key.
        record(
          ranges.has(pathKey([...path, name])) ? [...path, '<<', name] : [...path, name],
          key,
          value,
          depth,
        )
      }
      if (name !== undefined) keys.set(name, key)
    }
    for (const map of merged) index(map, path, depth + 1)
  }

  index(root, [], 0)
}

const isMergeKey = (key: unknown) => isScalar(key) && typeof key.value === 'symbol'

/** Removes the top-level keys that only hold anchors. Compose files start them with `x-`. */
const removeAnchorBlocks = ({ contents }: Document, used: Set<unknown>) => {
  if (!isMap(contents)) return
  contents.items = contents.items.filter(
    ({ key, value }) => String(key) === 'clusters' || !(String(key).startsWith('x-') || used.has(value)),
  )
}

/** Parses YAML 1.2, with merge keys. @throws Problem exit 2 */
export const parse = (source: InventorySource): unknown => {
  const { text, errors } = source
  for (const [pattern, message] of FORBIDDEN) {
    const found = pattern.exec(text)
    if (found) errors.push({ range: [found.index, found.index + found[0].length], message })
    throwIfInvalid(source)
  }
  rejectStrayCharacters(source)
  throwIfInvalid(source)
  const document = parseDocument(text, {
    customTags,
    merge: true,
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
  }
  throwIfInvalid(source)
  const targets = resolveAliases(source, document)
  throwIfInvalid(source)
  removeAnchorBlocks(document, new Set(targets.values()))
  indexNodes(source, document.contents, targets)
  throwIfInvalid(source)
  return document.toJS()
}
