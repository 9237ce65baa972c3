import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import members from '../../../../runbooks/11-members.ts'
import { certificateRecord, clientCaFile, pair, unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { authority } from '../../../simulation/pki/fixtures.ts'
import { planOf } from '../../../simulation/plan.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { site } from './site.ts'

test(
  'every certificate that a lost machine ever had is revoked when it is replaced, and no other',
  slowTest(),
  async () => {
    const { w, issue, serials, revoked } = await site(temporaryFolder())
    const first = serials('etcd2')
    await issue('etcd1', 'etcd2')
    const lost = [...first, ...serials('etcd2')].sort()
    w.wipe('etcd2')
    w.furnish(w.cluster.members[1]!, false)
    await issue('etcd2')
    await w.join()
    assert.deepEqual(['etcd1', 'etcd2', 'etcd3'].map(revoked), [lost, lost, lost])
    assert.equal(await w.join(), 0)
  },
)

test('one question covers the replacement of a machine and the revocation', async () => {
  const { w, issue } = await site(temporaryFolder())
  w.wipe('etcd2')
  w.furnish(w.cluster.members[1]!, false)
  await issue('etcd2')
  w.asked.length = 0
  await w.join()
  assert.equal(w.asked.length, 1)
  assert.match(w.asked[0]!, /certificates of the old etcd2 are revoked.*Add etcd2 now/)
})

for (const colleague of ['nothing', 'issued', 'revoked'])
  test(
    `a revocation survives the loss of all members (by a colleague: ${colleague})`,
    slowTest(),
    async () => {
      const { w, issue, serials, revoked } = await site(temporaryFolder())
      const { directory } = w.cluster.pki
      /** A colleague's work leaves no trace in this copy of pki/. */
      const step = async (name: string, work: () => Promise<unknown>) => {
        const mine = temporaryFolder()
        cpSync(directory, mine, { recursive: true })
        await work()
        if (name !== colleague) return
        rmSync(directory, { recursive: true })
        cpSync(mine, directory, { recursive: true })
      }
      const rebuild = (...hosts: typeof w.cluster.members) => {
        for (const host of hosts) {
          w.wipe(host.name)
          w.furnish(host, false)
        }
        return issue(...hosts.map(({ name }) => name))
      }
      const first = serials('etcd2')
      await step('issued', () => issue('etcd2'))
      const lost = [...first, ...serials('etcd2')].sort()
      await rebuild(w.cluster.members[1]!)
      await step('revoked', () => w.join())
      if (colleague === 'revoked') await issue()

      await rebuild(...w.cluster.members)
      assert.deepEqual(['etcd1', 'etcd2', 'etcd3'].map(revoked), [lost, lost, lost])
    },
  )

test('the question about the revocation comes before the first change', async () => {
  const { w } = await site(temporaryFolder())
  w.log.length = 0
  w.onAsked(() => assert.deepEqual(w.log, []))
  await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
  assert.match(w.asked.join(), /Revoke the certificates of the old etcd3/)
})

test(
  'the certificates of a member that leaves are revoked, and reissued when it returns',
  slowTest(),
  async () => {
    const { w, issue, serials, revoked } = await site(temporaryFolder())
    const old = serials('etcd3')
    await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
    assert.deepEqual(['etcd1', 'etcd2'].map(revoked), [old, old])
    await assert.rejects(issue(), { exit: 5, message: /^etcd3 left the cluster demo on / })
    await w.join()
    assert.match(w.asked.join('\n'), /etcd3 left the cluster demo on .* UTC, .* This adds etcd3 again/)
    await issue()
    assert.deepEqual(
      serials('etcd3').filter(serial => old.includes(serial)),
      [],
    )
  },
)

test(
  'a machine that was replaced while it was off returns only after the name is typed, and without its data',
  slowTest(),
  async () => {
    const { w, issue } = await site(temporaryFolder())
    const old = structuredClone(w.machines.get('etcd2')!)
    w.wipe('etcd2')
    w.furnish(w.cluster.members[1]!, false)
    await issue('etcd2')
    await w.join()
    w.machines.set('etcd2', { ...old, runs: false })
    w.closeTerminal()
    w.log.length = 0
    await assert.rejects(w.join(w.cluster, ['--yes']), {
      exit: 2,
      message: /etcd2 left .* inventory may be old/,
    })
    assert.equal(w.log.length, 0)
    await w.join(w.cluster, ['--yes', '--confirm-cluster', 'demo'])
    assert.match(w.log.join('\n'), /etcd2: rename_data.*remove_file \S+left.*member add etcd2/s)
  },
)

test('--replace does not add a machine that was removed while it was off', async () => {
  const { w } = await site(temporaryFolder())
  w.switchOff('etcd3')
  w.machines.get('etcd3')!.runs = false
  await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) }, ['--clients-updated'])
  w.switchOn('etcd3')
  await assert.rejects(w.join(w.cluster, ['--replace', 'etcd3']), { exit: 5, message: /has no such member/ })
})

test('a dry run lists the revocation of a member that leaves', async () => {
  const { w } = await site(temporaryFolder())
  const plan = await planOf(w, () =>
    w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) }, ['--dry-run']),
  )
  assert.match(plan.join('\n'), /member remove.*etcd1: write \S+revoked.crl.*etcd1: close all client/s)
})

test('a member keeps its certificates while it is only unreachable, or the operator quits before its removal', async () => {
  const { w, revoked } = await site(temporaryFolder())
  w.quitAt('Remove etcd3 from the cluster')
  const wanted = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  await assert.rejects(w.join(wanted, ['--confirm']), { exit: 130 })
  assert.ok(w.machines.get('etcd3')!.runs)
  w.switchOff('etcd3')
  await w.join(w.cluster, ['--limit', 'etcd1,etcd2'])
  assert.deepEqual(revoked('etcd1'), [])
})

test('a host outside the inventory gets no login before the cluster name is typed, also in a dry run', async () => {
  const { w } = await site(temporaryFolder())
  const wanted = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  w.write('etcd1', certificateRecord.member, `ghost 10.9.9.9 ${'4A'.repeat(16)}\n`)
  w.logins.length = 0
  await w.join(wanted, ['--dry-run'])
  assert.match(JSON.stringify(w.events), /also stops etcd on etcd3 \(10.0.0.13\) and ghost \(10.9.9.9\)/)
  w.onAsked(() => assert.fail('no'))
  await assert.rejects(w.join(wanted), /no/)
  assert.match(w.asked[0]!, /logs in to etcd3 \(10.0.0.13\) and ghost \(10.9.9.9\)/)
  assert.deepEqual([...new Set(w.logins)], ['10.0.0.11', '10.0.0.12'])
})

for (const [what, path, text] of [
  ['another cluster', unitFile, 'Description=etcd member etcd3 of prod'],
  ['another member', unitFile, 'Description=etcd member etcd1 of demo'],
  ['an unmanaged etcd', unitFile, 'Description=etcd'],
  ['another CA', clientCaFile, (await authority()).certificate],
])
  test(`a host with ${what} is not changed, although the members name its address`, async () => {
    const { w } = await site(temporaryFolder())
    w.write('etcd3', path!, text!)
    w.log.length = 0
    await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
    assert.doesNotMatch(w.log.join('\n'), /^etcd3:/m)
    assert.match(JSON.stringify(w.events), /10.0.0.13 is not changed/)
  })

/** 11-members, which includes only 05-pki. */
const withPki: typeof members = {
  ...members,
  script: run =>
    members.script({
      ...run,
      include: async (...words) => (words[0].name === pki.name ? run.include(...words) : undefined),
    }),
}

for (const [what, lose, total] of [
  ['its disk', 'all', 3],
  ['only its admin key', pair('client').key, 1],
  ['nothing', '', 0],
] as const)
  test(`--replace revokes the lost certificates of a machine that has lost ${what}`, async () => {
    const { w, serials, revoked } = await site(temporaryFolder())
    const old = serials('etcd2')
    if (lose === 'all') {
      w.wipe('etcd2')
      w.furnish(w.cluster.members[1]!, false)
    } else w.machines.get('etcd2')!.files.delete(lose)
    await w.run(withPki, ['--replace', 'etcd2'])
    const lost = old.filter(serial => !serials('etcd2').includes(serial))
    assert.deepEqual([lost.length, revoked('etcd1'), revoked('etcd2')], [total, lost, lost])
    assert.deepEqual([w.asked.length, /certificates are revoked/.test(w.asked[0]!)], [1, total > 0])
  })
