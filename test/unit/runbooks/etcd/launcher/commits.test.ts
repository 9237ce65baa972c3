import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Commit, Stamped } from '../../../../../lib/output/events.ts'
import { report } from '../../../../../lib/output/report.ts'
import { commitOf } from '../../../../../runbooks/etcd/launcher/commits.ts'
import { needs } from '../../../../simulation/needs.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { recorded } from '../../../lib/output/recorded.ts'

const INVENTORY = 'clusters: { demo: { members: { etcd1: 10.0.0.11 } } }\n'

/** A repository with one commit, which has `site/hosts.yaml`, `site/lib/a` and `site/other`. */
const repository = () => {
  const root = temporaryFolder()
  const folder = join(root, 'site')
  const write = (path: string, text = INVENTORY) => writeFileSync(join(folder, path), text)
  const git = (...words: string[]) =>
    execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@b', ...words], { cwd: root, stdio: 'pipe' })
  mkdirSync(join(folder, 'lib'), { recursive: true })
  for (const path of ['hosts.yaml', 'lib/a', 'other']) write(path)
  write('.gitignore', 'ignored*\n')
  git('init')
  git('add', '-A')
  git('commit', '--no-gpg-sign', '-m', 'Add the cluster')
  return { folder, write, git, id: String(git('rev-parse', 'HEAD')).trim() }
}

test('a file is clean, modified or untracked, whatever the other files are', needs('git'), () => {
  const { folder, write, git, id } = repository()
  const of = (name: string) => commitOf(join(folder, name))
  write('other', 'changed')
  assert.deepEqual(of('hosts.yaml'), { id, state: 'clean' })
  assert.deepEqual(of('other'), { id, state: 'modified' })
  git('add', '-A')
  assert.deepEqual(of('other'), { id, state: 'modified' })
  symlinkSync('other', join(folder, 'link'))
  assert.deepEqual(of('link'), { id, state: 'modified' })
  mkdirSync(join(folder, 'ignored'))
  for (const name of ['new ü.yaml', 'ignored.yaml', 'ignored/hosts.yaml']) {
    write(name)
    assert.deepEqual(of(name), { state: 'untracked' }, name)
  }
})

test('a new file in a folder is a change, unless git ignores it', needs('git'), () => {
  const { folder, write } = repository()
  const state = () => commitOf(join(folder, 'hosts.yaml'), ['lib'])?.state
  write('lib/ignored')
  assert.equal(state(), 'clean')
  write('lib/hosts.yaml')
  assert.equal(state(), 'modified')
})

test('a file outside of a repository has no commit', () => {
  const file = join(temporaryFolder(), 'hosts.yaml')
  writeFileSync(file, INVENTORY)
  assert.equal(commitOf(file), undefined)
})

test('a report says if a commit does not have what ran', () => {
  const line = (inventory?: Commit) =>
    /inventory<\/dt><dd>(.*?)<\/dd>/
      .exec(report([{ ...recorded('dry-run')[0], commits: { inventory } } as Stamped]))![1]!
      .replace(/<[^>]*>/g, '')
  assert.equal(line(), 'hosts.yaml')
  assert.equal(line({ id: 'abc', state: 'clean' }), 'hosts.yaml, commit abc')
  assert.equal(line({ id: 'abc', state: 'modified' }), 'hosts.yaml, commit abc with uncommitted changes')
  assert.equal(line({ state: 'untracked' }), 'hosts.yaml, not tracked by git')
})

test(
  'the report of a run names the version of the runbooks and the commit of the inventory',
  slowTest(needs('git')),
  () => {
    const { folder, id } = repository()
    writeFileSync(join(folder, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o700 })
    const env = { ...process.env, PATH: `${folder}:${process.env.PATH}` }
    const { status } = spawnSync('bin/zx', ['runbooks/02-unit.ts', '--hosts', `${folder}/hosts.yaml`], {
      env,
    })
    assert.equal(status, 3)
    const record = readdirSync(join(folder, '.runs')).find(name => name.endsWith('02-unit'))!
    const text = readFileSync(join(folder, '.runs', record, 'report.html'), 'utf8').replace(/<[^>]*>/g, '')
    assert.ok(text.includes(`etcd-runbooks ${JSON.parse(readFileSync('package.json', 'utf8')).version}`))
    assert.ok(text.includes(`hosts.yaml, commit ${id}`))
  },
)
