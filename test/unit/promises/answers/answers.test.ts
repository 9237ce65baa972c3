import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import { describe, test } from 'node:test'
import { runbookCommand, warning } from '../../../../lib/errors/problem.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import type { Runbook } from '../../../../lib/steps/run.ts'
import { isInShard, sampleOf } from '../../../simulation/kill.ts'
import { needs } from '../../../simulation/needs.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { withConfig } from '../../../simulation/started.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { filesIn, textOf } from '../../project/docs/files.ts'
import { liesIn, MARK, TEXTS } from './lies.ts'
import { keyOf, type Leak, type Read, replayer } from './replay.ts'
import { SAMPLES } from './samples.ts'
import { SCENARIOS } from './scenarios.ts'

// Records the reads of each runbook. Then repeats the run, each time with a hostile text in one field of one answer.
// The text must not reach a local file, a login, a command on a host, or any advice.

/** Answers with a path of their own host, which the commands for that host may use. */
const OWN_PATHS = [
  /^file /, // the target of a link
  /^text .*(etcd\.yaml|etcd\.yml|\/etcd\.service|\.restoring|\/fstab|profile\.d\/etcd\.sh)$/,
  /^unit etcd.service/,
  /^output (describe_process|readlink -f|find_etcd(_data|ctl)|manual_mounts|has_raft_snapshot|sed .*(TEXTFILES|DIRECTORY))/,
  // On the node of a client.
  /^output (describe_programs|systemctl show --all|manifests_with_etcd|readlink -m|ignore_missing find -H)/,
  /^text .*(\/patroni\/config\.yml|\/programs\.json)$/,
]

/** Answers that are copied as a whole: to a file of the same host, or to a local file with a fixed name. */
const COPIED =
  /^text .*(\/etcdctls|etcd\.yaml|\/etcd\.service|boot_id|\/patroni\/config\.yml|\.vip)$|^output (dd|cat) /

/** Answers with the names of users, roles and keys. These are data of etcd, which can have any text. */
const DATA_IN_ETCD = /users_and_roles|client\/tls\.crt|(client|patroni)_keys/

const hostileWords = (text: string) =>
  /^(file|text) /.test(text)
    ? [text.slice(5)]
    : (text.match(/'[^']*'|[^\s'"=]+/g) ?? [])
        .filter(word => MARK.test(word))
        .map(word => word.replaceAll("'", ''))

const isAllowed = ({ host, query }: Read, { kind, text, host: target = host }: Leak) => {
  // 17-adopt --from writes the settings into the inventory, with one etcd.dataBase that fits all members.
  const isImport =
    /^output readlink -m (\/[\w.-]+)+$/.test(text) ||
    (kind === 'local content' && text.startsWith('clusters:'))
  if (isImport && /^output (describe_process|readlink -f)/.test(query)) return true
  if (kind === 'crash' || target !== host) return false
  // A host's record of certificates keeps its unknown lines.
  if (kind === 'upload' && /^text .*serials$/.test(query)) return true
  // The ConfigMap kubeadm-config goes back to the API that it came from.
  if (kind === 'upload' && query.startsWith('output kubernetes_api ')) return true
  // The marker of 17-adopt has the paths of its command.
  const isMarker = kind === 'upload' && text.includes('"again":"17-adopt.ts"')
  if (!isMarker && (kind === 'upload' || kind === 'local content')) return COPIED.test(query)
  if (DATA_IN_ETCD.test(query) && !/^local|login/.test(kind))
    return !/(?<! -- .*)[ ']-(oEVIL|-expression)/.test(text)
  // A read may follow a link to any name. A change or advice needs a name without special characters.
  const form = kind === 'read' ? /^\// : /^\/[\w./,-]+$/
  return (
    /^(read|command|advised command|upload)$/.test(kind) &&
    OWN_PATHS.some(read => read.test(query)) &&
    hostileWords(text).every(word => form.test(word) && posix.normalize(word) === word)
  )
}

/** Each runbook uses these answers in its own way. Other files are only compared. */
const SHARED = /^output |^text .*(etcd\.yaml|\/etcd\.service|\.restoring|serials|tls\.crt)$/

const tried = new Set<string>()

/** Each field gets a hostile text. At the first use of a script or of a short file, it gets all of them. */
const rowsFor = (read: Read) => {
  const samples = Object.entries(SAMPLES).flatMap(([part, sample]) =>
    read.query.includes(part) ? sample : [],
  )
  const isShared = SHARED.test(read.query)
  return [...new Set([read.answer, ...samples])].flatMap(answer => {
    const lies = liesIn(read.query, answer)
    const key = `${keyOf(read.query)} ${lies.length}`
    const isNew = !tried.has(key)
    tried.add(key)
    if (!isNew && (!isShared || answer !== read.answer)) return []
    const getsAll =
      isNew && (isShared || (read.query.startsWith('text ') && lies.length > 1 && lies.length < 40))
    const textsAt = (at: number) =>
      getsAll ? TEXTS : [isNew ? TEXTS[(at + tried.size) % (TEXTS.length - 1)]! : '../../EVIL']
    return lies.flatMap((lie, at) => textsAt(at).map(text => ({ read, lie, text })))
  })
}
type Row = ReturnType<typeof rowsFor>[number]

/** One line for each read and each kind of place that its lies reach. */
const leaksOf = async ({ replay }: ReturnType<typeof replayer>, rows: Row[]) => {
  const lines = new Map<string, string>()
  for (const { read, lie, text } of rows)
    for (const leak of await replay(read, lie.tell(text))) {
      if (isAllowed(read, leak)) continue
      const from = `${read.host} ${read.query.slice(0, 50)}`
      const shown = JSON.stringify(/.{0,50}evil.{0,20}/is.exec(leak.text)?.[0] ?? leak.text)
      lines.set(
        from + leak.kind,
        `${from}: ${JSON.stringify(text)} for ${lie.place} reaches ${leak.kind}: ${shown}`,
      )
    }
  return [...lines.values()]
}

test('the replay finds an answer in each kind of place', async () => {
  const [w, folder] = [simulate(withConfig()), temporaryFolder()]
  const careless: Runbook['script'] = async ({ members: [first, second], change, report }) => {
    const answer = (await first!.output('hostname')) ?? 'a'
    await second!.file(answer)
    await change('Touch', [second!], host => host.change`touch ${answer}`)
    await report(
      warning('Careless', { next: [answer, onHost(first!, answer), runbookCommand('status', answer)] }),
    )
    existsSync(answer)
  }
  const player = replayer({ w, run: () => w.run(careless), folder })
  const leaks = await leaksOf(player, (await player.record()).reads.flatMap(rowsFor))
  assert.deepEqual(leaks.map(line => / reaches ([\w ]+):/.exec(line)![1]).sort(), [
    'advised command',
    'advised runbook',
    'command',
    'local call',
    'read',
    'sentence',
  ])
})

describe('What a host answers is data', () => {
  const callers = new Set<string>()

  for (const [at, [title, prepare]] of Object.entries(SCENARIOS).entries()) {
    const options = title.includes('your own certificates') ? needs('openssl') : {}
    test(`in ${title}, no answer reaches a local file, a command or advice`, options, async () => {
      const player = replayer(await prepare())
      const recorded = await player.record()
      for (const caller of recorded.callers) callers.add(caller)
      const rows = sampleOf(recorded.reads.flatMap(rowsFor), 1000, 37 * at)
      const leaks = await leaksOf(player, isInShard(at) ? rows : [])
      assert.ok(!leaks.length, `check the form where it is read:\n${leaks.join('\n')}`)
    })
  }

  test('the scenarios reach every read', needs('openssl'), () => {
    const READ =
      /(?<!live\.)\b(output|tryOutput)\(|\b(host|member|node|machine|peer|from)\.test\(|\.\$[(`]|(?<!prompts\.)\btext\((?!')|\btext\('\/|map\(\w+\.text\)/
    const files = ['lib/resources', 'lib/steps', 'runbooks'].flatMap(folder => filesIn(folder, /\.ts$/))
    const reads = files
      .filter(file => !/\/inventory\/|host-promise/.test(file))
      .flatMap(file =>
        textOf(file)
          .split('\n')
          .flatMap((line, at) =>
            READ.test(line) && !/^\s*(\*|\/[/*])/.test(line) ? `${file}:${at + 1}` : [],
          ),
      )
    assert.ok(reads.length > 200)
    assert.deepEqual(
      reads.filter(read => !callers.has(read)),
      [],
      'add a scenario, or a check in rare-states.ts',
    )
  })
})
