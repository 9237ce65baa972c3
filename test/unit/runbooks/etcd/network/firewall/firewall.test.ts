import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Problem, unreachable } from '../../../../../../lib/errors/problem.ts'
import { partOf } from '../../../../../../lib/steps/run.ts'
import preflight, { setNamesAndFirewall } from '../../../../../../runbooks/00-preflight.ts'
import { dataDirectory, firewallRules } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { closedPorts } from '../../../../../../runbooks/etcd/network/closed-ports.ts'
import { metricsPortWithoutFirewall } from '../../../../../../runbooks/etcd/network/firewall/firewall.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { type Answers, inventory, simulateServices } from '../../../../../simulation/load-balancers.ts'
import { planOf } from '../../../../../simulation/plan.ts'
import type { More } from '../../../../../simulation/simulation.ts'
import { slowTest } from '../../../../../simulation/slow.ts'

const guarded = (tool: string, more = '') => inventory(`hostsFile: false\n    firewall: ${tool}\n    ${more}`)
const NFTABLES = guarded('nftables')
const ETCD1 = ['--limit', 'etcd1']

/** A running cluster without firewall rules. etcd1 is the leader. */
const running = (answers: Answers = {}, more?: More) => {
  const w = simulateServices(NFTABLES, answers, more)
  for (const member of NFTABLES.members) {
    w.machines.get(member.machine)!.runs = true
    w.write(member.name, `${dataDirectory(NFTABLES, member)}/member`, '')
  }
  return {
    ...w,
    rules: (tool: 'nftables' | 'ufw' = 'nftables') =>
      w.machines.get('10.0.0.11:22')!.files.get(firewallRules[tool])?.text,
    hostsThatRan: (command: string) =>
      w.log.filter(line => line.includes(`: ${command} `)).map(line => line.split(':')[0]),
  }
}

test('rules are loaded under a timer, one host at a time, and on the leader last', slowTest(), async () => {
  const w = running({}, { testLogin: async host => void w.log.push(`${host.name}: login`) })
  await w.run(preflight)
  assert.match(
    w.asked.join(),
    /^Change the firewall of lb1, lb2, etcd2, etcd3, etcd1, one host at a time\.\n/,
  )
  assert.deepEqual(w.hostsThatRan('sh'), ['lb1', 'lb2', 'etcd2', 'etcd3', 'etcd1'])
  assert.deepEqual(w.hostsThatRan('until_ok'), ['etcd2', 'etcd3', 'etcd1'])
  assert.equal(
    w.log
      .slice(-8)
      .map(line => line.split(' ')[1])
      .join(' '),
    'systemd-run sh wait_joined until_ok login systemctl require_not_rolled_back forget_old',
  )
  assert.equal(w.log.at(-3), 'etcd1: systemctl stop etcd-firewall-rollback.timer')
  assert.equal(await w.run(preflight), 0)
})

test("both tools allow sshd's port, and the question warns about ufw", async () => {
  const w = running({ 'etcd1 output pid': 'connection 10.9.9.9 40106 10.0.0.11 2222\nport 2222' })
  await w.run(preflight, ETCD1)
  assert.match(w.rules()!, /tcp dport 2222 accept/)
  await w.run(preflight, ETCD1, guarded('ufw'))
  assert.match(w.rules('ufw')!, /^allow 2222\/tcp comment 'etcd-runbooks: ssh'\nallow from 10\.0\.0\.12 /m)
  assert.equal(w.rules(), undefined)
  assert.match(w.asked[1]!, /This enables ufw/)
})

test('ufw gets a second for each rule that it adds, and for each rule that it deletes', async () => {
  const w = running()
  const timer = () =>
    Number(/--on-active=(\d+)/.exec(w.log.findLast(line => line.includes('systemd-run'))!)![1])
  const clients = Array.from({ length: 200 }, (_, at) => `10.8.0.${at + 1}`)
  for (const firewall of [`{ tool: ufw, clients: [${clients}] }`, 'off']) {
    await w.run(preflight, ETCD1, guarded(firewall))
    assert.ok(timer() > 230 && timer() < 250, `${timer()} s`)
  }
})

test("a host's long file of rules delays no rollback by more than ten minutes", async () => {
  const w = running()
  await w.run(preflight, ETCD1, guarded('ufw'))
  const { text } = w.machines.get(NFTABLES.members[0]!.machine)!.files.get(firewallRules.ufw)!
  w.write('etcd1', firewallRules.ufw, `${text}${'#\n'.repeat(5000)}`)
  await w.run(preflight, ETCD1, guarded('off'))
  assert.match(w.log.findLast(line => line.includes('systemd-run'))!, /--on-active=630 /)
})

test('a ufw that the operator enabled gets a rule for ssh only from firewall.ssh', async () => {
  const w = running()
  for (const enabled of ['yes', 'no']) {
    w.write('etcd1', '/etc/ufw/ufw.conf', `ENABLED=${enabled}`)
    await w.run(preflight, ETCD1, guarded('ufw'))
    assert.doesNotMatch(w.rules('ufw') + JSON.stringify(w.events), /allow 22|port 22\b/)
  }
  await w.run(preflight, ETCD1, guarded('{ tool: ufw, ssh: [10.9.0.0/16] }'))
  assert.match(w.rules('ufw')!, /from 10.9.0.0\/16 to any port 22 /)
})

test('a ufw that the runbooks enabled keeps its rule for ssh', async () => {
  const w = running()
  w.write('etcd1', '/etc/ufw/ufw.conf', 'ENABLED=yes')
  w.write('etcd1', '/etc/etcd-runbooks/.ufw-was-off', '')
  await w.run(preflight, ETCD1, guarded('ufw'))
  assert.match(w.rules('ufw')!, /^allow 22\/tcp/m)
})

test('the metrics port opens only behind a rule', async () => {
  const w = running()
  const monitored = guarded('nftables', 'monitoring: { from: 10.0.0.5 }')
  const check = (spec = monitored) =>
    w.run(run => run.check('', metricsPortWithoutFirewall(run.members)), ETCD1, spec)
  w.write('etcd1', firewallRules.nftables, 'tcp dport 23810 accept')
  await check(NFTABLES)
  await assert.rejects(check(), /No firewall guards the metrics port on etcd1 yet/)
  await w.run(preflight, [...ETCD1, '--adopt'], monitored)
  assert.match(w.rules()!, /ip saddr 10\.0\.0\.5 tcp dport 2381 accept/)
  await check()
})

test('a dry run shows how the loaded rules differ from the file', async () => {
  const w = running({ 'etcd1 output [ ! -x /opt/etcd/libexec/etcd-firewall': 'ufw is off\nmore' })
  const plan = await planOf(w, () => w.run(preflight, ['--dry-run']))
  assert.match(plan.join('\n'), /etcd1: systemd-run .*etcd1: systemctl stop etcd-firewall-rollback.timer/s)
  assert.match(JSON.stringify(w.events), /"load the rules again: ufw is off"/)
})

test('firewall: off removes only managed rules', async () => {
  const w = running()
  await w.run(preflight, ETCD1)
  w.write('etcd1', firewallRules.ufw, '# by hand')
  await w.run(preflight, [], guarded('off'))
  assert.deepEqual([w.rules(), w.rules('ufw')], [undefined, '# by hand'])
  assert.deepEqual(w.hostsThatRan('sh'), ['etcd1', 'etcd1'])
})

test('a failed login rolls back immediately, and a lost connection leaves the rollback to the timer', async () => {
  const w = running({}, { testLogin: async () => unreachable('no login') })
  await assert.rejects(w.run(preflight, ETCD1), /etcd1 did not accept the change/)
  assert.equal(w.rules(), undefined)
  const lost = running({}, { functions: { sh: () => Promise.reject(unreachable('gone')) } })
  await assert.rejects(lost.run(preflight, ETCD1), ({ details }: Problem) =>
    /automatically within 30 s/.test(details.state!),
  )
})

test(
  'members must reach both ports with new connections, and load balancers the client port',
  slowTest(),
  async () => {
    const sockets = [2379, 2380, 2381].map(
      port => `LISTEN 0 9 10.0.0.11:${port} *:* users:(("etcd",pid=7,fd=3))`,
    )
    const needed = ['etcd2 2380', 'etcd3 2380', 'etcd2 2379', 'etcd3 2379', 'lb1 2379', 'lb2 2379']
    /** `before` and `after` are the connections that work before and after the rules are loaded. */
    const runWith = (before: string[], after: string[]) => {
      const connects = needed.map(path => [
        path.replace(' ', " output timeout 5 bash -c ': </dev/tcp/10.0.0.11/"),
        () => ((w.hostsThatRan('sh').length ? after : before).includes(path) ? '' : undefined),
      ])
      const w = running({ 'etcd1 output ss': sockets.join('\n'), ...Object.fromEntries(connects) })
      return w.run(preflight, ETCD1).then(() => JSON.stringify(w.events))
    }
    assert.doesNotMatch(await runWith([], needed), /cannot connect/)
    for (const blocked of needed) {
      const others = needed.filter(path => path !== blocked)
      const fault = new RegExp(blocked.replace(' ', ' cannot connect to etcd1 .* port '))
      const isRolledBack = ({ details }: Problem) => fault.test(details.output!)
      await assert.rejects(runWith(needed, others), isRolledBack)
      // A load balancer that was already cut off is only named, so it blocks no repair.
      if (blocked.startsWith('lb')) assert.match(await runWith(others, others), fault)
      else await assert.rejects(runWith(others, others), isRolledBack)
    }
    // lb2 was already cut off, and the new rules also block lb1.
    await assert.rejects(runWith(needed.slice(0, 5), needed.slice(0, 4)), /did not accept the change/)
  },
)

test('the rules of a load balancer change, although the members could not connect to it before', async () => {
  const w = running({ 'lb1 output ss': 'LISTEN 0 9 *:2379 *:* users:(("haproxy",pid=7,fd=3))' })
  await w.run(partOf(preflight, setNamesAndFirewall), ['--limit', 'lb1'])
  assert.match(JSON.stringify(w.events), /etcd1 cannot connect to lb1/)
})

test('while a member is down, the rules change, and a wrong rule still rolls back', slowTest(), async () => {
  let isWrong = false
  const w = running({}, { testLogin: async () => (isWrong ? unreachable('no login') : undefined) })
  await w.run(preflight)
  w.crash('etcd3')
  assert.equal(await w.run(preflight, [], guarded('{ tool: nftables, clients: [] }')), 5)
  const rules = w.rules()
  isWrong = true
  await assert.rejects(w.run(preflight, ETCD1, guarded('off')), /etcd1 did not accept the change/)
  assert.equal(w.rules(), rules)
  await assert.rejects(
    w.run(preflight, ['--limit', 'etcd3'], guarded('off')),
    ({ details }: Problem) => details.state === 'etcd3 is rolled back',
  )
})

test('a member that already accepts no writes need not be healthy after new rules', slowTest(), async () => {
  for (const answer of ['stalled', 'memberID:1 alarm:CORRUPT']) {
    const w = running({ 'etcd2 output probe_commit': answer })
    await w.run(partOf(preflight, setNamesAndFirewall))
    assert.deepEqual(w.hostsThatRan('sh'), ['lb1', 'lb2', 'etcd2', 'etcd3', 'etcd1'])
    assert.deepEqual(w.hostsThatRan('until_ok'), ['etcd3', 'etcd1'])
  }
})

test('a member that is unhealthy only with the new rules rolls them back', async () => {
  const until_ok = (): string | undefined => (w.rules() ? 'etcd is not healthy' : undefined)
  const w = running({}, { functions: { until_ok } })
  await assert.rejects(w.run(preflight, ETCD1), /etcd1 did not accept the change/)
  assert.equal(w.rules(), undefined)
})

test(
  'an unlisted member keeps its peer rules until it has left, also on a host without rules',
  slowTest(),
  async () => {
    for (const hadRules of [true, false]) {
      const w = running()
      const [etcd1, etcd2, etcd3] = NFTABLES.members
      const withSource = { ...NFTABLES, members: [etcd1!, etcd2!, { ...etcd3!, addresses: ['10.9.0.13'] }] }
      if (hadRules) await w.run(preflight, ETCD1, withSource)
      await w.run(partOf(preflight, setNamesAndFirewall), ETCD1, { ...NFTABLES, members: [etcd1!, etcd2!] })
      assert.match(w.rules()!, /saddr 10.0.0.13 tcp dport 2380 accept/)
      assert.equal(w.rules()!.includes('saddr 10.9.0.13 tcp dport 2380 accept'), hadRules)
    }
  },
)

test('a closed port is not blamed on rules that match the inventory', async () => {
  const w = running({ 'etcd1 output probe_ports': '10.0.0.21/2379 filtered' })
  await w.run(partOf(preflight, setNamesAndFirewall), ['--limit', 'lb1'])
  await w.run(async ({ members, loadBalancers }) => {
    const [closed] = await closedPorts(members[0]!, loadBalancers.slice(0, 1))
    assert.match(adviceText(closed!.next), /^check the route/)
  })
})
