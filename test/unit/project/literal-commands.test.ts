import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SHELL_FILES } from '../../../runbooks/etcd/launcher/shell-files.ts'
import { filesIn, textOf } from './docs/files.ts'
import { commandsOf, functionsOf } from './shell-commands.ts'

// A command that changes a unit, a user, a package or etcd is literal in its script, so plans and records show it.

/** Programs that can change these things, with the arguments that only read. Any other use counts as a change. */
const PROGRAMS: [program: RegExp, reads?: RegExp][] = [
  [/systemctl/, /^(-\S+ )*(show|cat|status|is-[\w-]+|list-[\w-]+)( |$)/],
  [/systemd-run|service|reboot|shutdown|poweroff|hostnamectl/],
  [/(user|group)(add|mod|del)|(add|del)(user|group)|gpasswd|chpasswd/],
  [/apt(-get)?/, /(^| )(-s|--simulate) |^list /],
  [/apt-mark/, /^show/],
  [/dpkg/, /^(-[lLsS]|--(compare-versions|print-architecture|verify))( |$)/],
  [/dnf|yum/, /^(-\S+ )*(check|check-update|list|needs-restarting|versionlock list)( |$)/],
  [/rpm/, /^-[qV]/],
]
/** So do the wrappers of etcdctl, and `"$@" WORDS`. */
const ETCD_WRITE =
  /(^| )(put|del|txn|compact(ion)?|defrag|move-leader|make-mirror|lock|elect|alarm disarm|auth (en|dis)able|downgrade (enable|cancel)|member (add|remove|update|promote)|lease (grant|revoke)|snapshot restore|(user|role) (add|delete|passwd|(grant|revoke)-\w+))( |$)/
const ETCD_TOOL = /etcd[cu]tl|^\$/

/** `command -v NAME` and messages only name a program. In any other command, each word can start a wrapped command. */
const NAMING = /^(command -v|echo|printf|die|die_with_output|awaiting|grep|\[) /

const changesIn = (script: string): string[] =>
  commandsOf(script).flatMap(({ words }) => {
    const line = words.join(' ')
    if (NAMING.test(line)) return []
    const inner = words.flatMap((word, at) =>
      words[at - 1] === 'trap' || (words[at - 1] === '-c' && /sh$/.test(words[at - 2]!))
        ? changesIn(word)
        : [],
    )
    const isChange = words.some((word, at) => {
      const rest = words.slice(at + 1).join(' ')
      const program = PROGRAMS.find(([name]) => new RegExp(`^(\\S*/)?(${name.source})$`).test(word))
      return program ? !program[1]?.test(rest) : ETCD_TOOL.test(word) && ETCD_WRITE.test(rest)
    })
    return isChange ? [line] : inner
  })

test('the check finds changes behind options, wrappers, substitutions and traps', () => {
  for (const script of [
    'systemctl --quiet enable --no-reload "$1"',
    'timeout "$grace" systemctl stop "$unit" || :',
    'until systemd-run --unit=a true; do :; done',
    'getent passwd "$1" || /usr/sbin/useradd "$1"',
    'A=1 apt-get -qq -y install "$@"',
    'out=$(dnf -y -q "$@")',
    `trap 'systemctl daemon-reload' EXIT`,
    `sh -c 'apt-mark hold a'`,
    'etcdctl_at "$url" member promote 1',
    '"$@" txn <transaction',
    'until_ok done "$2" defrag --data-dir "$3"',
  ])
    assert.equal(changesIn(script).length, 1, script)
  for (const script of [
    'systemctl -q is-active a',
    'command -v dnf',
    'apt-get -s purge a',
    'etcdctl member list',
  ])
    assert.deepEqual(changesIn(script), [], script)
})

test('every apt or dpkg command in a script waits for the locks', () => {
  const bare = /(?:`|^ +)(?:\w+=\S+ )*(?:apt-get|apt-mark|dpkg) (?!--simulate).*/gm
  const sources = ['lib', 'runbooks'].flatMap(folder => filesIn(folder, /\.ts$/))
  assert.deepEqual(
    sources.flatMap(path => textOf(path).match(bare) ?? []),
    [],
    'add retry_if_locked',
  )
})

test('no shell function changes a unit, a user, a package or etcd', () => {
  const functions = functionsOf([...SHELL_FILES.values()])
  assert.equal(functions.size, [...SHELL_FILES.values()].join('\n').match(/^\w+\(\)/gm)!.length)
  assert.deepEqual(
    [...functions].flatMap(([name, body]) => changesIn(body).map(change => `${name}: ${change}`)),
    // This transaction has only a `get`.
    ['read_page: $@ txn --command-timeout=2m -w fields', 'page_sizes: $@ txn --command-timeout=2m -w json'],
  )
})
