import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../../lab/paths.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { localSsh } from '../../../lib/ssh/local-ssh.ts'

test('the screen shortens the warning about an old etcd, and the report has all of it', slowTest(), t => {
  const { folder: cwd } = localSsh(t)
  writeFileSync(`${cwd}/ssh`, '#!/bin/sh\necho "No route to host" >&2; exit 255')
  const inventory = 'clusters: { demo: { members: { etcd1: 10.0.9.1 }, etcd: { version: 3.5.30 } } }'
  writeFileSync(`${cwd}/hosts.yaml`, inventory)
  const { stdout } = spawnSync(`${ROOT}bin/zx`, [`${ROOT}runbooks/03-datadir.ts`, '--dry-run'], { cwd })
  assert.match(String(stdout), /--verbose explains/)
  const file = readdirSync(cwd, { recursive: true }).find(path => path.includes('report.html'))
  const report = readFileSync(`${cwd}/${file}`, 'utf8')
  assert.ok(report.includes('watches can skip authorisation') && !report.includes('--verbose explains'))
})
