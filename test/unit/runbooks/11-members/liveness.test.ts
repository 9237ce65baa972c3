import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allProblems, type Problem, type Problems } from '../../../../lib/errors/problem.ts'
import { votes } from '../../../../runbooks/etcd/cluster/liveness.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { operationMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { reasonToJoin, replacedEntries } from '../../../../runbooks/tasks/11-members/joining.ts'
import { canResumeJoin } from '../../../../runbooks/tasks/11-members/replace.ts'
import { checkReplacement } from '../../../../runbooks/tasks/11-members/replace-checks.ts'
import { allowedSettings } from '../../../../runbooks/tasks/11-members/settings.ts'
import { notGone } from '../../../../runbooks/tasks/19-remove/checks.ts'
import { clusterWith, DOWN, demo, entry, type Hosts, NO_SSH } from '../etcd/health/status/fixture.ts'

// What each caller does with a member that is alive, unknown or dead.

const VIEWS = {
  alive: { outputs: { probe_ports: '10.0.0.13/2380 open' } },
  unknown: { outputs: { probe_ports: '10.0.0.13/2380 filtered' } },
  dead: { links: [1, 2] },
}
type Setup = { third?: Partial<ReturnType<typeof entry>>; hosts?: Hosts; spec?: ClusterSpec }
type State = Awaited<ReturnType<typeof inspect>>

/** The answers while etcd3 is alive, unknown and dead for its peers. etcd3 itself reports no status. */
const answers = (ask: (state: State) => Promise<unknown>, { third, hosts, spec }: Setup = {}) =>
  Promise.all(
    Object.values(VIEWS).map(async view => {
      const peer = { ...view, list: [entry(1), entry(2), { ...entry(3), ...third }] }
      const etcd2 = { ...peer, ...hosts?.['etcd2'] }
      return ask(await inspect(await clusterWith({ etcd1: peer, etcd3: DOWN, ...hosts, etcd2 }, spec)))
    }),
  )
const STOPPED = { ...DOWN, units: { 'etcd.service': { ActiveState: 'inactive' } } }
const emptied = (name: string) => ({
  ...STOPPED,
  files: { [`/var/lib/etcd/${name}.etcd/member`]: undefined },
})

test('only a live member votes, and never a learner or an entry without a name', async () => {
  const ask = (state: State) => votes(state, state.lists[0]!.members[2]!)
  assert.deepEqual(await answers(ask), [true, false, false])
  for (const third of [{ isLearner: true }, { name: '' }])
    assert.deepEqual(await answers(ask, { third }), [false, false, false])
})

test('an entry without a name loses its data unless it is alive', async () => {
  const ask = async ({ members }: State) => /added again/.test((await reasonToJoin(members[2]!)) ?? '')
  assert.deepEqual(await answers(ask, { third: { name: '' } }), [false, true, true])
})

test('the entry of another empty machine is removed before a join, unless it is alive', async () => {
  const ask = async ({ members }: State) =>
    (await replacedEntries(members[1]!, members)).map(({ name }) => name).join()
  const hosts = { etcd2: emptied('etcd2'), etcd3: emptied('etcd3') }
  assert.deepEqual(await answers(ask, { hosts }), ['etcd2', 'etcd3,etcd2', 'etcd3,etcd2'])
})

test('a replacement resumes only with a live learner', async () => {
  const marker =
    '{"format":1,"again":"11-members.ts --replace","stage":"exchanged","timestamp":"20261121T100000Z"}'
  const etcd3 = {
    ...DOWN,
    texts: { [operationMarker(demo, demo.members[2]!)]: marker },
    units: { 'etcd.service': { ActiveState: 'activating', MainPID: '7' } },
  }
  const ask = ({ members }: State) => canResumeJoin(members[2]!)
  assert.deepEqual(await answers(ask, { third: { isLearner: true }, hosts: { etcd3 } }), [true, false, false])
})

test('--replace refuses a machine at a new address while the member is alive at the old address', async () => {
  const moved = { ...demo.members[2]!, address: '10.0.0.33', peerAddress: '10.0.0.33' }
  const ask = async (cluster: State) => {
    const found: Problem[] = []
    const check = async (_: string, problems: Problems) => void found.push(...(await allProblems(problems)))
    await checkReplacement({ cluster, options: {}, check, report: () => {} } as never, [cluster.members[2]!])
    return found.map(({ message }) => message).join()
  }
  const spec = { ...demo, members: demo.members.with(2, moved) }
  const refused = (await answers(ask, { spec })).map(text => /no such member/.test(`${text}`))
  assert.deepEqual(refused, [true, false, false])
})

test('a removal applies other settings only if the member that leaves is not alive', async () => {
  const ask = async (cluster: State) => (await allowedSettings({ cluster } as never)).test('snapshot-count')
  const spec = { ...demo, members: demo.members.slice(0, 2) }
  assert.deepEqual(await answers(ask, { spec }), [false, true, true])
})

test('19-remove leaves out only a dead member', async () => {
  const ask = async (state: State) => (await notGone(state, 'etcd3'))?.message
  assert.deepEqual(await answers(ask, { hosts: { etcd3: NO_SSH } }), [
    'etcd still runs on etcd3',
    'etcd may still run on etcd3',
    undefined,
  ])
})
