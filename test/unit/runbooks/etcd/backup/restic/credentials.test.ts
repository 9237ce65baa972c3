import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import { compare } from '../../../../../../lib/steps/ensure.ts'
import type { Runbook } from '../../../../../../lib/steps/run.ts'
import { render } from '../../../../../../lib/steps/script.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import { pkiRepository } from '../../../../../../runbooks/etcd/backup/restic/credentials.ts'
import { credentialFiles, noCopyService } from '../../../../../../runbooks/etcd/backup/restic/service.ts'
import { binary, resticEnvironment } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../../../../simulation/cluster-spec.ts'
import { loaded } from '../../../../../simulation/inventory.ts'
import { simulate } from '../../../../../simulation/simulation.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'

const passwordFile = join(temporaryFolder(), 'password')
writeFileSync(passwordFile, 'hunter2', { mode: 0o600 })
const elsewhere = { repository: 'rest:https://store/etcd', passwordFile, keepDaily: 30, prune: true }
const demo = cluster()
demo.backup.elsewhere = elsewhere

test('unmanaged credentials are not replaced', async () => {
  const w = simulate(demo)
  w.write('etcd1', resticEnvironment, 'RESTIC_PASSWORD=mine', '0600')
  const install: Runbook['script'] = async ({ ensure, members }) => {
    await ensure('Install', members, () => credentialFiles(elsewhere))
  }
  await assert.rejects(w.run(install), { exit: 5, message: /environment was not written by these runbooks/ })
  assert.deepEqual(w.log, [])
})

test('only the managed credentials are removed', async () => {
  const w = simulate(demo)
  w.write('etcd1', resticEnvironment, `# ${MANAGED}`)
  for (const name of ['', '/password', '/ssh-key']) w.write('etcd1', `/etc/etcd/restic${name}`, 'mine')
  await w.run(async ({ members }) => {
    const [change] = await compare(members[0]!, [noCopyService])
    const removals = render(change!.script!).text.match(/\brm .*restic.*/g)
    assert.deepEqual(removals, [`rm -f ${resticEnvironment}`])
  })
})

test('08 refuses before any change if sudo would log the credentials', async () => {
  const w = simulate(demo, { sudoLogs: { input: true, output: false } })
  for (const { name } of demo.members) w.write(name, binary(demo, 'etcd'), '', '0755')
  await assert.rejects(w.run(backup), { exit: 5, message: /I\/O log/ })
  assert.deepEqual(w.log, [])
})

test('the repository of the CAs can have its own credentials', () => {
  const [spec] = loaded(`clusters:
  demo:
    members: { etcd1: 10.0.0.11 }
    backup:
      elsewhere:
        repository: s3:store/etcd
        passwordFile: /a
        environmentFile: /members.env
        pki: { repository: 'sftp:me@store:/pki', passwordFile: /b, environmentFile: /pki.env, identityFile: /key, knownHostsFile: /known }`)
  const { environmentFile, identityFile } = pkiRepository(spec!)!
  assert.deepEqual([environmentFile, identityFile], ['/pki.env', '/key'])
  assert.equal(spec!.backup.elsewhere!.environmentFile, '/members.env')
})
