import assert from 'node:assert/strict'
import { test } from 'node:test'
import { block, file, HEADER, noFile } from '../../../../lib/resources/files.ts'
import type { Resource } from '../../../../lib/steps/ensure.ts'
import { sh, upload } from '../../../../lib/steps/script.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { template } from '../../../../runbooks/etcd/config/template.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { simulate } from '../../../simulation/simulation.ts'

// No pattern of redact.ts matches this secret, and the simulation does not redact.
const secret = (version = 1) => new Secret(`${HEADER}\nhunter${version}\n`)
const PATH = '/etc/app/token'

const applied = async (resources: Resource[], words: string[] = []) => {
  const w = simulate(cluster())
  for (const resource of resources)
    await w.run(({ ensure, members }) => ensure('Write', members, () => [resource]), words)
  return w
}

const CASES: Record<string, Resource[]> = {
  created: [file(PATH, secret())],
  'created with `shown`': [file(PATH, secret(), { shown: true })],
  updated: [file(PATH, secret()), file(PATH, secret(2))],
  removed: [file(PATH, secret()), noFile(PATH)],
  'removed, and has a group': [file(PATH, secret(), { mode: '0640' }), noFile(PATH)],
  'replaced by a public file': [file(PATH, secret()), file(PATH, HEADER)],
}
for (const [name, resources] of Object.entries(CASES))
  test(`no event has a secret file that is ${name}`, async () => {
    for (const words of [[], ['--dry-run']])
      assert.doesNotMatch(JSON.stringify((await applied(resources, words)).events), /hunter/)
  })

test('only the owner can read a secret file by default', async () => {
  const { machines } = await applied([file(PATH, secret())])
  for (const { files } of machines.values()) assert.equal(files.get(PATH)?.mode, '0600')
})

test('an upload, a block, a command and a template do not print a secret', async () => {
  const w = await applied([block('/etc/hosts', 'app', [`${secret()}`])], ['--dry-run'])
  await w.run(({ change, members }) =>
    change('Send', members, host => host.change`put_file ${PATH} 0600 root root sum ${upload(secret())}`),
  )
  assert.doesNotMatch(JSON.stringify([w.events, w.scripts]), /hunter/)
  assert.throws(() => sh`echo ${secret() as never}`)
  assert.throws(
    () => template('etcd-backup.timer', { cluster: 'demo', schedule: secret() as never }),
    /Cannot fill/,
  )
})
