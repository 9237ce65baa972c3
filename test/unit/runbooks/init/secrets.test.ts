import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { needs } from '../../../simulation/needs.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { files, init, inventory, NEW, output, sftp, text, useEmptyDirectories, write } from './fixture.ts'

useEmptyDirectories()

const S3 = {
  repository: 's3:store.invalid/etcd',
  passwordFile: 'secrets/restic',
  environmentFile: 'secrets/s3.env',
}
const git = (...words: string[]) => String(execFileSync('git', words, { stdio: 'pipe' }))
const takenByGit = () => git('ls-files', '--others', '--exclude-standard').trim().split('\n')

test('a second clone gets no new password and no new ssh key', async () => {
  inventory(sftp())
  await assert.rejects(init(), { exit: 5, message: 'This directory lacks secrets/restic and secrets/sftp' })
  write('secrets/restic', 'old')
  await assert.rejects(init(), error =>
    /lacks secrets\/sftp.*copy secrets\//s.test(`${error} ${JSON.stringify(error)}`),
  )
  assert.deepEqual(files(), ['hosts.yaml', 'secrets', 'secrets/restic'])
})

test('--new-repository creates only the missing secrets, and a second run creates nothing', async () => {
  inventory({ ...S3, pki: { repository: 's3:store.invalid/pki', passwordFile: 'secrets/pki' } })
  write('secrets/restic', 'old')
  await init('--new-repository')
  assert.equal(text('secrets/restic'), 'old')
  assert.match(text('secrets/pki'), /^[\da-f]{64}\n$/)
  assert.equal(await init('--dry-run'), 0)
  assert.match(output(), /No file is missing\.$/)
})

test(
  'a repository that restic finds gets no password, even with --new-repository',
  slowTest(needs('restic')),
  async () => {
    const repository = join(temporaryFolder(), 'etcd')
    await init(`${NEW} --backups ${repository}`)
    execFileSync('restic', ['init', '--no-cache', '-r', repository, '-p', 'secrets/restic'])
    rmSync('secrets', { recursive: true })
    await assert.rejects(init('--new-repository'), {
      exit: 5,
      message: /etcd exists, and secrets\/restic is missing/,
    })
    assert.ok(!existsSync('secrets'))
  },
)

for (const link of ['hosts.yaml', '.gitignore', 'secrets/restic', 'secrets/sftp.pub'])
  test(`nothing is written through a link at ${link}`, needs('ssh'), async () => {
    const target = join(temporaryFolder(), 'target')
    write('secrets/other', '')
    symlinkSync(target, link)
    const before = files()
    await assert.rejects(init(NEW), { exit: 2, message: `${link} is a link to a missing file` })
    assert.deepEqual([files(), existsSync(target)], [before, false])
  })

test('a failed write removes the files and directories before it', async () => {
  inventory({ ...S3, environmentFile: 'file/s3.env' })
  write('file', '')
  await assert.rejects(init('--new-repository'), { exit: 1, message: 'Cannot create file/s3.env (ENOTDIR)' })
  assert.deepEqual(files(), ['file', 'hosts.yaml'])
})

test('git takes only the team’s files, and a git URL gets its .npmrc', needs('git', 'ssh'), async () => {
  git('init')
  write('package.json', '{ "dependencies": { "etcd-runbooks": "git+https://git.invalid/runbooks#1" } }')
  await init(NEW)
  for (const path of ['pki/main/ca.key', 'backups/a.db', 'id_ed25519', 'runbooks/30-own.ts']) write(path, 'a')
  assert.deepEqual(takenByGit(), ['.gitignore', '.npmrc', 'hosts.yaml', 'package.json', 'runbooks/30-own.ts'])
  assert.equal(text('.npmrc'), 'allow-git=root\n')
})

test('git keeps the other files of the directory', needs('git', 'ssh'), async () => {
  git('init', '-q')
  write('terraform/main.tf', '')
  await init(NEW)
  write('pki/main/client-ca.key', '')
  assert.deepEqual(takenByGit(), ['.gitignore', 'hosts.yaml', 'terraform/main.tf'])
})

for (const [path, content] of [
  ['production.yaml', 'clusters: {}'],
  ['pki/main/client-ca.key', ''],
] as const)
  test(`a new inventory does not share the directory of ${path}`, async () => {
    write(path, content)
    await assert.rejects(init(NEW), { exit: 5, message: /already has (production.yaml|pki.main)$/ })
    assert.ok(!existsSync('secrets'))
  })

test('an existing .gitignore stays, and lets no secret in', needs('git', 'ssh'), async () => {
  write('.gitignore', '!secrets/**\n')
  await init(NEW)
  git('init')
  assert.deepEqual([takenByGit(), text('.gitignore')], [['.gitignore', 'hosts.yaml'], '!secrets/**\n'])
})

test('a secret that git would take is not created', needs('git'), async () => {
  git('init')
  write('.gitignore', 'node_modules')
  inventory({ ...S3, passwordFile: 'password' })
  await assert.rejects(init('--new-repository'), {
    exit: 5,
    message: 'git would not ignore the secret password',
  })
  assert.deepEqual(['password', 'secrets'].filter(existsSync), [])
})
