import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { test } from 'node:test'
import { redact } from '../../../../lib/output/redact.ts'
import { loadJobs } from '../../../../runbooks/etcd/inventory/load-jobs.ts'
import { requireOnlyRootWrites } from '../../../../runbooks/tasks/20-jobs/machine.ts'
import { jobFiles, jobService, messageFiles, type Setup } from '../../../../runbooks/tasks/20-jobs/units.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const folder = temporaryFolder()
const directory = `${folder}/a %n $HOME "b' \\\nUser=root`
const setup: Setup = {
  inventory: `${directory}/hosts.yaml`,
  settings: { command: `printf '%s|' "$PWD" SECRET; cat # it's`, fetch: true },
  owner: { name: 'daemon', uid: 1, gid: 1, home: '/nonexistent' },
  node: `${directory}/node`,
  launcher: `${directory}/bin/zx.js`,
  path: [directory, '/bin'],
}
const [program, ...units] = [...messageFiles(setup), ...jobFiles(setup)]

test('systemd accepts the units, and a path stays text', needs('systemd-analyze'), () => {
  const paths = units.map(({ path, text }) => {
    assert.doesNotMatch(text, /^User=root/m)
    writeFileSync(`${folder}/${basename(path)}`, text)
    return `${folder}/${basename(path)}`
  })
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', ...paths], { encoding: 'utf8' })
  assert.deepEqual([status, stderr.split('\n').filter(line => line.includes('etcd-'))], [0, []])
  assert.ok(units[1]!.text.includes(String.raw`/a %%n $$HOME \"b' \\\x0aUser=root/node"`))
})

test('the command is only in a private file, and also runs if its directory is gone', () => {
  assert.equal(program!.owner, 1)
  assert.doesNotMatch(JSON.stringify(units), /SECRET/)
  const send = () => spawnSync('sh', ['-c', program!.text], { input: 'log', encoding: 'utf8' }).stdout
  assert.equal(send(), '/|SECRET|log')
  mkdirSync(directory)
  assert.equal(send(), `${directory}|SECRET|log`)
})

test('the test of the login changes no file, and a fetch cannot hang', () => {
  assert.doesNotMatch(jobService(setup, 'check'), /git pull|npm install|--fetch/)
  assert.match(jobService(setup, 'renew'), /timeout .* git pull.*\n.*\n.*timeout .* npm install/)
})

test('a job of root needs files that only root can change', () => {
  const open = temporaryFolder()
  chmodSync(open, 0o777)
  writeFileSync(`${open}/node`, '')
  assert.ok(requireOnlyRootWrites([`${open}/node`]))
  symlinkSync('/bin/sh', `${open}/link`)
  assert.ok(requireOnlyRootWrites([`${open}/link`]))
  const tree = temporaryFolder()
  mkdirSync(`${tree}/zx`)
  writeFileSync(`${tree}/zx/index.js`, '')
  chmodSync(`${tree}/zx/index.js`, 0o666)
  assert.ok(requireOnlyRootWrites([], [tree]))
  assert.equal(requireOnlyRootWrites(['/bin/sh']), false)
})

test('the inventory refuses a bad value of jobs, and its error hides a command', () => {
  const read = (jobs: string) => {
    writeFileSync(`${folder}/hosts.yaml`, `clusters: { a: { members: { etcd1: 10.0.0.1 } } }\njobs: ${jobs}`)
    return loadJobs(`${folder}/hosts.yaml`)
  }
  assert.deepEqual(read('{ window: 23:00-01:00, fetch: yes }'), { window: '23:00-01:00', fetch: true })
  assert.deepEqual(read("{ window: '2:00 - 4:30', mail: [a, b] }"), {
    window: '02:00-04:30',
    mail: ['a', 'b'],
  })
  assert.throws(() => read('\n  mail: a@b, c@d'), /jobs\.mail .* Write `\[a@b, c@d\]`/)
  for (const bad of [
    'mail: []',
    'window: :00-4:00',
    'mail: -oQ/tmp',
    'mail: "|sh"',
    'window: 02:00-02:00',
    'window: 2-4',
    'mail: a, command: SECRET',
  ])
    assert.throws(
      () => read(`{ ${bad} }`),
      (error: Error) => /:\d+: jobs/.test(error.message) && !redact(error.message).includes('SECRET'),
      bad,
    )
})
