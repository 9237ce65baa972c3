import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { ROOT } from '../../lab/paths.ts'
import { withLines } from '../../simulation/inventory.ts'
import { localSsh } from '../lib/ssh/local-ssh.ts'

describe('Host keys are checked', () => {
  test('ssh may not accept an unknown host key, and the run exits with 3', t => {
    const { folder } = localSsh(t, {
      ssh: `echo "$*" | head -n 1 >>"$(dirname "$0")/calls"; echo 'Host key verification failed.' >&2; exit 255`,
    })
    writeFileSync(`${folder}/hosts.yaml`, withLines())
    const words = [`${ROOT}runbooks/02-unit.ts`, '--hosts', `${folder}/hosts.yaml`, '--yes', '--json']
    const { status, stdout } = spawnSync(`${ROOT}bin/zx`, words, { encoding: 'utf8' })
    assert.equal(status, 3)
    assert.match(stdout, /not known yet/)
    assert.match(readFileSync(`${folder}/calls`, 'utf8'), /StrictHostKeyChecking=yes/)
  })
})
