import assert from 'node:assert/strict'
import { test } from 'node:test'
import members from '../../../../runbooks/11-members.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import { possibleVoters } from '../../../../runbooks/etcd/health/election.ts'
import { configFile, pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { removeEntry } from '../../../../runbooks/etcd/service/remove-entry.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { restorable } from '../09-restore/restorable.ts'
import {
  clusterWith,
  config,
  DOWN,
  entry,
  type Hosts,
  onAllMembers,
  statusWith,
} from '../etcd/health/status/fixture.ts'
import { refusal } from '../etcd/launcher/guards/fixture.ts'

const idOf = (name: string) => Buffer.from(name).toString('hex')
const removals = (log: string[]) => log.flatMap(line => /member remove (\w+)/.exec(line)?.[1] ?? [])

/** `copy` runs with the ID of `original`, and has published its own name under that ID. */
const withCopy = (copy: string, original: string) => {
  const w = restorable()
  w.forge((_, __, answer) => {
    if (typeof answer !== 'string') return answer
    const renamed = answer.replace(`"name":"${original}"`, `"name":"${copy}"`)
    return removals(w.log).length ? renamed : renamed.replace(`id ${idOf(copy)}`, `id ${idOf(original)}`)
  })
  return w
}

for (const [copy, original] of [
  ['etcd3', 'etcd1'],
  ['etcd1', 'etcd2'],
] as const)
  test(`if ${copy} has the data of ${original}, only --replace ${copy} changes the members`, async () => {
    const w = withCopy(copy, original)
    assert.match(await refusal(w, members, []), new RegExp(`${copy} has a copy of the data of ${original}`))
    assert.match(await refusal(w, members, ['--replace', original]), /from another member/)
    await w.join(w.cluster, ['--replace', copy])
    assert.deepEqual([removals(w.log), w.wrong], [[idOf(copy)], []])
  })

for (const name of ['etcd1', 'etcd3'])
  test(`--replace works if ${name} is a cluster of its own, with the same cluster ID`, async () => {
    const w = restorable()
    w.write(name, `/var/lib/etcd/${name}.etcd/member`, 'own')
    w.listed.set('own', new Set([name]))
    assert.match(await refusal(w, members, ['--replace', 'etcd2']), /from another cluster/)
    await w.join(w.cluster, ['--replace', name])
    assert.deepEqual([w.cluster.members.map(w.keysOf), w.wrong], [['old', 'old', 'old'], []])
  })

test('an ID in use is not removed unless the plan showed its host', async () => {
  const { members, lists } = await inspect(await clusterWith({}))
  await assert.rejects(removeEntry(members[1]!, lists[0]!.members[0]!, { planned: [members[2]!] }), {
    exit: 5,
    message: /ID 1: it is in use on etcd1/,
  })
})

/** The findings that a healthy cluster does not have. */
const findings = async (hosts: Hosts) => {
  const usual = (await statusWith()).findings.map(({ kind }) => kind)
  return (await statusWith(hosts)).findings
    .filter(({ kind }) => !usual.includes(kind))
    .map(({ kind, next }) => `${kind}: ${adviceText(next)}`)
}

test('status finds copied data on a stopped member, and does not advise to start it', async () => {
  const units = { 'etcd.service': { ActiveState: 'inactive' } }
  const etcd3 = { ...DOWN, units, outputs: { log_header: '08 01 10 d5 05 1a 04 08 01 10 07' } }
  assert.match((await findings({ etcd3 })).join('\n'), /^copied-data: .*\n.*--replace etcd3$/)
})

test('the name that a copy has left in the member list needs only a restart', async () => {
  const list = [{ ...entry(1), name: 'etcd3' }, entry(2), entry(3)]
  assert.match(
    (await findings({ etcd1: { list } })).join('\n'),
    /^copied-name: .*\n.*--restart --limit etcd1$/,
  )
})

test('if all members have the data of one member, status advises a restore', async () => {
  const each = {
    status: { leaderId: '0' },
    links: [],
    outputs: { log_header: '08 01 10 05 1a 04 08 01 10 07' },
  }
  assert.match((await findings(onAllMembers(each))).join('\n'), /^copied-data: .*\n.*--from-survivor$/)
  // The restore refuses while a majority could vote.
  assert.equal((await possibleVoters(await inspect(await clusterWith(onAllMembers(each))))).length, 1)
})

test('without quorum, the database shows the original, and status does not advise to start the copy', async () => {
  const stopped = { ...DOWN, units: { 'etcd.service': { ActiveState: 'inactive' } } }
  const outputs = { log_header: '08 01 10 05 1a 04 08 02 10 07', stored_peer_url: 'https://10.0.0.12:2380' }
  const [first] = await findings({
    etcd1: { ...stopped, outputs },
    etcd2: { ...stopped, outputs },
    etcd3: stopped,
  })
  assert.match(first!, /^copied-data: .*04-cluster.ts --limit etcd2,etcd3\n.*--replace etcd1$/s)
})

test('the original of a copy gets its deleted certificates before it starts', async () => {
  const stopped = { ...DOWN, units: { 'etcd.service': { ActiveState: 'inactive' } } }
  const outputs = { log_header: '08 01 10 05 1a 04 08 02 10 07', stored_peer_url: 'https://10.0.0.12:2380' }
  const { certificate } = pair('peer')
  const texts = { [configFile]: `${config()}peer-cert-file: ${certificate}\n`, [certificate]: undefined! }
  const [first] = await findings({
    etcd1: { ...stopped, outputs },
    etcd2: { ...stopped, outputs, texts },
    etcd3: stopped,
  })
  assert.match(first!, /^copied-data: .*05-pki.*04-cluster/s)
})
