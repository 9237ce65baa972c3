import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { needs } from '../../../simulation/needs.ts'
import { openssl } from '../../../simulation/pki/openssl.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { textOf } from '../../project/docs/files.ts'

test(
  'the openssl commands in the header of 05-pki create the certificates of its table',
  slowTest(needs('openssl')),
  () => {
    const [, commands] = /^\/\/ By hand.*\n((?:\/\/ {3}.*\n)+)/m.exec(textOf('runbooks/05-pki.ts'))!
    const cwd = temporaryFolder()
    execFileSync('bash', ['-ec', commands!.replace(/^\/\//gm, '')], { cwd, stdio: 'pipe' })
    const verify = (name: string, ca: string, purpose: string, ...more: string[]) => {
      const trust = ['-x509_strict', '-CAfile', `${cwd}/${ca}-ca.crt`]
      openssl('verify', ...trust, '-purpose', purpose, ...more, `${cwd}/${name}.crt`)
    }
    for (const purpose of ['sslserver', 'sslclient']) {
      verify('etcd1-peer', 'peer', purpose, '-verify_hostname', 'etcd1', '-verify_ip', '10.0.0.11')
      for (const address of ['10.0.0.11', '10.0.0.21', '127.0.0.1', '::1'])
        verify('etcd1-server', 'client', purpose, '-verify_ip', address)
    }
    for (const name of ['etcd1-admin', 'lb1-check']) {
      verify(name, 'client', 'sslclient')
      assert.throws(() => verify(name, 'client', 'sslserver'), /purpose/)
      assert.throws(() => verify(name, 'peer', 'sslclient'), /issuer/)
    }
  },
)
