import assert from 'node:assert/strict'
import { test } from 'node:test'
import { file, HEADER, UNITS } from '../../../lib/resources/files.ts'
import unit from '../../../runbooks/02-unit.ts'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { binary, unitFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { simulate } from '../../simulation/simulation.ts'

const withVendorUnit = (spec: ClusterSpec, name: string) => {
  const w = simulate(spec)
  for (const member of spec.members) w.write(member.name, binary(spec, 'etcd'), '', '0755')
  w.write('etcd2', `/lib/systemd/system/${name}`, '[Unit]')
  return { ...w, has: (path: string) => w.machines.get(spec.members[1]!.machine)!.files.has(path) }
}

test('a unit hides a unit of the same name only with --adopt', async () => {
  const w = withVendorUnit(cluster(), 'etcd-backup.timer')
  const path = `${UNITS}etcd-backup.timer`
  const write = (words: string[]) =>
    w.run({ ...unit, script: run => run.ensure('Write', run.members, () => [file(path, HEADER)]) }, words)
  await assert.rejects(write([]), {
    exit: 5,
    message: /would hide \/lib\/systemd\/system\/etcd-backup.timer/,
  })
  assert.deepEqual(w.log, [])
  await write(['--adopt'])
  assert.ok(w.has(path))
  assert.equal(await write([]), 0)
})

test('etcd.service hides another unit without --adopt only if etcd comes from a package', async () => {
  const demo = cluster()
  const released = withVendorUnit(demo, 'etcd.service')
  await assert.rejects(released.run(unit), { exit: 5, message: /would hide/ })
  const packaged = withVendorUnit({ ...demo, install: { ...demo.install, from: 'package' } }, 'etcd.service')
  await packaged.run(unit)
  assert.deepEqual([released.has(unitFile), packaged.has(unitFile)], [false, true])
})
