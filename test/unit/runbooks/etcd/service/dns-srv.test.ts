import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { issue } from '../../../../../runbooks/etcd/pki/issue.ts'
import { peerSpec } from '../../../../../runbooks/etcd/pki/profiles.ts'
import { wrongDnsRecords } from '../../../../../runbooks/etcd/service/dns-srv.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { cluster, member } from '../../../../simulation/cluster-spec.ts'
import { asked } from '../../../../simulation/fake-members.ts'
import { authority, spec } from '../../../../simulation/pki/fixtures.ts'

const SRV = { discovery: 'srv', discoveryDomain: 'etcd.test' } as const
const url = (n: number, port = 2380, scheme = 'https') => `${scheme}://m${n}.etcd.test:${port}`
const PEERS = [url(1), url(2), url(3)]
const NO_RECORDS = { peers: [], clients: [] }
const ERROR = 'lookup _etcd-server-ssl._tcp.etcd.test on 10.0.0.53:53: no such host'

/** Checks the first member. The log has the format of etcd 3.5.30. m4 is a second name of m1. */
const check = ({
  of = cluster(SRV),
  peers = PEERS,
  clients = [url(1, 2379)],
  plaintext = false,
  files = {},
  texts = {},
}) => {
  const log = [
    {
      msg: 'get cluster',
      'found-cluster': peers.map((url, at) => `${at}=${url}`),
      error: `error querying ${ERROR}`,
    },
    { msg: 'discovered cluster from SRV', endpoints: clients },
  ].map(line => JSON.stringify(line))
  const outputs = {
    look_up_srv: [...log, '{"msg":', 'null', 'failed to validate listen address: nowhere'].join('\n'),
    ...Object.fromEntries([11, 12, 13, 11].map((n, at) => [`ahosts m${at + 1}.`, `10.0.0.${n}`])),
  }
  const answers = { texts, outputs, files: { '/opt/etcd/3.5.33/etcd': { mode: '0755' }, ...files } }
  return asked(of, [answers], ({ members }) => wrongDnsRecords(members, plaintext))
}

test('missing records are printed as lines for the zone, with names that the certificates cover', async () => {
  const of = cluster(SRV, [member('a', '10.0.0.1', { peerAddress: 'fd00::1' }), member('b', 'b.example.com')])
  const { details } = (await check({ ...NO_RECORDS, of }))!
  assert.equal(details.output, ERROR)
  assert.deepEqual(adviceText(details.next).split('\n').slice(1, -1), [
    'a-peer.etcd.test.                IN AAAA fd00::1',
    'a.etcd.test.                     IN A    10.0.0.1',
    '_etcd-server-ssl._tcp.etcd.test. IN SRV  0 0 2380 a-peer.etcd.test.',
    '_etcd-server-ssl._tcp.etcd.test. IN SRV  0 0 2380 b.example.com.',
    '_etcd-client-ssl._tcp.etcd.test. IN SRV  0 0 2379 a.etcd.test.',
    '_etcd-client-ssl._tcp.etcd.test. IN SRV  0 0 2379 b.example.com.',
  ])
  assert.ok(peerSpec(of, of.members[0]!, []).sans.includes('DNS:a-peer.etcd.test'))
  assert.ok(peerSpec(cluster(SRV), cluster().members[0]!, []).sans.includes('DNS:etcd1.etcd.test'))
})

test('the scheme and etcd.discoverySrvName are parts of the service name', async () => {
  const of = cluster({ ...SRV, discoverySrvName: 'blue' })
  const advice = async (plaintext: boolean) =>
    adviceText((await check({ ...NO_RECORDS, of, plaintext }))!.details.next)
  assert.match(await advice(true), /_etcd-server-blue\..*_etcd-client-blue\./s)
  assert.match(await advice(false), /_etcd-server-ssl-blue\..*_etcd-client-ssl-blue\./s)
  assert.equal((await advice(false)).match(/ IN A /g)?.length, 3)
})

const named = cluster(SRV, [member('a', 'm4.etcd.test')])
const CLIENTS = ['2379 etcd1', '2379 etcd2', '2379 etcd3']
const http = { peers: [1, 2, 3].map(n => url(n, 2380, 'http')), clients: [url(1, 2379, 'http')] }
const cases: [string, Parameters<typeof check>[0], addOrRemove?: string[]][] = [
  ['one record for each member', {}],
  ['a load balancer for clients', { clients: ['https://lb1.etcd.test.:2379'] }],
  ['http records with --plaintext', { ...http, plaintext: true }],
  ['the DNS name in the inventory', { of: named, peers: [url(4)] }],
  ['another name of that address', { of: named, peers: [url(1)] }],
  [
    'no records after the first start',
    { ...NO_RECORDS, files: { '/var/lib/etcd/etcd1.etcd/member/wal': {} } },
  ],
  ['a missing member', { peers: PEERS.slice(1) }, ['2380 etcd1']],
  ['a wrong address', { peers: PEERS.with(1, url(9)) }, ['2380 etcd2', url(9)]],
  ['a wrong port', { peers: PEERS.with(2, url(3, 2390)) }, ['2380 etcd3', url(3, 2390)]],
  ['a second record of a member', { peers: [...PEERS, url(4)] }, [url(4)]],
  ['http next to https', { peers: [...PEERS, ...http.peers] }, http.peers],
  ['https with --plaintext', { ...http, peers: [...PEERS, ...http.peers], plaintext: true }, PEERS],
  ['no client record', { clients: [] }, CLIENTS],
  ['a client record of the wrong scheme', { clients: http.clients }, CLIENTS],
]
for (const [title, records, expected] of cases)
  test(`DNS discovery ${expected ? 'refuses' : 'accepts'} ${title}`, async () => {
    assert.deepEqual(
      adviceText((await check(records))?.details.next).match(/\d{4} etcd\d|^http.*/gm) ?? undefined,
      expected,
    )
  })

test('the peer certificate must cover the name in DNS', async () => {
  const ca = await authority()
  const withName = async (name: string) => {
    const { certificate } = await issue(spec({ sans: [`DNS:${name}`] }), ca, new Date())
    return (await check({ texts: { [pair('peer').certificate]: certificate } }))?.details.because
  }
  assert.equal(await withName('etcd1'), 'its peer certificate does not cover m1.etcd.test')
  assert.equal(await withName('m1.etcd.test'), undefined)
  assert.equal(await withName('*.etcd.test'), undefined)
})
