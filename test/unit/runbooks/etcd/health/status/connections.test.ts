import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import { refusedEtcdctl } from '../../../../../../runbooks/etcd/health/etcdctl-faults.ts'
import { configFile, pair } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { issue } from '../../../../../../runbooks/etcd/pki/issue.ts'
import { remarkText } from '../../../../../simulation/advice.ts'
import { authority, spec } from '../../../../../simulation/pki/fixtures.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { clusterWith, config, NOW, type Overrides, statusWith } from './fixture.ts'

const findingsWith = async (etcd3: Overrides) =>
  (await statusWith({ etcd3 })).findings
    .filter(({ kind }) => kind !== 'no-backup')
    .map(finding => `${finding.level} ${finding.kind}: ${remarkText(finding)}`)

test(
  'a source address that the peer certificate lacks is a warning, and then the cause of a missing leader',
  slowTest(),
  async () => {
    const { certificate } = await issue(spec({ sans: ['IP:10.0.0.13'] }), await authority(), NOW)
    const from = (source: string) => ({
      texts: {
        [pair('peer').certificate]: certificate,
        [configFile]: `${config()}initial-advertise-peer-urls: https://10.0.0.13:2380\n`,
      },
      outputs: { 'route get': `10.0.0.11 dev eth0 src ${source} uid 0` },
    })
    assert.doesNotMatch(String(await findingsWith(from('10.0.0.13'))), /source-address/)
    assert.match(
      String(await findingsWith(from('10.0.0.99'))),
      /warn source-address: etcd3 .* from 10.0.0.99/,
    )
    const [first] = await findingsWith({ ...from('10.0.0.99'), status: { leaderId: '0' } })
    assert.match(first!, /^fail source-address: .*addresses: \[10.0.0.99\].*05-pki/s)
  },
)

const TIMEOUT = 'Error: context deadline exceeded'
const withOpen = (files: number) => ({ open_files: `${files}\n65536`, busiest_client: '10.0.7.7' })

test('many open files are a warning that names the client', async () => {
  assert.deepEqual(await findingsWith({ outputs: withOpen(40_000) }), [])
  assert.match(String(await findingsWith({ outputs: withOpen(50_000) })), /^warn open-files: .*10.0.7.7/s)
})

test(
  'at the limit of open files, status names only that cause, also in its last line',
  slowTest(),
  async () => {
    const etcd3 = { error: TIMEOUT, outputs: { ...withOpen(65_410), health_pages: '{"health":"true"}' } }
    const findings = await findingsWith(etcd3)
    assert.equal(findings.length, 1)
    assert.match(findings[0]!, /^fail open-files: etcd3 runs, but accepts no new clients/)
    assert.match((await statusWith({ etcd3 })).summary, /but new clients cannot connect to etcd3/)
  },
)

test('a refusal also names the open files instead of a certificate', async () => {
  const { members } = await clusterWith({
    etcd3: { outputs: { ...withOpen(65_410), etcdctl_error: TIMEOUT } },
  })
  assert.match((await refusedEtcdctl(members))!.message, /65410 open files/)
})

test('open_files counts the files of a process, and reads its soft limit', async t => {
  const { run, stub, read } = sandbox(t)
  stub('systemctl', 'echo $MAIN')
  await run([sh`export MAIN=$$; ulimit -Sn 600; open_files etcd`])
  assert.match(read('printed')!, /^([3-9]|\d\d)\n600\n$/)
})

test('busiest_client counts the connections of each address', async t => {
  const { run, stub, read } = sandbox(t)
  stub('ss', `printf 'ESTAB 0 0 [fd00::1]:2379 %s\\n' 10.0.0.5:1 '[fd00::7]:2' '[fd00::7]:3' 10.0.0.6:4`)
  await run([sh`busiest_client 2379`])
  assert.equal(read('printed'), 'fd00::7\n')
})

test('the error for a member with TLS is that of its https endpoint', async t => {
  const { run, stub, read, write } = sandbox(t, {
    [configFile]: 'settings',
    '/etc/etcd/ssl/client-ca.crt': 'ca',
  })
  write('settings', config())
  write('ca', 'a CA')
  stub('ss', 'echo LISTEN')
  stub('etcdctl', 'echo "timeout: $*"; exit 1')
  await run([sh`query_endpoint http://10.0.0.13:2379`])
  assert.match(read('printed')!, /^none\ntimeout: .*https:..10.0.0.13/)
})
