import assert from 'node:assert/strict'
import { test } from 'node:test'
import { conflictingSettings } from '../../../../../runbooks/etcd/cluster/conflicting-settings.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { asked } from '../../../../simulation/fake-members.ts'

const conflicts = async (style: 'file' | 'env', output: string) => {
  const answers = [{ outputs: { 'show -p Environment': output } }]
  const problems = await asked(cluster({ style }), answers, ({ members }) => conflictingSettings(members))
  return problems.flatMap(({ level, details }) => details.output?.split('\n') ?? level)
}

test('drop-ins conflict if they set ETCD_ variables or ExecStart, and in style file only ExecStart', async () => {
  const variables = 'Environment=GOMAXPROCS=2 "ETCD_NAME=x"'
  const dropIns = `== a\n# Environment=ETCD_NAME=no\nLimitNOFILE=9\n${variables}\nEnvironmentFile=\n== b\nExecStart=/etcd\n`
  assert.deepEqual(await conflicts('env', dropIns), [`a: ${variables}`, 'b: ExecStart=/etcd'])
  assert.deepEqual(await conflicts('file', dropIns), ['b: ExecStart=/etcd'])
})

test('a drop-in with ExecStart must be removed, because the inventory has no such setting', async () => {
  const answers = [{ outputs: { 'show -p Environment': '== /a.conf\nExecStart=/etcd\n' } }]
  const [problem] = await asked(cluster(), answers, ({ members }) => conflictingSettings(members))
  assert.match(String(problem!.details.next), /^remove \/a.conf/)
})

test('ETCD_ variables of systemd itself conflict, and are warnings in style file', async () => {
  const environment = 'Environment=LANG=C.UTF-8 "PS=a ETCD_B" "ETCD_NAME=q\'\\"z\\$h"\n'
  assert.deepEqual(await conflicts('env', environment), [
    `the environment of systemd itself: Environment=ETCD_NAME=q'"z$h`,
  ])
  assert.deepEqual(await conflicts('file', environment), ['warn'])
})
