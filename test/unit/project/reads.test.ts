import assert from 'node:assert/strict'
import { test } from 'node:test'
import { filesIn, textOf } from './docs/files.ts'
import { commandsOf, functionsOf } from './shell-commands.ts'

// host.$, host.output and host.test also run in a dry run and in status, without the lock. So they must change nothing.

const sources = (pattern: RegExp) => ['lib', 'runbooks'].flatMap(folder => filesIn(folder, pattern))
const functions = functionsOf(
  sources(/\.sh$/)
    .map(textOf)
    .filter(text => !text.startsWith('#!')),
)

/** Commands that only read. Add one only if it cannot change anything with these words. */
const READERS = [
  /:|\[|break|cd|command -v|continue|echo|exit|false|printf|read|return|set|shift|test|true|unset|wait/,
  /base64|cat|cut|df|dirname|du|fold|grep|head|ls|md5sum|od|readlink|sha256sum|sleep|stat|tail|tr|uname|uniq$|wc/,
  /findmnt|getenforce|getconf|getent|getsebool|mountpoint|id -(un?|gn)|ss -H[Eeilntp]+|sshd -[tT]|systemd-detect-virt/,
  /awk(?!.*(system\(|print[^}\n]*[>|]))/,
  /find(?!.* -(delete|exec|fprint|ok))/,
  /sed(?!.* (-\w*i|--in-place))/,
  /sort(?!.* (-\w*o|--output))/,
  /journalctl(?!.* --(vacuum|rotate|flush))/,
  /systemctl (-q )?(cat|show|is-active|is-enabled|get-default)|systemd-analyze calendar|\$sysctl --cat-config/,
  /ip -o (addr show|neigh show|route get)|firewall-cmd --state|iptables -S|nft list|ufw show/,
  /apt list|apt-cache|apt-get --simulate|apt-mark showhold|dpkg-query|rpm -[qV]|dnf -C( -\S+)* (check|check-update|list|needs-restarting)/,
  /restic version$|date \+\S+$/,
  /setpriv( --\S+)+ (true|test)|runuser -u \S+ -- test/,
  /dd(?!.* of=)/,
  /openssl dgst -sha256 -r \S+$/,
  /curl (--version|-sSI -m \d+ -o \/dev\/null|-gfsS .* \$url$|-gsk --noproxy \* -m 5 -w \S+( --cert \$2 --key \$3)? \$1$)|unshare --\w+ true$/,
  // The paths of etcd and of the firewall program.
  /\$VALUE (--version|check)$/,
].map(({ source }) => new RegExp(`^(${source})( |$)`, 's'))

/** Commands that run their arguments, and the number of words before that command. */
const WRAPPERS: Record<string, number> = {
  exec: 0,
  ignore_missing: 0,
  timeout: 1,
  xargs: 1,
  http_get: 4,
  member_status: 1,
}

/** These pass their arguments to etcdctl. So does `"$@" WORDS`. */
const ETCDCTL = /^(etcdctl(_at|_over|_with)?|scratch_etcdctl|\$@)$/
const ETCDCTL_READ =
  /^(get|watch|alarm list|lease timetolive|auth status|endpoint (status|health|hashkv)|member list|(user|role|\$kind) (list|get))( |$)/

/** The session's directory goes away with the run. */
const HARMLESS_TARGET = /^(\/dev\/null$|\/dev\/tcp\/|\$SESSION\/)/

/** Calls of functions that could change something, but leave nothing behind on a disk. */
const EXCEPTIONS = [
  /^test_fsync /, // unlinks its file before the first write
  /^broken_tools$/, // writes only to the session's directory
  /^look_up_srv /, // starts an etcd that exits before it opens its data
  /^\$etcdctl --no-sync \$@ ls /, // lists the keys of the v2 API
  /^lsinitramfs /, // removes its temporary file
  /^page_sizes /, // its transaction has one get
  /^mv -f \$SESSION\/users-record \$USERS_RECORD$/, // a cache in /run: see docs/decisions/027
  /^etcdctl_for_operator /, // the operator's own command
  /^run_probes /, // reads units, and runs the `check` of the inventory
  /^haproxy_command \S+ show /,
  /^kubernetes_api \$VALUE$/, // without options for curl, it sends a GET
]

const changesOf = ([name, ...rest]: string[], callers: string[]): string[] => {
  const line = [name, ...rest].join(' ')
  if (name === undefined || callers.includes(name) || EXCEPTIONS.some(call => call.test(line))) return []
  const change = [[...callers, line].join(' → ')]
  // The call of the wrapper has the command, and is checked there.
  if (line === '$@' && callers.at(-1)! in WRAPPERS) return []
  if (ETCDCTL.test(name)) {
    const words = rest.filter(word => !/^(-|http|\$(?!kind))/.test(word))
    return ETCDCTL_READ.test(words.join(' ')) ? [] : change
  }
  if (name === 'timeout' && rest[0] === '-s') return changesOf([name, ...rest.slice(2)], callers)
  if (/^(ba)?sh$/.test(name) && rest[0] === '-c') return changesIn(rest[1]!, callers)
  const wrapped = name in WRAPPERS ? changesOf(rest.slice(WRAPPERS[name]), callers) : undefined
  if (functions.has(name)) return [...(wrapped ?? []), ...changesIn(functions.get(name)!, [...callers, name])]
  return wrapped ?? (READERS.some(reader => reader.test(line)) ? [] : change)
}

/** The commands of a script, and of the functions that it calls, that are not known to only read. */
const changesIn = (script: string, callers: string[] = []): string[] =>
  commandsOf(script).flatMap(({ words, writes }) => [
    ...writes.filter(path => !HARMLESS_TARGET.test(path)).map(path => [...callers, `>${path}`].join(' → ')),
    ...changesOf(words, callers),
  ])

const LITERAL = /(?:sh)?`((?:\\.|\$\{(?:[^{}]|\{[^{}]*\})*\}|[^`\\])*)`|'((?:\\.|[^'\\])*)'/.source
/** `output(script)` only passes on the script of its caller. */
const CALL =
  /(?<!live\.)(?:\b(?:output|tryOutput)|(?:\b(?:host|member|node|machine|peer|from)\.|await )test)\((?!script\))\s*|\.\$(?:\([^`]*\))?(?=`)/g

const EXPORTS = sources(/\.ts$/)
  .map(textOf)
  .join('\n')
  .replace(/^(?!export ) *const /gm, '')

/** The script of an expression: a literal, or a constant or a function that starts with a literal. */
const scriptOf = (expression: string, file: string): string | undefined => {
  const [, template, text = template] = new RegExp(`^(?:${LITERAL})`, 's').exec(expression) ?? []
  if (text !== undefined)
    return text.replace(/\\(.)|\$\{((?:[^{}]|\{[^{}]*\})*)\}/gs, (_, escaped, value) => {
      if (escaped) return escaped === 'n' ? '\n' : escaped
      if (value.endsWith('etcdctl')) return 'etcdctl'
      return file.includes(`const ${value} = sh`) ? scriptOf(value, file)! : '$VALUE'
    })
  const [name] = /^\w+/.exec(expression) ?? []
  const all = file + EXPORTS
  const definition = new RegExp(`const ${name} =(?: \\(.*\\)(?:: \\w+)? =>)?\\s*`).exec(all)
  return definition ? scriptOf(all.slice(definition.index + definition[0].length), file) : undefined
}

test('the check finds changes in lists, substitutions, redirections, wrappers and called functions', () => {
  for (const [script, change] of [
    ['grep -q x /a || rm /a', 'rm /a'],
    ['cat a >b 2>/dev/null', '>b'],
    ['echo "a $(touch "b c")"', 'touch b c'],
    ['case $1 in a | b) ls ;; *) x=1 mv a b ;; esac', 'mv a b'],
    ['for x in a b; do (rmdir "$x"); done', 'rmdir $x'],
    [`timeout 1 bash -c 'ls; reboot'`, 'reboot'],
    ['member_status 2381 etcdctl member remove 1', 'etcdctl member remove 1'],
    ['etcdctl_at "$url" --command-timeout=2s del get', 'etcdctl_at $url --command-timeout=2s del get'],
    ['timeout -s KILL 5 reboot', 'reboot'],
    ['ls | xargs -r rm', 'rm'],
    ['ignore_missing rm /a', 'rm /a'],
    ['sed -n -i p a', 'sed -n -i p a'],
    ['find a -name b -delete', 'find a -name b -delete'],
    ['systemctl -q restart etcd', 'systemctl -q restart etcd'],
    ['ip -o addr add 10.0.0.1', 'ip -o addr add 10.0.0.1'],
  ])
    assert.deepEqual(changesIn(script!), [change])
  assert.match(changesIn('put_file /a').join('\n'), /^put_file → .*mv /m)
})

test('host.$ and host.output only read, also in the shell functions that they call', () => {
  const calls = sources(/\.ts$/).flatMap(path => {
    const file = textOf(path)
    return [...file.matchAll(CALL)].map(({ index, 0: call }) => {
      const expression = file.slice(index + call.length)
      return { path, expression, script: scriptOf(expression, file) }
    })
  })
  assert.ok(calls.length > 90)
  const changes = calls.flatMap(({ path, expression, script }) =>
    (script === undefined ? [`no script in ${expression.split('\n')[0]}`] : changesIn(script)).map(
      change => `${path}: ${change}`,
    ),
  )
  assert.deepEqual([...new Set(changes)], [])
})
