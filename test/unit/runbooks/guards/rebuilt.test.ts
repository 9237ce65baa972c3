import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import datadir from '../../../../runbooks/03-datadir.ts'
import { adviceText } from '../../simulation/advice.ts'
import { started, withConfig } from '../../simulation/started.ts'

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
