import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allProblems } from '../../../../../../lib/errors/problem.ts'
import { inspect } from '../../../../../../runbooks/etcd/cluster/state.ts'
import { networkProblems } from '../../../../../../runbooks/etcd/health/preflight/network.ts'
import { readStatus } from '../../../../../../runbooks/etcd/health/status/status.ts'
import { haproxyConfig } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { member } from '../../../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../../../simulation/fake-hosts.ts'
import { answerer, demo, type Hosts, NO_SSH, onAllMembers, statusWith } from './fixture.ts'

const gets = (answer: string) => ({ outputs: { probe_ports: answer } })
const LISTENS = { outputs: { 'ss -Hltnp': 'LISTEN 0 128 10.0.0.12:2380 *:* users:(("etcd",pid=7,fd=3))' } }

const CASES: [string, Hosts, string[]][] = [
  [
    'no member reaches a load balancer',
    onAllMembers(gets('10.0.0.21/2379 filtered')),
    ['fail balancer-unreachable: etcd1, etcd2, etcd3 cannot connect to lb1, port 2379'],
  ],
  [
    'one member does not',
    { etcd2: gets('10.0.0.21/2379 filtered') },
    ['warn port-closed: etcd2 cannot connect to lb1, port 2379'],
  ],
  [
    'a firewall rejects a peer',
    { etcd1: gets('10.0.0.12/2380 refused'), etcd2: LISTENS },
    ['warn port-closed: etcd1 cannot connect to etcd2, port 2380'],
  ],
  [
    'a member crashes during the probe',
    {
      etcd1: gets('10.0.0.12/2380 refused'),
      etcd2: { outputs: { 'sport = :2380': '', ...LISTENS.outputs } },
    },
    [],
  ],
  [
    'a member starts during the probe',
    { etcd1: { outputs: { 'probe_ports 10.0.0.12/2379': '10.0.0.12/2380 refused' } }, etcd2: LISTENS },
    [],
  ],
  ['nothing listens', { etcd1: gets('10.0.0.12/2379 refused'), etcd2: LISTENS }, []],
  ['the machine is off', { etcd1: gets('10.0.0.12/2380 filtered'), etcd2: NO_SSH }, []],
]
for (const [title, hosts, expected] of CASES)
  test(`status of the ports: ${title}`, async () => {
    const findings = (await statusWith(hosts)).findings.filter(({ message }) =>
      message.includes('cannot connect to'),
    )
    assert.deepEqual(
      findings.map(({ level, kind, message }) => `${level} ${kind}: ${message}`),
      expected,
    )
  })

test('in preflight, a serving member probes only the new hosts, and firewalld gets one kind of rule in a call', async () => {
  const spec = {
    ...demo,
    members: [...demo.members, member('etcd4', '10.0.0.14')],
    virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 },
  }
  const blocked = gets(['12/2380', '14/2380', '21/2379'].map(end => `10.0.0.${end} filtered`).join('\n'))
  const lb1 = { texts: { [haproxyConfig]: '' }, outputs: { 'firewall-cmd': 'running' } }
  const cluster = await fakeCluster(spec, host =>
    host.name === 'etcd4'
      ? query => (query.startsWith('unit') ? {} : undefined)
      : answerer(
          host,
          { etcd1: { outputs: { ...blocked.outputs, 'ip -o route': 'dev eth0 src 10.0.0.11' } }, lb1 }[
            host.name
          ],
        ),
  )
  const problems = await allProblems(networkProblems((await inspect(cluster)).members[0]!))
  assert.deepEqual(
    problems.map(({ level, message }) => `${level} ${message}`),
    ['fail no answer from etcd4, port 2380', 'warn no answer from lb1, port 2379'],
  )
  assert.deepEqual(adviceText(problems[1]!.details.next).match(/firewall-cmd [^&"]*\w/g), [
    'firewall-cmd --add-port=2379/tcp',
    'firewall-cmd --permanent --add-port=2379/tcp',
    'firewall-cmd --add-protocol=vrrp',
    'firewall-cmd --permanent --add-protocol=vrrp',
  ])
})

const drops = (...ends: number[]) =>
  gets(ends.map(end => `10.0.0.${end}/2379 filtered\n10.0.0.${end}/2380 filtered`).join('\n'))
const FAILED_BACKUP = { units: { 'etcd-backup.service': { LoadState: 'loaded', Result: 'exit-code' } } }
const aboutHosts = async (hosts: Hosts) => (await statusWith(hosts)).findings.filter(({ host }) => host)

test('a member that is cut off is one finding, which leads to its own firewall', async () => {
  const etcd3 = { ...drops(11, 12, 21), status: { leaderId: '0' }, ...FAILED_BACKUP }
  const findings = await aboutHosts({ etcd1: drops(13), etcd2: drops(13), etcd3 })
  assert.deepEqual(
    findings.map(({ message }) => message),
    ['etcd3 is not connected to etcd1 and etcd2'],
  )
  assert.match(adviceText(findings[0]!.next), /port 2379 and 2380.*10\.0\.0\.13 nft list ruleset$/s)
})

test('one cut link is one finding', async () => {
  const findings = await aboutHosts({ etcd2: drops(13), etcd3: drops(12) })
  assert.deepEqual(
    findings.map(({ message }) => message),
    ['etcd2 is not connected to etcd3'],
  )
})

test('if every member closes its ports, each firewall is named', async () => {
  const findings = await aboutHosts(onAllMembers(drops(11, 12, 13)))
  assert.deepEqual(adviceText(findings.map(({ next }) => next)).match(/\d+(?= nft)/g), ['11', '12', '13'])
})

test('a frozen member is one finding, and gets only two requests', async () => {
  const etcd3 = {
    error: 'context deadline exceeded',
    outputs: { member_status: 'timeout' },
    ...FAILED_BACKUP,
  }
  const requests: string[] = []
  const cluster = await fakeCluster(demo, host => query => {
    const asksEtcd =
      host.name === 'etcd3'
        ? /^output (.*etcdctl |query_endpoint|probe_commit|health_pages|metrics)/
        : /^output (probe_ports|haproxy_backends).*10\.0\.0\.13/
    if (asksEtcd.test(query)) requests.push(query.split(' ')[1]!)
    const answer = answerer(host, { etcd3 }[host.name])
    return answer instanceof Function && answer(query)
  })
  const findings = (await readStatus(cluster)).findings.filter(({ host }) => host)
  assert.deepEqual(requests, ['member_status', 'etcdctl'])
  assert.deepEqual(
    findings.map(({ message }) => message),
    ['etcd3 does not answer: etcd runs, but hangs'],
  )
})
