import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { call, sandbox } from '../../../simulation/sandbox.ts'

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
