import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { call, sandbox } from '../../../../../simulation/sandbox.ts'

test('A promoted node has no upstream, although it keeps its primary_conninfo', async t => {
  const box = sandbox(t)
  const upstream = async () => {
    await box.run([call(['upstream_of', box.directory, box.directory])])
    return box.read('printed')
  }
  box.write('PG_VERSION', '17\n')
  box.write('postgresql.conf', "primary_conninfo = 'user=replicator host=10.0.0.11 port=5432'\n")
  assert.equal(await upstream(), '')
  box.write('standby.signal', '')
  assert.equal(await upstream(), '10.0.0.11\n')
})

for (const [cgroup, isFound] of [
  ['/kubepods.slice/kubepods-burstable.slice/cri-containerd-1.scope', true],
  ['/system.slice/containerd.service/kubepods-burstable-pod1.slice:cri-containerd:1', true],
  ['/system.slice/kubepods-burstable-pod1.slice:cri-containerd:1', true],
  ['/system.slice/billing.service/kubepods-burstable-pod1.slice:cri-containerd:1', false],
] as const)
  test(`A process in ${cgroup} is ${isFound ? '' : 'not '}a pod`, async t => {
    const box = sandbox(t, { '/proc/': 'proc/' })
    mkdirSync(box.at('proc/5'), { recursive: true })
    box.write('proc/5/cgroup', `0::${cgroup}\n`)
    box.write('proc/5/cmdline', 'kube-apiserver\0--v=2\0')
    const { code } = await box.run([call(['supervisor_of', '5', 'kube-apiserver'])])
    assert.equal(code === 0, isFound)
  })

const UNIT = '/system.slice/patroni.service'

for (const [title, cgroups, mainPid, isFound] of [
  ['with cgroup v2', `0::${UNIT}`, 5, true],
  ['with cgroup v1', `1:name=systemd:${UNIT}\n0::/`, 5, true],
  ['next to an unused cgroup v1', `9:name=systemd:/\n0::${UNIT}`, 5, true],
  ['only as its main process', `0::${UNIT}`, 6, false],
  ['and not in a login', '0::/user.slice/user-1000.slice/session-1.scope', 5, false],
] as const)
  test(`A program is found in its unit ${title}`, async t => {
    const box = sandbox(t, { '/proc/': 'proc/' })
    mkdirSync(box.at('proc/5'), { recursive: true })
    box.write('proc/5/cgroup', `${cgroups}\n`)
    box.stub('systemctl', `printf 'MainPID=${mainPid}\\nExecStart=/usr/bin/patroni\\n'`)
    const { code } = await box.run([call(['supervisor_of', '5', 'patroni'])])
    assert.equal(code === 0, isFound)
  })
