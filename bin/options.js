// zx reads the options before a script. It ignores those that it does not know, and can take the script for their value.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { ROOT } from './locations.js'
import { isFile, runbookFile, scriptOf } from './scripts.js'

const WITH_VALUE = /^(-[el]|--(shell|prefix|postfix|prefer-local|eval|cwd|ext|registry|env|env-file))(=|$)/
/** Without --help and --version, with which zx starts no script. */
const WITHOUT_VALUE = /^(-[il]+|--(no-)?(quiet|verbose|install|prefer-local|repl|experimental))(=|$)/

const isOption = word => /^-./.test(word) && word !== '--'
const isZxOption = word => WITH_VALUE.test(word) || WITHOUT_VALUE.test(word)

export const hasOnlyZxOptions = words => words.filter(isOption).every(isZxOption)

/** In `--prefer-local deploy.ts`, zx would take the script for a directory. */
export const fixPreferLocal = words => {
  const isValue = at => WITH_VALUE.test(words[at - 1]) && !words[at - 1].includes('=') && !isScript(at)
  const isScript = at => /^(-l|--prefer-local)$/.test(words[at - 1]) && isFile(words[at])
  const first = words.findIndex((word, at) => !isOption(word) && !isValue(at))
  return isScript(first) ? words.with(first - 1, '--prefer-local=true') : words
}

const isEtcdctl = word => resolve(runbookFile(word) ?? word) === `${ROOT}runbooks/etcdctl.ts`

/** The position of the command `etcdctl`, or -1. The runbooks' options stand before it, and all later words are its own. */
export const etcdctlPosition = words => {
  const isValue = at => /^--(hosts|cluster|limit|sudo-password-fd)$/.test(words[at - 1])
  const at = words.findIndex((word, at) => !isOption(word) && !isValue(at))
  return at >= 0 && isEtcdctl(words[at]) ? at : -1
}

/** `help`, `help RUNBOOK` and `version` stand for their options, unless a script has that name. */
export const withoutAliases = words => {
  const [first, ...rest] = words
  if (!['help', 'version'].includes(first) || scriptOf(first)) return words
  if (first === 'version' || !rest.length || isEtcdctl(rest[0])) return [`--${first}`, ...rest]
  // Another script may ignore --help, and run.
  return isRunbook(rest[0]) ? [...rest, '--help'] : ['--help']
}

/** A runbook that this misses refuses the options itself, once zx starts it. */
const isRunbook = word => {
  const file = runbookFile(word) ?? word
  if (!isFile(file)) return false
  return (
    resolve(file).startsWith(`${ROOT}runbooks/`) ||
    /\brunbook(<.*>)?\(\s*import\.meta\b/.test(readFileSync(file, 'utf8'))
  )
}

/**
 * Finds options that would not reach their script: any option before a runbook, and one that zx lacks before another script.
 * @param words all arguments
 * @param rest the arguments that zx takes for the script and its own arguments
 * @returns the position of the script, and the positions of the words that must follow it
 */
export const misplacedOptions = (words, rest) => {
  if (!isOption(words[0] ?? '')) return
  // `rest` lacks the first `--`.
  const end = words.length - rest.length - (words.includes('--') ? 1 : 0)
  const start = words[end] === '--' ? end + 1 : end
  // In Ansible's `-i hosts.yaml`, zx sees a script.
  const hasScript =
    hasOnlyZxOptions(words.slice(0, end)) &&
    start < words.length &&
    scriptOf(words[start]) &&
    !/\.ya?ml$/.test(words[start])
  const candidates = words
    .keys()
    .take(hasScript ? start + 1 : Infinity)
    .toArray()
  const at =
    candidates.find(at => /^[^-].*\.([mc]?[jt]s|md)$/.test(words[at]) && scriptOf(words[at])) ??
    (hasScript ? start : undefined) ??
    candidates.find(
      at => runbookFile(words[at]) && !/^--(cluster|confirm-cluster|limit)$/.test(words[at - 1]),
    )
  if (at === undefined) return
  const [before, movesAll] = [words.slice(0, at), isRunbook(words[at])]
  // A value moves with its option.
  const optionAt = index => before.slice(0, index + 1).findLast(isOption)
  const moved = [...before.keys()].filter(index => movesAll || !isZxOption(optionAt(index)))
  return moved.length ? { at, moved } : undefined
}
