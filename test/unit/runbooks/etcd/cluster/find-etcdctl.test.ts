import assert from 'node:assert/strict'
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../../lib/steps/script.ts'
import { needs } from '../../../../simulation/needs.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'

test('without a unit, etcdctl comes from install.bin, and else from PATH', async t => {
  const { run, stub, at, read } = sandbox(t, { '/etc/systemd/system': 'run' })
  for (const folder of ['stubs', 'work']) {
    stub('etcdctl', '', folder)
    await run([sh`find_etcdctl; echo "$etcdctl"`], { INSTALL_BIN: at('work') })
    assert.equal(read('printed'), `${at(folder)}/etcdctl\n`)
  }
})

test('etcdctl is found next to the running etcd, if only root controls that path', needs('root'), async t => {
  const { run, stub, at, read } = sandbox(t, { '/etc/systemd/system': 'run' })
  // Every user can write to /tmp.
  const folder = mkdtempSync('/run/etcd-test-')
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(`${folder}/etcdctl`, '', { mode: 0o755 })
  stub('readlink', `echo ${folder}/etcd`)
  for (const name of ['find', 'grep', 'sed']) stub(name, `PATH=/usr/bin:/bin exec ${name} "$@"`)
  const found = async () => {
    await run([sh`PATH=${at('stubs')}; find_etcdctl && echo "$etcdctl"`])
    return read('printed')
  }
  assert.equal(await found(), `${folder}/etcdctl\n`)
  chownSync(folder, 1, 1)
  assert.equal(await found(), '')
})
