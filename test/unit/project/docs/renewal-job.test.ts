import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'

test('The renewal job changes hosts only if its dry run finds work, and has the exit code of that change', t => {
  const folder = mkdtempSync(join(tmpdir(), 'renewal-'))
  t.after(() => rmSync(folder, { recursive: true }))
  cpSync(`${ROOT}examples/renew-certificates.sh`, `${folder}/jobs/renew.sh`)
  mkdirSync(`${folder}/bin`)
  const zx = '#!/bin/sh\nprintf "%s\\n" "$1 $2"\n[ "$2" != --dry-run ] || exit "$PLAN"\nexit "$RUN"'
  writeFileSync(`${folder}/bin/zx`, zx, { mode: 0o700 })
  const renew = (PLAN: string, RUN: string) => {
    const { status, stdout } = spawnSync(`${folder}/jobs/renew.sh`, { env: { ...process.env, PLAN, RUN } })
    return [status, String(stdout)]
  }

  const plan = 'runbooks/05-pki.ts --dry-run\n'
  const both = `${plan}runbooks/05-pki.ts --wait\n`
  assert.deepEqual(renew('0', '1'), [0, plan])
  assert.deepEqual(renew('10', '0'), [0, both])
  assert.deepEqual(renew('3', '3'), [3, both], 'a cluster that is down delays no other cluster')
})
