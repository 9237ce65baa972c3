import assert from 'node:assert/strict'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import type { Run } from '../../../lib/steps/run.ts'
import pki from '../../../runbooks/05-pki.ts'
import access from '../../../runbooks/13-client-access.ts'
import all from '../../../runbooks/all.ts'
import { runbook } from '../../../runbooks/etcd/launcher/runbook.ts'
import { site } from '../../simulation/clients.ts'
import { slowTest } from '../../simulation/slow.ts'
import { discovery, KUBESPRAY, unmanaged } from '../runbooks/17-adopt/fixture.ts'
import { ACCESS, siteAt } from '../runbooks/etcd/clients/nodes/fixture.ts'
import { emptyHosts, secured } from './fixture.ts'
import { clone, withRestic } from './ways-in/fixture.ts'

const HOLDER = 'ann@ops-1 is running 13-client-access on demo'

describe('A change of pki/ needs the lock', () => {
  test('a run with nothing to do passes, and keeps what the holder of the lock records meanwhile', async () => {
    const retired = 'client:billing 7F01 retired\n'
    let happens = () => {}
    const w = await secured([], { onEvent: ({ event }) => event === 'step-end' && happens() })
    const record = `${w.demo.pki.directory}/serials`
    w.lockedBy.set('etcd1', HOLDER)
    happens = () => {
      appendFileSync(record, retired)
      happens = () => {}
    }
    assert.equal(await w.run(all), 0)
    assert.ok(readFileSync(record, 'utf8').includes(retired))
  })

  test(
    'a run with nothing to do leaves the copies of the records on the hosts to the next run',
    slowTest(),
    async () => {
      const s = await siteAt()
      await s.run('12-rotate-certificates')
      const copies = ['nodes', 'revoked-serials'].map(s.local)
      for (const path of copies) rmSync(path)
      s.w.lockedBy.set('etcd1', HOLDER)
      const changes = await s.run(ACCESS).finally(() => s.w.lockedBy.clear())
      assert.deepEqual([changes, copies.map(existsSync)], [0, [false, false]])
      assert.deepEqual([await s.run(ACCESS), copies.map(existsSync)], [0, [true, true]])
    },
  )

  test('a run without the lock leaves the marker file of a revocation', async () => {
    const { w, directory } = await site()
    await w.run(access)
    const marker = `${directory}/access/.reports.revoking`
    writeFileSync(marker, '')
    w.lockedBy.set('etcd1', HOLDER)
    await assert.rejects(w.run(access), { exit: 4 })
    assert.ok(existsSync(marker))
  })

  test('a run that reaches no host has no lock, and neither has a readOnly run', async () => {
    const w = emptyHosts()
    const script = async ({ cluster }: Run) => cluster.store.write(`${cluster.pki.directory}/serials`, '')
    const exceptions = [{ guards: 'all' as const, reason: 'Test.' }]
    const writing = runbook(import.meta, { title: 'Write', requiredHosts: () => [], exceptions }, script)
    const reading = runbook(import.meta, { title: 'Read', readOnly: true }, run =>
      run.withoutLock(() => script(run)),
    )
    await assert.rejects(w.run(reading), /lock/)
    for (const { machine } of w.demo.members) w.switchOff(machine)
    await assert.rejects(w.run(writing), { exit: 3, message: /lock/ })
    assert.ok(!existsSync(w.demo.pki.directory))
  })
})

describe('A fetch of pki/ needs no lock', () => {
  const withCopy = async () => {
    const w = await secured()
    const demo = withRestic(w.demo)
    await w.run(pki, [], demo)
    const fetches = async (words: string[], inventory = clone(demo, { isNew: true })) => {
      await w.run(pki, words, inventory)
      const keyOf = ({ pki }: typeof demo) => readFileSync(`${pki.directory}/client-ca.key`, 'utf8')
      assert.equal(keyOf(inventory), keyOf(demo))
    }
    return { w, demo, fetches }
  }

  test('it works while another run has the lock, and with every host down', slowTest(), async () => {
    const { w, demo, fetches } = await withCopy()
    w.lockedBy.set('etcd1', HOLDER)
    await fetches([])
    await fetches(['--fetch', '--confirm'])
    const old = clone(demo)
    for (const end of ['key', 'crt']) rmSync(`${old.pki.directory}/client-ca.${end}`)
    await fetches(['--fetch'], old)
    w.lockedBy.clear()
    for (const { machine } of demo.members) w.switchOff(machine)
    await fetches(['--fetch'])
  })

  test('it removes the download of a killed run, but not that of a running process', slowTest(), async () => {
    const { demo, fetches } = await withCopy()
    const inventory = clone(demo, { isNew: true })
    const { directory } = inventory.pki
    const ABOVE_EACH_PID = 2 ** 22 + 1
    const downloads = ['', `.${ABOVE_EACH_PID}`, `.${process.ppid}`, '-2'].map(
      one => `${directory}${one}.part`,
    )
    for (const path of downloads) mkdirSync(path, { recursive: true })
    await fetches(['--fetch'], inventory)
    assert.deepEqual(downloads.map(existsSync), [false, false, true, true])
  })
})

test('17-adopt --from works while another run has the lock', async () => {
  const w = unmanaged(KUBESPRAY)
  const { run, folder } = discovery(w)
  w.lockedBy.set('10.0.0.11', HOLDER)
  await run()
  assert.ok(existsSync(`${folder}/pki/etcd/adopted/client-ca.pem`))
})
