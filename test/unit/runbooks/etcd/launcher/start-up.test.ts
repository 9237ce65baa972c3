import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../../lab/paths.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

/** Prints the expensive things that a process has done. A stack trace of the bundle decodes its source map. */
const PROBE = `
Error.prepareStackTrace = (error, frames) => {
  if (error.code === 'EPIPE') return '' // Node's streams read this stack trace
  if (frames.some(frame => frame.getFileName()?.endsWith('.ts'))) console.error('probe: stack trace', frames.join())
  return ''
}
process.on('exit', () => console.error('probe: node-forge', Object.keys(require.cache).join().includes('node-forge')))`

test(
  'a run reads no stack trace, and does not load node-forge before it issues a certificate',
  slowTest(),
  () => {
    const cwd = temporaryFolder()
    writeFileSync(`${cwd}/probe.cjs`, PROBE)
    writeFileSync(`${cwd}/ssh`, '#!/bin/sh\nexit 255\n', { mode: 0o755 })
    writeFileSync(`${cwd}/hosts.yaml`, 'clusters: { demo: { members: { etcd1: 10.0.0.11 } } }')
    const words = ['--require', './probe.cjs', `${ROOT}bin/zx`, `${ROOT}runbooks/all.ts`, '--dry-run']
    const env = { ...process.env, PATH: `${cwd}:${process.env['PATH']}` }
    const { status, stderr } = spawnSync(process.execPath, words, { cwd, env, encoding: 'utf8' })
    assert.equal(status, 3, stderr)
    assert.deepEqual(stderr.match(/^probe: .*/gm), ['probe: node-forge false'])
  },
)
