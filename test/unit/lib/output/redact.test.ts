import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { unifiedDiff } from '../../../../lib/output/diff.ts'
import { emitter, type Stamped } from '../../../../lib/output/events.ts'
import { redact } from '../../../../lib/output/redact.ts'
import { file, HEADER } from '../../../../lib/resources/files.ts'
import { backupProgramValues } from '../../../../runbooks/etcd/backup/service.ts'
import { template } from '../../../../runbooks/etcd/config/template.ts'
import { load } from '../../../../runbooks/etcd/inventory/load.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { asked } from '../../../simulation/fake-members.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const demo = cluster()
const copy = `upload 'a b' \\\n  -p hunter2`

test('diffs and errors hide secrets, and a diff still shows that a secret changes', () => {
  for (const text of [
    `-----BEGIN EC PRIVATE KEY-----\n${'AAAA\n'.repeat(5)}hunter2\n-----END EC PRIVATE KEY-----`,
    'Environment=HTTPS_PROXY=http://me:p@hunter2@proxy:3128',
    'ETCD_DISCOVERY_PASSWORD="a hunter2"',
    'AWS_SECRET_ACCESS_KEY=hunter2',
    'https://example.com/?token=hunter2',
    '  discovery-password: hunter2',
    'etcd --discovery-password hunter2',
    'etcdctl --user root:hunter2',
    '  authentication { auth_pass hunter2 }',
    '  stats auth admin:hunter2',
    '  user admin insecure-password hunter2',
    '  http-check send hdr Authorization "Basic hunter2"',
    template(
      'etcd-backup.sh',
      backupProgramValues({ ...demo, backup: { ...demo.backup, copy } }, demo.members[0]!),
    ),
  ]) {
    const diff = unifiedDiff(`${text}\n`, `${text.replace('hunter2', 'hunter3')}\n`)
    assert.match(diff, /^-.*<hidden-.*\n\+.*<hidden-/m, text)
    const events: Stamped[] = []
    emitter([event => events.push(event)])({
      event: 'error',
      exit: 1,
      message: '',
      details: { output: text },
    })
    assert.doesNotMatch(diff + JSON.stringify(events), /hunter/)
  }
})

test('settings and advice without a secret stay unchanged', () => {
  const text = `ETCD_INITIAL_CLUSTER_TOKEN=demo --auth-token=simple --key-file=/tls.key https://10.0.0.11:2379
etcdctls user add ops --no-password && ssh root@etcd1
sudo: a password is required. Use --sudo-password-fd 3`
  assert.equal(redact(text), text)
})

test('an inventory error does not show backup.copy', () => {
  const path = `${temporaryFolder()}/hosts.yaml`
  writeFileSync(
    path,
    'clusters:\n  demo:\n    members: { etcd1: 10.0.0.11 }\n    backup: { kep: 1, copy: up -p hunter2 }\n',
  )
  assert.throws(
    () => load(path),
    ({ message }: Error) => /copy: <hidden-\w+>$/m.test(redact(message)),
  )
})

test('the text of an unmanaged file is shown only if the file is world-readable', async () => {
  for (const mode of ['0644', '0640']) {
    const answers = { texts: { '/conf': 'hunter2\n' }, files: { '/conf': { mode } } }
    const change = await asked(demo, [answers], ({ members }) => file('/conf', HEADER)(members[0]!))
    assert.equal(
      `${change?.diff}${change?.refusalWithoutAdopt?.details.output}`.includes('hunter2'),
      mode === '0644',
    )
  }
})
