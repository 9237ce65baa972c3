import assert from 'node:assert/strict'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { allProblems, type Problem, type Problems } from '../../../../lib/errors/problem.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import pki from '../../../../runbooks/05-pki.ts'
import members from '../../../../runbooks/11-members.ts'
import {
  certificateRecord,
  clientCaFile,
  pair,
  revokedFile,
  unitFile,
} from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import {
  formatRecord,
  LOCAL_RECORD,
  localRecord,
  revokedLocally,
  writeLocalRecord,
} from '../../../../runbooks/etcd/pki/local-record.ts'
import { showRetirement } from '../../../../runbooks/tasks/11-members/plan.ts'
import { clusterWith, entry } from '../../etcd/health/status/fixture.ts'
import { authority } from '../../etcd/pki/fixtures.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { FILE_FUNCTIONS, type ShellFunctions } from '../../simulation/machine.ts'
import { planOf } from '../../simulation/plan.ts'
import { Killed, type More } from '../../simulation/simulation.ts'
import { slowTest } from '../../simulation/slow.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { restorable } from '../09-restore/restorable.ts'

const PAIRS = (['server', 'peer', 'client'] as const).map(name => pair(name).certificate)

const site = async (folder: string, more?: More) => {
  const w = restorable(
    3,
    cluster => {
      cluster.pki = { ...cluster.pki, directory: join(folder, 'pki') }
      cluster.loadBalancers = []
    },
    more,
  )
  const filesOf = (name: string) => w.machines.get(name)!.files
  /** Runs 05-pki, which reissues the certificates of these members. */
  const issue = (...names: string[]) => {
    for (const name of names) for (const path of PAIRS) filesOf(name).delete(path)
    return w.run(pki)
  }
  await issue('etcd1', 'etcd2', 'etcd3')
  const serials = (name: string) =>
    PAIRS.map(path => inspectCertificate(filesOf(name).get(path)!.text!)!.serial).sort()
  const revoked = (name: string) => decodeCrl(Buffer.from(filesOf(name).get(revokedFile)!.text!, 'latin1'))
  return { w, issue, serials, revoked }
}

test('every certificate that a lost machine ever had is revoked when it is replaced, and no other', async () => {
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
})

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

test('the certificates of a member that leaves are revoked, and reissued when it returns', async () => {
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
})

test('a machine that was replaced while it was off returns only after the name is typed, and without its data', async () => {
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
})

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

test('the advice for unrecorded certificates names 12-rotate-certificates only for a CA that it can replace', async () => {
  const { w } = await site(temporaryFolder())
  for (const { files } of w.machines.values()) {
    const record = files.get(certificateRecord.member)!
    record.text = record.text!.replace(/^.*etcd3.*\n/gm, '')
  }
  const own = { certificate: '/ca.crt', key: '/ca.key' }
  const advice = async (cas: object) => {
    const pki = { ...w.cluster.pki, directory: temporaryFolder(), ...cas }
    w.events.length = 0
    await w.run(run => showRetirement(run, []), [], {
      ...w.cluster,
      pki,
      members: w.cluster.members.slice(0, 2),
    })
    return JSON.stringify(w.events)
  }
  assert.match(await advice({}), /replace the client and peer CA:.*--ca/)
  assert.match(await advice({ clientCa: own, peerCa: own }), /^(?!.*12-rotate).*Replace your own CA/)
  assert.match(await advice({ clientCa: own }), /Replace your own CA.*--ca\W+peer/)
})

test('an old member with plain http had no certificate, so no CA needs a replacement', async () => {
  const demo = cluster()
  const texts = {
    [certificateRecord.member]: formatRecord([
      { kind: 'member', name: 'etcd1', address: '10.0.0.11', serial: 'AB'.repeat(8) },
    ]),
  }
  for (const [peer, client, warns] of [
    ['http', 'http', false],
    ['http', 'https', true],
    ['https', 'http', true],
  ] as const) {
    const urls = { peerURLs: [`${peer}://10.0.0.1:2380`], clientURLs: [`${client}://10.0.0.1:2379`] }
    const list = [entry(1), { ...entry(4), name: 'old', ...urls }]
    const spec = { ...demo, members: demo.members.slice(0, 1) }
    const notes: Problem[] = []
    const report = async (...found: Problems[]) => void notes.push(...(await allProblems(found)))
    const found = await clusterWith({ etcd1: { list, texts } }, spec)
    await showRetirement({ cluster: found, members: found.members, report } as Run, [])
    assert.equal(
      notes.some(({ message }) => message.includes('never recorded')),
      warns,
    )
  }
})

test('a certificate that a host has hidden is revoked when that host is replaced, and not before', async () => {
  let hidden = ''
  let afterInstall = (_: string) => {}
  const putPair: ShellFunctions[string] = (m, words, host, certificate, key = '') => {
    FILE_FUNCTIONS['put_pair']!(m, words, host, certificate, key)
    afterInstall(certificate)
  }
  const { w, issue, revoked } = await site(temporaryFolder(), { functions: { put_pair: putPair } })

  // etcd2 asks for a new admin certificate, and then shows the old pair again.
  const { files } = w.machines.get('etcd2')!
  const before = [...files].filter(([path]) => path.startsWith(pair('client').directory))
  files.delete(pair('client').certificate)
  afterInstall = certificate => {
    hidden = inspectCertificate(certificate)!.serial
    for (const entry of before) files.set(...entry)
  }
  await w.run(pki)
  afterInstall = () => {}
  assert.equal(await w.join(), 0)

  // The members have the record too, so a colleague's copy of pki/ revokes it.
  rmSync(join(w.cluster.pki.directory, LOCAL_RECORD))
  w.wipe('etcd2')
  w.furnish(w.cluster.members[1]!, false)
  await issue('etcd2')
  await w.join()
  assert.ok(hidden && revoked('etcd1').includes(hidden))
})

test('a certificate is recorded before its upload', async () => {
  const { w, issue } = await site(temporaryFolder())
  const recorded = () => localRecord(w.cluster).filter(({ name }) => name === 'etcd2').length
  const before = recorded()
  w.killAfter(0)
  await assert.rejects(issue('etcd2'), Killed)
  assert.equal(recorded(), before + 3)
})

test('a machine of a staging copy with the same pki/ is not taken for a former member', async () => {
  const { w } = await site(temporaryFolder())
  const staging = { kind: 'member', name: 'stage1', address: '10.9.9.9', serial: '4A'.repeat(16) } as const
  writeLocalRecord(w.cluster, [...localRecord(w.cluster), { ...staging, isUnconfirmed: true }])
  await w.join()
  assert.ok(!w.logins.includes(staging.address))
  assert.deepEqual(revokedLocally(w.cluster), [], 'the staging copy must keep accepting it')
})

test('the certificates of a join that was given up are announced and revoked, but not those of a killed renewal', async () => {
  const { w, revoked } = await site(temporaryFolder())
  const sent = { kind: 'member', address: '10.9.9.9', isUnconfirmed: true } as const
  const [givenUp, renewed] = ['4A'.repeat(16), '4B'.repeat(16)]
  writeLocalRecord(w.cluster, [
    ...localRecord(w.cluster),
    { ...sent, name: 'etcd4', serial: givenUp },
    { ...sent, name: 'etcd1', serial: renewed },
  ])
  await w.join()
  assert.match(JSON.stringify(w.events), /1 certificate of the old etcd4 will be revoked/)
  assert.deepEqual([revoked('etcd1'), await w.join()], [[givenUp], 0])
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

test('a key that other members share is reported as valid, and is revoked once they have other keys', async () => {
  const { w, issue, serials, revoked } = await site(temporaryFolder())
  const { certificate } = pair('client')
  const shared = w.machines.get('etcd3')!.files.get(certificate)!
  const { serial } = inspectCertificate(shared.text!)!
  const from = temporaryFolder()
  writeFileSync(join(from, 'admin.pem'), shared.text!)
  const two = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  await w.run(run => showRetirement(run, []), [], { ...two, pki: { ...two.pki, from } })
  assert.match(
    JSON.stringify(w.events),
    /2 certificates of the old etcd3 will be revoked.*stay valid.*admin.pem/,
  )

  // The other members had it as their admin certificate.
  const old = serials('etcd3')
  w.machines.get('etcd1')!.files.get(certificateRecord.member)!.text += `etcd1 10.0.0.11 ${serial} local\n`
  await issue('etcd1')
  await w.join(two)
  assert.deepEqual(revoked('etcd1'), old)
})
