import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { sandbox } from '../../simulation/sandbox.ts'

test('without a unit, etcdctl comes from install.bin, and else from PATH', async t => {
  const { run, stub, at, read } = sandbox(t, { '/etc/systemd/system': 'run' })
  for (const folder of ['stubs', 'work']) {
    stub('etcdctl', '', folder)
    await run([sh`find_etcdctl; echo "$etcdctl"`], { INSTALL_BIN: at('work') })
    assert.equal(read('printed'), `${at(folder)}/etcdctl\n`)
  }
})
