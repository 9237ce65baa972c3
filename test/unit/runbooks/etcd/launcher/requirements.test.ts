import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const refuses = (words: string[], message: RegExp) => {
  const { status, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' })
  assert.match(stderr, message)
  assert.equal(status, 2)
}

test('an old Node.js is refused', () => {
  const preload = `${temporaryFolder()}/old.cjs`
  writeFileSync(preload, "Object.defineProperty(process.versions, 'node', { value: '25.9.0' })")
  refuses(['--require', preload, 'bin/zx'], /^Node\.js 25\.9\.0 is too old\. Install version 26/)
})

test('a missing or outdated package is refused with npm ci', () => {
  const clone = temporaryFolder()
  for (const file of ['bin', 'package.json'])
    cpSync(file, `${clone}/${file}`, { recursive: true, verbatimSymlinks: true })
  const message = /^The npm package @types\/minimist .*\nRun this in .*:\nnpm ci\n$/
  refuses([`${clone}/bin/zx`], message)
  mkdirSync(`${clone}/node_modules/@types/minimist`, { recursive: true })
  writeFileSync(`${clone}/node_modules/@types/minimist/package.json`, '{ "version": "1.0.0" }')
  refuses([`${clone}/bin/zx`], message)
})

test('a clone takes no package from a parent directory, and a package names its project', () => {
  const [parent, project] = [temporaryFolder(), temporaryFolder()]
  symlinkSync(realpathSync('node_modules'), `${parent}/node_modules`)
  for (const [folder, named] of [
    [`${parent}/clone`, `${parent}/clone`],
    [`${project}/node_modules/etcd-runbooks`, project],
  ]) {
    for (const file of ['bin', 'package.json']) cpSync(file, `${folder}/${file}`, { recursive: true })
    refuses([`${folder}/bin/zx.js`], new RegExp(`\nRun this in ${named}/:\nnpm ci\n$`))
  }
})
