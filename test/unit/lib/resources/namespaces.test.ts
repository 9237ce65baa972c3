import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import unit from '../../../../runbooks/02-unit.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { simulate } from '../../../simulation/simulation.ts'

test('namespaces are disabled by a limit, by the kernel, or by the last line in sysctl.d', async t => {
  const { run, read, write, stub } = sandbox(t, { '/proc/sys/user': 'work' })
  stub('systemd-sysctl', 'echo "$SYSCTL"')
  for (const [limit, unshare, SYSCTL, expected] of [
    ['9', 'exit 127', '# user.max_user_namespaces=0\nuser.max_net_namespaces=0', ''],
    ['0', 'true', '', 'uts now\n'],
    ['9', '[ "$1" != --user ]', '', 'user now\n'],
    ['9', 'true', ' -user/max_user_namespaces = 0', 'user boot\n'],
    ['9', 'true', 'user.max_user_namespaces=0\nuser.max_user_namespaces=10', ''],
  ] as const) {
    write('work/max_uts_namespaces', `${limit}\n`)
    stub('unshare', unshare)
    assert.equal((await run([sh`disabled_namespaces`], { SYSCTL })).code, 0)
    assert.equal(read('printed'), expected)
  }
})

test('only a host without user namespaces gets a unit without PrivateUsers', async () => {
  const { run, machines } = simulate(cluster(), {
    output: (_, script, { name }) =>
      script.startsWith('disabled_namespaces') && name === 'etcd2' ? 'user boot' : undefined,
  })
  await run(unit)
  const isPrivate = [...machines.values()].map(({ files }) =>
    /^PrivateUsers=yes/m.test(files.get(unitFile)!.text!),
  )
  assert.deepEqual(isPrivate, [true, false, true])
  assert.equal(await run(unit), 0)
})
