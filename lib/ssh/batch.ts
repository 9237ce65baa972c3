import { randomBytes } from 'node:crypto'
import { commandLine } from '../util/quote.ts'

/** A file, directory or link, as stat(1) sees it. Only files up to 1 MiB have a sha256. */
export type File = {
  type: 'file' | 'directory' | 'link' | 'other'
  mode: string
  owner: string
  group: string
  size: number
  /** Seconds since 1970, to the ms. */
  modified: number
  target?: string
  sha256?: string
}

const PROPERTIES = [
  'ActiveState',
  'FragmentPath',
  'LimitNOFILE',
  'LoadState',
  'MainPID',
  'NeedDaemonReload',
  'NRestarts',
  'PrivateMounts',
  'RefuseManualStart',
  'Result',
  'SubState',
  'UnitFileState',
] as const

/** systemd's properties of a unit, by their own names. */
export type Unit = { [property in (typeof PROPERTIES)[number]]?: string }

/** Queries of one kind share a script, because starting a program costs more than its answer. */
type Part = {
  script: string
  /** Returns the answers in the order of the queries. `printed` is undefined if the script failed. */
  read: (printed?: string) => unknown[]
}

const TYPES: Record<string, File['type']> = {
  'regular file': 'file',
  'regular empty file': 'file',
  directory: 'directory',
  'symbolic link': 'link',
}

const files = (paths: string[]): Part => ({
  script: `QUOTING_STYLE=literal stat -c '%n|%F|%a|%U|%G|%s|%.3Y|%N' -- ${commandLine(paths)}
find ${commandLine(paths)} -maxdepth 0 -type f -size -2049 -exec sha256sum {} +
:`,
  read: (printed = '') => {
    const found = new Map<string, File>()
    for (const line of printed.split('\n')) {
      const [path = '', type = '', mode = '', owner = '', group = '', size, modified, ...named] =
        line.split('|')
      if (type)
        found.set(path, {
          type: TYPES[type] ?? 'other',
          mode: mode.padStart(4, '0'),
          owner,
          group,
          size: Number(size),
          modified: Number(modified),
          target: named.join('|').split(' -> ')[1],
        })
      else if (line) Object.assign(found.get(line.slice(66)) ?? {}, { sha256: line.slice(0, 64) })
    }
    return paths.map(path => found.get(path))
  },
})

/** The first line lists the numbers of the files that exist. A separator precedes each text. */
const texts = (paths: string[], mark: string): Part => ({
  script: `between=$SESSION/between
printf '\\n=%s\\n' ${mark} >"$between"
set -- ${commandLine(paths)}
for text; do
  shift
  number=$((\${number:-0} + 1))
  [ ! -f "$text" ] || [ ! -r "$text" ] || { printf '%s ' "$number" && set -- "$@" "$between" "$text"; }
done
[ $# = 0 ] || cat -- "$@"
:`,
  read: (printed = '') => {
    const [numbers = '', ...found] = printed.split(`\n=${mark}\n`)
    const present = numbers.split(' ').map(Number)
    return paths.map((_, at) => found[present.indexOf(at + 1)])
  },
})

const units = (names: string[]): Part => ({
  script: `systemctl show -p ${PROPERTIES.join()} -- ${commandLine(names)}`,
  read: (printed = '') => {
    const found = printed
      .split('\n\n')
      .map((unit): Unit => Object.fromEntries([...unit.matchAll(/^(.+?)=(.*)$/gm)].map(([, ...all]) => all)))
    return names.map((_, at) => found[at] ?? {})
  },
})

const KINDS = { file: files, text: texts, unit: units }

/**
 * Builds a read-only script for queries such as `file /etc/hosts`. `read` parses its output. It returns undefined for
 * truncated output, where a file could seem to be missing.
 */
export const batch = (queries: string[]) => {
  // Random, so no output can contain it.
  const mark = randomBytes(12).toString('hex')
  const about = (kind: string) => queries.filter(query => query.startsWith(`${kind} `))
  const parts = [
    ...about('output').map(query => ({
      asked: [query],
      script: query.slice('output '.length),
      read: (printed?: string) => [printed?.replace(/\n+$/, '')],
    })),
    ...Object.entries(KINDS).flatMap(([kind, part]) => {
      const asked = about(kind)
      const names = asked.map(query => query.slice(kind.length + 1))
      return asked.length ? [{ asked, ...part(names, mark) }] : []
    }),
  ]
  return {
    script: parts
      .map(({ script }) => `(\n${script}\n) 2>/dev/null </dev/null\nprintf '\\n@%s %s\\n' ${mark} $?`)
      .join('\n'),
    read: (printed: string): Map<string, unknown> | undefined => {
      const pieces = printed.split(new RegExp(`\\n@${mark} (\\d+)\\n`))
      if (pieces.length !== 2 * parts.length + 1) return undefined
      return new Map(
        parts.flatMap(({ asked, read }, at) => {
          const answers = read(pieces[2 * at + 1] === '0' ? pieces[2 * at] : undefined)
          return asked.map((query, n): [string, unknown] => [query, answers[n]])
        }),
      )
    },
  }
}
