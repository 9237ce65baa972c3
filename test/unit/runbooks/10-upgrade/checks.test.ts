import assert from 'node:assert/strict'
import { test } from 'node:test'
import { configFile, startedLink } from '../../../../runbooks/etcd/inventory/paths.ts'
import {
  incompatibleSetting,
  passwordsAtRisk,
  unsupportedVersionChange,
  v2Keys,
} from '../../../../runbooks/tasks/10-upgrade/checks.ts'
import { frequentSnapshots } from '../../../../runbooks/tasks/10-upgrade/raft-snapshot.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { asked, serving } from '../../../simulation/fake-members.ts'

const membersOn = (versions: string, outputs = {}) =>
  versions.split(' ').map((version, at, { length }) => {
    const page = serving(at + 1, length).outputs!.member_status!
    return serving(at + 1, length, {
      outputs: { member_status: page.replace('3.5.33', version), ...outputs },
    })
  })

const paths: [running: string, wanted: string, back: boolean, refusal?: RegExp][] = [
  ['3.5.33', '3.6.17', false],
  ['3.5.33 3.6.17', '3.6.17', false],
  ['3.6.17', '3.6.17', false],
  ['3.4.23', '3.7.4', false, /go through 3.5.37 and 3.6.18: set etcd.version to 3.5.37/],
  ['3.5.25 3.5.33', '3.6.17', false, /3.5.25 is too old.*3.5.37, and run:\nzx runbooks\/all.ts/],
  ['3.6.10', '3.7.4', false, /3.6.10 is too old/],
  ['3.6.17', '3.5.33', false, /which is older.*10-upgrade.ts --back/s],
  ['3.6.17 3.6.14', '3.6.14', false, /which is older.*10-upgrade.ts --back/s],
  ['3.6.17', '3.6.14', true],
  ['3.5.33 3.6.17', '3.6.14', false, /which is older.*set etcd.version to 3.6.17.$/],
  ['3.6.17', '3.5.33', true],
  ['3.5.33 3.6.17', '3.5.33', true],
  ['3.5.33', '3.5.33', true],
  ['3.5.33 3.6.17', '3.4.45', true, /still run etcd 3.5.33/],
  ['3.5.33', '3.4.45', true, /3.5.33 cannot be downgraded.*discards all later writes.*another etcd version/s],
  ['3.7.4', '3.5.33', true, /3.7.4 cannot be downgraded.*3.6.18 first/],
  ['3.5.33', '3.6.17', true, /--back needs an older etcd.version/],
]
for (const [versions, version, back, refusal] of paths)
  test(`${versions} to ${version}${back ? ' with --back' : ''} is ${refusal ? 'refused' : 'allowed'}`, async () => {
    const problem = await asked(cluster({ version }), membersOn(versions), state =>
      unsupportedVersionChange(state, back),
    )
    assert.match(problem ? `${problem.message}: ${adviceText(problem.details.next)}` : '', refusal ?? /^$/)
  })

const NEXT = cluster({ version: '3.6.17' })

test('settings that break etcd 3.6 are refused', async () => {
  const refusal = async (config: string, crl = '') => {
    const texts = { [configFile]: `# Managed by etcd-runbooks\n${config}`, '/crl': crl }
    const answers = [{ ...membersOn('3.5.33')[0], texts }]
    return (await asked(NEXT, answers, ({ members }) => incompatibleSetting(members[0]!)))?.message ?? ''
  }
  assert.match(await refusal('enable-v2: true'), /serves the v2 API/)
  assert.match(await refusal('peer-crl-file: /crl', '-----BEGIN X509 CRL'), /cannot read the revocation list/)
  assert.equal(await refusal('peer-crl-file: /crl', '0'), '')
})

test('v2 keys stop only an upgrade to 3.6', async () => {
  const problem = (wanted: typeof NEXT) =>
    asked(wanted, membersOn('3.5.33', { first_v2_key: '/old' }), ({ members }) => v2Keys(members[0]!))
  assert.match((await problem(NEXT))!.message, /v2 store, such as \/old/)
  assert.equal(await problem(cluster()), undefined)
})

test('between 3.4 and 3.5, only a cluster with users gets the password warning', async () => {
  const warning = (auth_revision: string) =>
    asked(cluster(), membersOn('3.4.45 3.5.33', { auth_revision }), passwordsAtRisk)
  assert.deepEqual([await warning('1'), (await warning('4'))?.level], [undefined, 'warn'])
})

for (const [versions, peerStart, isNeeded] of [
  ['3.6.14 3.6.14', 150, false],
  ['3.6.14 3.6.14', 250, true],
  ['3.6.14 3.7.1', 250, true],
] as const)
  test(`on ${versions}, 3.7 ${isNeeded ? 'needs a' : 'needs no'} new raft snapshot after the start of a peer`, async () => {
    const answers = membersOn(versions, { has_raft_snapshot: '/1.snap' }).map((member, at) => ({
      ...member,
      texts: { ...member.texts, [configFile]: '# Managed by etcd-runbooks\nname: etcd\n' },
      files: {
        ...member.files,
        '/1.snap': { modified: 200 },
        [startedLink]: { modified: at ? peerStart : 100 },
      },
    }))
    const resources = await asked(cluster({ version: '3.7.1' }), answers, ({ members }) =>
      frequentSnapshots(members[0]!),
    )
    assert.equal(resources.length > 0, isNeeded)
  })
