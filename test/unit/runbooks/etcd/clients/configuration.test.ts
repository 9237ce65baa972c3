import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { parse } from 'yaml'
import { clientFolders } from '../../../../../runbooks/etcd/clients/access.ts'
import { configurationFiles } from '../../../../../runbooks/etcd/clients/configuration.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { cluster, member } from '../../../../simulation/cluster-spec.ts'
import { loaded, withLines } from '../../../../simulation/inventory.ts'
import { needs } from '../../../../simulation/needs.ts'
import { CLIENTS } from './programs.ts'

const demo: ClusterSpec = {
  ...cluster({ clientPort: 4001 }, [
    member('etcd1', '10.0.0.11', { peerAddress: '10.1.0.11' }),
    member('etcd2', 'fd00::12'),
    member('etcd3', 'a-long-name-of-a-member.example.com'),
  ]),
  access: CLIENTS,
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
const caFile = '/etc/kubernetes/pki/etcd/ca.crt'
const certFile = '/etc/kubernetes/pki/apiserver-etcd-client.crt'
const keyFile = '/etc/kubernetes/pki/apiserver-etcd-client.key'
/** A number in YAML 1.1, unless it has quotes. */
const password = '1_000'

const filesOf = (name: string, more: Partial<ClusterSpec> = {}) =>
  configurationFiles({ ...demo, ...more }, clientFolders(demo).find(({ user }) => user === name)!, password)
const yamlOf = (name: string, file: string) => parse(filesOf(name)[file]!, { version: '1.1' })

test('kube-apiserver gets the same flags as a list and as variables', () => {
  const files = filesOf('production')
  const flags = `--etcd-servers=${ENDPOINTS}
--etcd-cafile=${caFile}
--etcd-certfile=${certFile}
--etcd-keyfile=${keyFile}
`
  assert.equal(files['kube-apiserver.flags'], flags)
  const script = `${files['apiserver.env']}printf '%s\\n' $KUBE_ETCD_SERVERS $KUBE_API_ARGS`
  assert.equal(execFileSync('sh', ['-fc', script], { encoding: 'utf8' }), flags)
})

test('the flags of an existing kube-apiserver are replaced, and its key prefix stays', () => {
  const replaced = (input: string) =>
    execFileSync('sed', [filesOf('production')['kube-apiserver.sed']!], { input, encoding: 'utf8' })
  const kept = ['--etcd-prefix=/cluster-a', '--etcd-servers-overrides=/events#https://e:2379']
  const old = [
    '--etcd-servers=https://a:1,https://b:1',
    '--etcd-cafile=/a',
    '--etcd-certfile /b',
    '--etcd-keyfile=/c',
  ]
  const wanted = filesOf('production')['kube-apiserver.flags']!.trim().split('\n')
  for (const layout of [
    (flags: string[]) => flags.map(flag => `    - ${flag}\n`).join(''),
    (flags: string[]) => `ExecStart=kube-apiserver ${flags.join('\\\n  ')}\n`,
    (flags: string[]) => `KUBE_API_ARGS="${flags.join(' ')}"\n`,
  ])
    assert.equal(replaced(layout([...kept, ...old])), layout([...kept, ...wanted]))
})

/** A node in a local directory. `install` runs the commands of the folder's README.md that install its files. */
const nodeOf = (t: TestContext, name: string) => {
  const cwd = mkdtempSync(join(tmpdir(), 'client-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const commands = filesOf(name)['README.md']!.match(/^ {4}(install|\[) .*/gm)!
  const install = (version: string) => {
    for (const file of ['ca.crt', `${name}.crt`, `${name}.key`])
      writeFileSync(join(cwd, file), `${version}\n`)
    execFileSync('sh', ['-ec', commands.join('\n').replace(/\/(?=etc\/|usr\/)/g, '')], { cwd })
  }
  return { install, at: (path: string) => join(cwd, path) }
}

test('a renewal keeps the owner of the key, and the CAs of the plugins of APISIX', needs('root'), t => {
  const [k0s, apisix] = [nodeOf(t, 'production'), nodeOf(t, 'gateway')]
  const keys = [k0s.at(keyFile), apisix.at('usr/local/apisix/conf/etcd/gateway.key')]
  for (const node of [k0s, apisix]) node.install('old')
  execFileSync('chown', ['4711', ...keys])
  writeFileSync(apisix.at('usr/local/apisix/conf/plugin-cas.crt'), 'plugin\n')
  for (const node of [k0s, apisix]) node.install('new')
  for (const key of keys) assert.deepEqual([readFileSync(key, 'utf8'), statSync(key).uid], ['new\n', 4711])
  const { ssl_trusted_certificate: trusted } = yamlOf('gateway', 'config.yaml').apisix.ssl
  assert.equal(readFileSync(apisix.at(trusted), 'utf8'), 'new\nplugin\n')
})

test('load balancers are listed with their own port, or as the virtual IP', () => {
  const balanced = (more = {}) => /--etcd-servers=(.*)/.exec(filesOf('production', more)['README.md']!)?.[1]
  assert.equal(balanced(), 'https://10.0.0.21:12379,https://[fd00::22]:12379')
  const virtualAddress = { address: '10.0.0.20', prefix: 32, routerId: 20 }
  assert.equal(balanced({ virtualAddress }), 'https://10.0.0.20:12379')
  assert.equal(balanced({ virtualAddress, loadBalancers: [] }), undefined)
})

test('only a client of a load balancer must switch off endpoint discovery', () => {
  const plain = { ...demo, access: loaded(withLines('access: { app: /app/ }'))[0]!.access }
  const readme = (spec: ClusterSpec) =>
    configurationFiles(spec, clientFolders(spec)[0]!, undefined)['README.md']!
  assert.match(readme(plain), /Switch off endpoint discovery/)
  assert.doesNotMatch(readme({ ...plain, loadBalancers: [] }), /endpoint discovery/)
})

test('kubeadm, k0s and kubespray get the endpoints, and the paths where the files are installed', () => {
  assert.deepEqual(yamlOf('production', 'kubeadm.yaml'), {
    apiVersion: 'kubeadm.k8s.io/v1beta4',
    kind: 'ClusterConfiguration',
    etcd: { external: { endpoints: ENDPOINTS, caFile, certFile, keyFile } },
  })
  assert.deepEqual(yamlOf('production', 'k0s.yaml').spec.storage.etcd.externalCluster, {
    endpoints: ENDPOINTS,
    caFile,
    clientCertFile: certFile,
    clientKeyFile: keyFile,
  })
  const kubespray = yamlOf('production', 'kubespray.yml')
  assert.deepEqual(kubespray.etcd_access_addresses.split(','), ENDPOINTS)
  assert.equal(kubespray.upgrade_cluster_setup, true)
  assert.deepEqual(
    ['cacert', 'cert', 'key'].map(
      name => `${kubespray.etcd_cert_dir}/${kubespray[`kube_etcd_${name}_file`]}`,
    ),
    filesOf('production')['kubespray.yml']!.match(/(?<=install .* )\S+$/gm),
  )
})

test('Patroni and autobase get the same settings', () => {
  const { namespace, etcd3 } = yamlOf('pg-main', 'patroni.yml')
  const autobase = yamlOf('pg-main', 'autobase.yml')
  assert.deepEqual([namespace, autobase.patroni_etcd_namespace], ['/service/', 'service'])
  assert.deepEqual(
    etcd3.hosts.map((host: string) => `${etcd3.protocol}://${host}`),
    ENDPOINTS,
  )
  assert.deepEqual(autobase.patroni_etcd_hosts[1], { host: '[fd00::12]', port: 4001 })
  assert.deepEqual([etcd3.username, etcd3.password], ['pg-main', password])
  assert.equal(`${autobase.confd_etcd_tls_dir}/${autobase.confd_etcd_client_key}`, etcd3.key)
  for (const key of ['cacert', 'cert', 'key', 'username', 'password'])
    assert.equal(autobase[`patroni_etcd_${key}`], etcd3[key])
})

test('vip-manager gets the files and the login of Patroni, and both names of the endpoints', () => {
  const { etcd3 } = yamlOf('pg-main', 'patroni.yml')
  const names = [
    'DCS_ENDPOINTS',
    'ENDPOINT',
    ...['CA_FILE', 'CERT_FILE', 'KEY_FILE', 'USER', 'PASSWORD'].map(name => `ETCD_${name}`),
  ]
  const script = `${filesOf('pg-main')['vip-manager.env']}echo ${names.map(name => `"$VIP_${name}"`).join(' ')}`
  assert.equal(
    execFileSync('sh', ['-c', script], { encoding: 'utf8' }).trim(),
    [ENDPOINTS, ENDPOINTS, etcd3.cacert, etcd3.cert, etcd3.key, 'pg-main', password].join(' '),
  )
})

test('APISIX gets its prefix without the last slash, and verifies the members by a name', () => {
  const { tls, ...etcd } = yamlOf('gateway', 'config.yaml').deployment.etcd
  assert.deepEqual(etcd, { host: ENDPOINTS, prefix: '/apisix', user: 'gateway', password })
  assert.deepEqual([tls.verify, tls.sni], [true, 'localhost'])
})

test('no configuration has a password while authentication stays off', () => {
  for (const name of ['pg-main', 'gateway'])
    assert.doesNotMatch(Object.values(filesOf(name, { authentication: false })).join(), /1_000|ETCDCTL_USER=/)
})
