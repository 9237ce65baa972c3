import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { parse } from 'yaml'
import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { configFile } from '../../../lib/inventory/paths.ts'
import { ensureCa } from '../../../lib/pki/ca-lifecycle.ts'
import kubernetes from '../../../runbooks/16-kubernetes.ts'
import { cluster, member } from '../cluster-spec.ts'
import { loaded } from '../inventory/helper.ts'
import { emptyCluster } from '../pki/running-cluster.ts'
import { simulate } from '../simulation.ts'

const demo: ClusterSpec = {
  ...cluster({ clientPort: 4001 }, [
    member('etcd1', '10.0.0.11', { peerAddress: '10.1.0.11' }),
    member('etcd2', 'fd00::12'),
    member('etcd3', 'a-long-name-of-a-member.example.com'),
  ]),
  pki: { ...cluster().pki, directory: '/my pki' },
  loadBalancers: [
    member('lb1', '10.0.0.21', { role: 'loadBalancer' }),
    member('lb2', 'fd00::22', { role: 'loadBalancer' }),
  ],
  haproxy: { ...cluster().haproxy, port: 12379 },
}
const ENDPOINTS = [
  'https://10.0.0.11:4001',
  'https://[fd00::12]:4001',
  'https://a-long-name-of-a-member.example.com:4001',
]
const FLAGS = [
  `--etcd-servers=${ENDPOINTS}`,
  '--etcd-cafile=/etc/kubernetes/pki/etcd/ca.crt',
  '--etcd-certfile=/etc/kubernetes/pki/apiserver-etcd-client.crt',
  '--etcd-keyfile=/etc/kubernetes/pki/apiserver-etcd-client.key',
  '--etcd-prefix=/registry',
]

/** The first column of each table, by its heading. */
const page = async (spec = demo): Promise<Record<string, string[]>> => {
  const w = simulate(spec)
  await w.run(kubernetes, ['--dry-run'])
  const tables = w.events.filter(event => event.event === 'table')
  return Object.fromEntries(tables.map(({ columns, rows }) => [columns[0], rows.map(([first]) => first)]))
}

test('kube-apiserver gets its flags one a line, with all members and the paths kubeadm uses', async () => {
  assert.deepEqual((await page())['KUBE-APISERVER'], FLAGS)
})

test('load balancers are listed with their own port, or as the virtual IP', async () => {
  const balanced = async (more: Partial<ClusterSpec> = {}) =>
    (await page({ ...demo, ...more }))['KUBE-APISERVER BY LOAD BALANCER']
  assert.deepEqual(await balanced(), ['--etcd-servers=https://10.0.0.21:12379,https://[fd00::22]:12379'])
  const virtualAddress = { address: '10.0.0.20', prefix: 32, routerId: 20 }
  assert.deepEqual(await balanced({ virtualAddress }), ['--etcd-servers=https://10.0.0.20:12379'])
  assert.equal(await balanced({ virtualAddress, loadBalancers: [] }), undefined)
})

test('the older packages get the very same flags in their two variables', async () => {
  // A shell reads these quotes and folded lines as systemd does.
  const script = `${(await page())['OLDER PACKAGES']!.join('\n')}\nprintf '%s\\n' $KUBE_ETCD_SERVERS $KUBE_API_ARGS`
  const said = execFileSync('sh', ['-fc', script], { encoding: 'utf8' })
  assert.deepEqual(said.trimEnd().split('\n'), FLAGS)
})

test('kubeadm gets the endpoints and the three files under etcd.external, with no blank to fold a line at', async () => {
  const lines = (await page()).KUBEADM!
  assert.deepEqual(parse(lines.join('\n')), {
    apiVersion: 'kubeadm.k8s.io/v1beta4',
    kind: 'ClusterConfiguration',
    etcd: {
      external: {
        endpoints: ENDPOINTS,
        caFile: '/etc/kubernetes/pki/etcd/ca.crt',
        certFile: '/etc/kubernetes/pki/apiserver-etcd-client.crt',
        keyFile: '/etc/kubernetes/pki/apiserver-etcd-client.key',
      },
    },
  })
  for (const line of lines) assert.match(line, /^ *(- |\w+: ?)\S*$/)
})

test('other clients get four options, quoted for a shell where a path needs it', async () => {
  assert.deepEqual((await page())['OTHER CLIENTS'], [
    `'--endpoints=${ENDPOINTS}'`,
    "'--cacert=/my pki/kubernetes/etcd-ca.crt'",
    "'--cert=/my pki/kubernetes/apiserver-etcd-client.crt'",
    "'--key=/my pki/kubernetes/apiserver-etcd-client.key'",
  ])
})

test('the printed inventory lines are valid', async () => {
  const lines = (await page())['INVENTORY']!.map(line => `    ${line}\n`).join('')
  const [demo] = loaded(`clusters:\n  demo:\n${lines}    members: { etcd1: 10.0.0.11 }\n`)
  assert.deepEqual(demo?.access, { 'kube-apiserver-etcd-client': { write: [], read: [], all: true } })
})

test('no certificate is issued while a member uses plain HTTP', async () => {
  const { w, demo } = emptyCluster()
  await ensureCa(demo, 'client', new Date())
  const go = () => w.run(kubernetes)
  const speak = (scheme: string, more = '') => {
    const listen = ['client', 'peer'].map(whom => `listen-${whom}-urls: ${scheme}://0.0.0.0:1\n`)
    w.write('etcd2', configFile, ['# Managed by etcd-runbooks\n', ...listen, more].join(''))
  }
  speak('http')
  await assert.rejects(go, { exit: 5, message: 'etcd2 still uses plain HTTP' })
  speak('https', 'client-transport-security: { cert-file: a }\npeer-transport-security: { cert-file: a }\n')
  assert.equal(await go(), 1)
  assert.match(JSON.stringify(w.events), /"kube-apiserver-etcd-client","–","[0-9A-F]+","[\d-]{10}"/)
})

test('16 warns about an etcd that is too old for kubeadm', async () => {
  for (const version of ['3.5.23', '3.5.24']) {
    const w = simulate(cluster({ version }))
    await w.run(kubernetes, ['--dry-run'])
    assert.equal(JSON.stringify(w.events).includes('kubeadm may refuse'), version === '3.5.23')
  }
})
