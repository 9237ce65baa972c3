import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../../../lib/resources/files.ts'
import { configFile, unitFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { ACCIDENTS, addAbsentVoter } from '../../../../../simulation/disasters/accidents.ts'
import { assertRecovered } from '../../../../../simulation/disasters/disaster.ts'
import { followNext, runbooksIn, type Site } from '../../../../../simulation/disasters/follow-next.ts'
import { NEXT_VERSION } from '../../../../../simulation/disasters/hosts.ts'
import { sampleOf } from '../../../../../simulation/kill.ts'
import { Killed } from '../../../../../simulation/simulation.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { edited, skipWaits, withEtcd } from '../../../../promises/fixture.ts'
import { clusterWithRaft, operatorOf, type World } from './operator.ts'
import { ALL, loseData, STATES, stop, unmount } from './states.ts'

// Each state of the guards meets each outage. The operator follows the advice until the cluster is healthy.
// All pairs take minutes, so they need KILL_AT=all. Otherwise the former circles and a sample run.

type Cause = (w: World) => unknown

/** Kills a run after the first script with this command. */
const interrupt = async (w: World, command: RegExp, line: string) => {
  const [name, ...words] = line.split(' ')
  w.onRequest(() => w.log.some(logged => command.test(logged)) && w.killAfter(0))
  await assert.rejects(async () => assert.ifError(await operatorOf(w).run(name!, words)), Killed)
  w.onRequest(() => {})
  w.killAfter(Number.POSITIVE_INFINITY)
}

const joinUntil = (command: RegExp) => (w: World) => {
  loseData(w, ['etcd3'])
  return interrupt(w, command, '11-members')
}

const restoreUntil = (command: RegExp) => (w: World) => {
  const { file } = w.hosts.saveSnapshot(w.hosts.nodes[0]!, w.demo.backup.fetchTo)
  return interrupt(w, command, `09-restore --snapshot ${file}`)
}

/** Returns the inventory from before the removal. */
const removeLast = async (w: World) => {
  w.hosts.members = w.hosts.nodes.slice(0, 2)
  assert.ifError(await operatorOf(w).run('11-members', ['--clients-updated']))
  return w.demo
}

const addSetting = (w: World, line: string) => {
  for (const name of ALL) w.write(name, configFile, `${w.on(name).files.get(configFile)!.text}${line}\n`)
}

const CAUSES: Record<string, Cause> = {
  ...Object.fromEntries(
    Object.values(STATES).flatMap(states => states.map(([name, , cause]) => [name, cause])),
  ),

  // The guards need only a trace of these states, but a recovery needs the whole state.
  'an interrupted restore': restoreUntil(/systemctl disable etcd/),
  'one machine that left': removeLast,
  'a machine that was revoked while it was off': async w => {
    const node = w.hosts.nodes[2]!
    ACCIDENTS.off(node)
    const old = await removeLast(w)
    node.away = undefined
    return old
  },
  'a revoked load balancer': async w => {
    const old = { ...w.demo }
    w.demo.loadBalancers = []
    assert.ifError(await operatorOf(w).run('11-members', ['--clients-updated']))
    return old
  },
  'a member that has got another machine': ({ demo }) => {
    const old = { ...demo.members[2]!, address: '10.0.0.3', peerAddress: '10.0.0.3', machine: '10.0.0.3:22' }
    return { ...demo, members: demo.members.with(2, old) }
  },
  'a hand-made etcd at the managed paths': w => {
    w.write('etcd3', unitFile, w.on('etcd3').files.get(unitFile)!.text!.replace(HEADER, ''))
    w.write('etcd3', configFile, '# By hand.')
  },
  'a split cluster': ({ hosts: { nodes, store, form } }) =>
    store(nodes[2]!, { cluster: 80, id: form(80, [nodes[2]!], nodes[2]!) }),

  // No guard needs these states.
  'a join with an empty learner': joinUntil(/member add/),
  'a join with a started learner': joinUntil(/systemctl start etcd.service/),
  'a join with a promoted member': joinUntil(/member promote/),
  'a replacement before its stop': w => interrupt(w, /forget_old/, '11-members --replace etcd3'),
  'a replacement with an empty learner': w => interrupt(w, /member add/, '11-members --replace etcd3'),
  'a voter that never started': w => addAbsentVoter(w.hosts),
  'a restore with exchanged data': restoreUntil(/exchange_data/),
  'a restore whose cluster has acknowledged a write': async w => {
    await restoreUntil(/until_ok/)(w)
    for (const node of w.hosts.nodes) w.hosts.store(node, { writes: 12 })
  },
  'an unverified setting': w => {
    Object.assign(w.demo, edited(w.demo))
    return interrupt(w, /systemctl restart etcd/, '04-cluster')
  },
  'an interrupted rotation': w => interrupt(w, /systemctl restart etcd/, '12-rotate-certificates --ca peer'),
  'a half-done upgrade': w => {
    const unit = w.on('etcd1').files.get(unitFile)!
    for (const [path, file] of [...w.on('etcd1').files])
      w.on('etcd1').files.set(path.replace(w.demo.etcd.version, NEXT_VERSION), file)
    w.write('etcd1', unitFile, unit.text!.replaceAll(w.demo.etcd.version, NEXT_VERSION))
    Object.assign(w.demo, withEtcd(w.demo, { version: NEXT_VERSION }))
  },
  'a forgotten force-new-cluster': w => addSetting(w, 'force-new-cluster: true'),
  'an edit that no member runs with': w => addSetting(w, 'max-txn-ops: 5'),
  'a client that a reboot has broken': w =>
    w.write('etcd1', '/var/lib/etcd-runbooks/clients', '{"clients":["kube-apiserver"]}'),
  'a missing disk for backups': w => {
    for (const name of ALL) unmount(w, name, '/var/backups/')
  },
}

const lose = (w: World, names: string[]) => {
  for (const node of w.hosts.nodes.filter(({ name }) => names.includes(name))) {
    ACCIDENTS.gone(node, w.hosts)
    for (const query of Object.keys(w.answers)) if (query.startsWith(node.name)) delete w.answers[query]
  }
}

const OUTAGES: [string, Cause][] = [
  ['all members are stopped', w => stop(w)],
  [
    'etcd2 and etcd3 have new machines',
    w => {
      lose(w, ['etcd2', 'etcd3'])
      for (const node of w.hosts.nodes) node.away = undefined
    },
  ],
  ...ALL.flatMap((name): [string, Cause][] => [
    [`${name} is dead`, w => lose(w, [name])],
    [
      `only ${name} survives`,
      w =>
        lose(
          w,
          ALL.filter(other => other !== name),
        ),
    ],
  ]),
]

/** Without quorum, no finding starts with a runbook that needs quorum. */
const checkingFindings = ({ hosts }: World, site: Site): Site => ({
  ...site,
  status: async () => {
    const findings = await site.status()
    for (const finding of hosts.nodes.some(hosts.commits) ? [] : findings)
      assert.doesNotMatch(runbooksIn(finding)[0]?.[0] ?? '', /^1[0-4]-/, finding.message)
    return findings
  },
})

const FORMER_CIRCLES = [
  'a join with an empty learner, and etcd2 is dead',
  'a join with a started learner, and etcd2 is dead',
  'a join with a started learner, and all members are stopped',
  'a join with a promoted member, and etcd2 is dead',
  'a replacement before its stop, and etcd2 is dead',
  'a voter that never started, and etcd2 is dead',
  'an interrupted join, and etcd1 is dead',
  'an interrupted restore, and etcd2 is dead',
  'an interrupted restore, and only etcd1 survives',
  'a restore whose cluster has acknowledged a write, and only etcd1 survives',
  'an interrupted rotation, and etcd2 is dead',
  'an interrupted rotation, and etcd2 and etcd3 have new machines',
  'a split cluster, and all members are stopped',
  'a member that has got another machine, and all members are stopped',
]

/** No reachable host shows that the inventory is old. See “Known limits” in docs/restore-rare.md. */
const KNOWN_LIMIT = 'a machine that was revoked while it was off, and only etcd3 survives'

const PAIRS = Object.entries(CAUSES)
  .flatMap(([state, cause]) =>
    OUTAGES.map(([outage, strike]) => ({ title: `${state}, and ${outage}`, cause, strike })),
  )
  .filter(({ title }) => title !== KNOWN_LIMIT)
const sample = sampleOf(PAIRS, 45)

for (const { title, cause, strike } of PAIRS.filter(
  pair => sample.includes(pair) || FORMER_CIRCLES.includes(pair.title),
))
  test(`the advice ends with a healthy cluster: ${title}`, slowTest(), async t => {
    skipWaits(t)
    const w = await clusterWithRaft()
    const given = await cause(w)
    w.hosts.settle()
    strike(w)
    const hasUnmountedData = ALL.some(name =>
      w.on(name).files.get('/etc/fstab')?.text?.includes('/var/lib/etcd'),
    )
    const most = Math.max(hasUnmountedData ? 11 : 10, ...w.hosts.nodes.map(w.hosts.writesOf))
    const operator = operatorOf(w, Object(given).members && given)
    assertRecovered(w.hosts, most, await followNext(checkingFindings(w, operator), 8))
  })
