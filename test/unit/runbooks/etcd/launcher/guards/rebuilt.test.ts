import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import datadir from '../../../../../../runbooks/03-datadir.ts'
import restore from '../../../../../../runbooks/09-restore.ts'
import members from '../../../../../../runbooks/11-members.ts'
import { inspect } from '../../../../../../runbooks/etcd/cluster/state.ts'
import { lostData } from '../../../../../../runbooks/etcd/health/recovery.ts'
import { giveOldDataToEtcd } from '../../../../../../runbooks/tasks/03-datadir/existing-files.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { started, withConfig } from '../../../../../simulation/started.ts'

const demo = withConfig()
const DATA = '/var/lib/etcd/etcd1.etcd'

/** etcd1 has only its data disk left. */
const rebuilt = async (storedUrl: string) => {
  const answers: Record<string, string> = {}
  const w = await started(demo, {
    functions: { chown: m => void Object.assign(m.files.get(DATA)!, { owner: 'etcd', group: 'etcd' }) },
    output: (m, script) => (m.runs ? undefined : answers[script.split(' ')[0]!]),
  })
  Object.assign(answers, { log_header: '08 01 10 05 1a 04 08 09 10 07', stored_peer_url: storedUrl })
  const machine = w.machines.get(demo.members[0]!.machine)!
  machine.runs = false
  for (const path of machine.files.keys()) if (!path.startsWith('/var/lib/etcd')) machine.files.delete(path)
  Object.assign(machine.files.get(DATA)!, { owner: 'UNKNOWN', group: 'UNKNOWN' })
  machine.files.get('/var/lib/etcd')!.group = 'UNKNOWN'
  return w
}

test('the etcd user of a rebuilt machine gets its old data', async () => {
  const w = await rebuilt('http://10.0.0.11:2380')
  w.failReads((_, script) => /^unprotected_files \S+ UNKNOWN/.test(script))
  await w.run(datadir)
  assert.match(w.scripts.join(), /chown -hR etcd:etcd \/var\/lib\/etcd\/etcd1.etcd/)
})

test('root changes the owner only of complete data that no etcd uses, and that etcd does not own', async () => {
  for (const [runs, group, deleted] of [
    [true, 'backup', ''],
    [false, 'etcd', ''],
    [false, 'backup', `${DATA}/member/wal`],
  ] as const) {
    const w = await started(demo)
    const machine = Object.assign(w.machines.get(demo.members[0]!.machine)!, { runs })
    machine.files.get(DATA)!.group = group
    machine.files.delete(deleted)
    assert.equal(await w.run(giveOldDataToEtcd), 0, `${runs} ${group} ${deleted}`)
  }
})

test('next to an empty member, a rebuilt machine is prepared before its start', async () => {
  const w = await rebuilt('http://10.0.0.11:2380')
  const empty = w.machines.get(demo.members[2]!.machine)!
  empty.runs = false
  for (const path of empty.files.keys()) if (path.startsWith('/var/lib/etcd/')) empty.files.delete(path)
  const { details } = await w.run(members).catch(error => error)
  assert.match(adviceText(details.next), /02-unit.*03-datadir\S* --limit etcd1\s.*04-cluster.*11-members/s)
  w.events.length = 0
  await w.run(datadir)
  const warning = JSON.stringify(w.events.map(event => 'next' in event && event.next))
  assert.match(warning, /^(?!.*03-datadir).*04-cluster/)
})

test('the advice for a rebuilt machine loads its firewall before its start', async () => {
  const w = await rebuilt('http://10.0.0.11:2380')
  w.wipe('etcd3')
  const guarded = { ...demo, firewall: { ...demo.firewall, tool: 'nftables' as const } }
  let next = ''
  await w.run(
    async ({ cluster }) => (next = adviceText((await lostData(await inspect(cluster)))?.details.next)),
    [],
    guarded,
  )
  assert.match(next, /00-preflight\S* --limit etcd1\s.*04-cluster/s)
})

test('09-restore --set-up also sets up a rebuilt machine that has data', async () => {
  const w = await rebuilt('http://10.0.0.11:2380')
  await w.run(restore, ['--from-survivor', '--set-up', '--dry-run']).catch(() => {})
  assert.match(JSON.stringify(w.events), /Give the old data to the etcd user/)
})

test('data with another peer URL, or of a cluster that was never set up from here, is refused', async () => {
  const unknown = await rebuilt('http://10.0.0.11:2380')
  rmSync(unknown.fetchTo, { recursive: true })
  for (const w of [unknown, await rebuilt('http://10.9.9.9:2380')]) {
    await assert.rejects(w.run(datadir), { exit: 5, message: /did not set up/ })
    assert.deepEqual(w.log, [])
  }
})

test('a clone of another member is renamed and replaced', async () => {
  const w = await started(demo, {
    output: (m, script) =>
      script.startsWith('find_etcd_data') && m.files.has(`${DATA}/member`) ? `other ${DATA}` : undefined,
  })
  const [original, , clone] = demo.members.map(({ machine }) => w.machines.get(machine)!)
  Object.assign(clone!, { files: structuredClone(original!.files), runs: false })
  const { message, details } = await w.run(datadir).catch(error => error)
  assert.equal(message, 'etcd3: the machine is a clone of etcd1')
  assert.match(adviceText(details.next), /10.0.0.13 .*mv -T \S+etcd1.etcd .*--replace etcd3/s)
})
