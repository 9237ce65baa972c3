import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { read } from '../../../../../runbooks/etcd/inventory/load.ts'
import { secretsInGit } from '../../../../../runbooks/etcd/launcher/secrets-in-git.ts'
import { needs } from '../../../../simulation/needs.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const FILES = {
  'secrets/restic': 'a',
  'secrets/ignored': 'b',
  'secrets/forced': 'c',
  'secrets/filtered': 'd',
  'secrets/id': '-----BEGIN OPENSSH PRIVATE KEY-----',
  'secrets/locked.key': '-----BEGIN ENCRYPTED PRIVATE KEY-----',
  'own/admin-key.pem': '-----BEGIN PRIVATE KEY-----',
  'own/ca.pem': '-----BEGIN CERTIFICATE-----',
  '.gitignore': 'ignored\nforced\n',
  '.gitattributes': 'filtered filter=git-crypt\n',
}
const INVENTORY = `clusters:
  demo:
    members: { etcd1: 10.0.0.11 }
    ssh: { identityFile: secrets/id }
    pki: { from: own, passphraseFile: secrets/filtered, peerCa: { certificate: own/ca.pem, key: secrets/locked.key } }
    backup:
      elsewhere:
        repository: rest:https://store/a
        passwordFile: secrets/restic
        environmentFile: secrets/ignored
        pki: { repository: 'rest:https://store/b', passwordFile: secrets/forced }`

const warnedAbout = (...commands: string[][]) => {
  const folder = temporaryFolder()
  for (const name of ['secrets', 'own']) mkdirSync(join(folder, name))
  for (const [path, text] of Object.entries(FILES)) writeFileSync(join(folder, path), text)
  for (const words of commands) execFileSync('git', words, { cwd: folder })
  return secretsInGit(read(INVENTORY, join(folder, 'hosts.yaml'))[0]!).map(({ message }) => basename(message))
}

test(
  'a password or an unencrypted key that git takes causes a warning, and no other file does',
  needs('git'),
  () => {
    assert.deepEqual(warnedAbout(['init', '-q'], ['add', '-f', 'secrets/forced']), [
      'restic',
      'forced',
      'id',
      'admin-key.pem',
    ])
    assert.deepEqual(warnedAbout(), [], 'outside a repository')
  },
)
