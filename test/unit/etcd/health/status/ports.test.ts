import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allProblems } from '../../../../../lib/errors/problem.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { networkProblems } from '../../../../../runbooks/etcd/health/preflight/network.ts'
import { haproxyConfig } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { member } from '../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../simulation/fake-hosts.ts'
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
      etcd2: { outputs: { 'ss -Hltnp ||': LISTENS.outputs['ss -Hltnp'] } },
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
      : answerer(host, { etcd1: blocked, lb1 }[host.name]),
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
