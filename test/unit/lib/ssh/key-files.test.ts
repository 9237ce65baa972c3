import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sshArguments } from '../../../../lib/ssh/arguments.ts'
import { readableBySsh } from '../../../../lib/ssh/key-files.ts'
import { needs } from '../../../simulation/needs.ts'
import { modeOf, temporaryFolder } from '../../../simulation/temporary-folder.ts'

const newKey = (folder = temporaryFolder()) => {
  const path = join(folder, 'key')
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', path])
  return path
}

/** What ssh reports about its files. The proxy ends the connection before it starts. */
const loadedBy = (identityFile: string, knownHostsFile?: string) => {
  const words = sshArguments({ host: 'a.invalid', identityFile, knownHostsFile }, ':')
  const run = (...flags: string[]) =>
    spawnSync('ssh', ['-F', '/dev/null', '-oProxyCommand=true', ...flags, ...words], { encoding: 'utf8' })
  return run('-v').stderr + run('-G').stdout
}

const PASTED = {
  'no last newline': (text: string) => text.trim(),
  CRLF: (text: string) => text.replaceAll('\n', '\r\n'),
  'a byte order mark': (text: string) => `\uFEFF${text}`,
  indentation: (text: string) => `\n${text.replace(/^/gm, '  ')}`,
}
for (const [title, paste] of Object.entries(PASTED))
  test(`ssh gets a usable key from a file with ${title}`, needs('ssh'), () => {
    const path = newKey()
    const pasted = paste(readFileSync(path, 'utf8'))
    writeFileSync(path, pasted)
    const words = sshArguments({ host: 'a.invalid', identityFile: path }, ':')
    const publicKey = execFileSync('ssh-keygen', ['-y', '-f', words[words.indexOf('-i') + 1]!])
    assert.equal(String(publicKey).trim(), readFileSync(`${path}.pub`, 'utf8').trim())
    assert.equal(readFileSync(path, 'utf8'), pasted)
  })

test('a clean or missing file gets no copy, and a copy is private and keeps its mode', needs('ssh'), () => {
  const path = newKey()
  assert.deepEqual([path, `${path}.missing`].map(readableBySsh), [path, `${path}.missing`])
  writeFileSync(`${path}.open`, 'key', { mode: 0o644 })
  const copy = readableBySsh(`${path}.open`)
  assert.deepEqual([copy, join(copy, '..')].map(modeOf), [modeOf(`${path}.open`), '700'])
})

test("the copy of another user's key is private, because ssh would now check its mode", needs('root'), () => {
  const path = join(temporaryFolder(), 'key')
  writeFileSync(path, 'key', { mode: 0o640 })
  chownSync(path, 1, 0)
  assert.equal(modeOf(readableBySsh(path)), '600')
})

test('the file for ssh has no quote in its path', () => {
  const path = join(temporaryFolder(), "o'neil")
  writeFileSync(path, 'key\n')
  assert.match(readableBySsh(path), /^[^']+\/oneil$/)
})

test('ssh still finds the certificate of a pasted key', needs('ssh'), () => {
  const path = newKey()
  execFileSync('ssh-keygen', ['-q', '-s', newKey(), '-I', 'ops', `${path}.pub`])
  writeFileSync(path, '\n', { flag: 'a' })
  assert.match(loadedBy(path), /identity file \S+key-cert type [0-9]/)
})

test('ssh does not expand a percent sign in a path', needs('ssh'), () => {
  const folder = join(temporaryFolder(), 'my%20 keys')
  mkdirSync(folder)
  const output = loadedBy(newKey(folder), `${folder}/known_hosts`)
  assert.match(output, /identity file \S+my%20 keys\/key type [0-9]/)
  assert.ok(output.includes(`userknownhostsfile ${folder}/known_hosts\n`), output)
})
