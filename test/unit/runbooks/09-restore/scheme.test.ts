import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Manifest } from '../../../../runbooks/etcd/backup/manifest.ts'
import { resumeCommand } from '../../../../runbooks/etcd/cluster/unfinished-operation.ts'
import { configFile, operationMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { restorable } from './restorable.ts'

/** Empty machines without settings. Each backup is on this machine, and the first one is restored. */
const lost = (...backups: Partial<Manifest>[]) => {
  const w = restorable()
  const machines = [...w.machines.values()]
  for (const host of w.cluster.members) {
    w.wipe(host.name)
    w.furnish(host, false)
  }
  for (const { files } of machines) files.delete(configFile)
  const [first] = backups.map((more, minute) => snapshotOf(minute, more, w.cluster.backup.fetchTo))
  const schemesOn = ({ files }: (typeof machines)[0]) =>
    String(/^listen-client-urls.*/m.exec(files.get(configFile)?.text ?? '')?.[0].match(/\w+(?=:\/\/10)/g))
  return {
    ...w,
    schemes: () => [...new Set(machines.map(schemesOn))].join(' '),
    restore: (...words: string[]) => w.restore(['--snapshot', first!.path, ...words]),
  }
}

for (const [title, backups, words, schemes, question] of [
  ['plain http stays', [{ schemes: 'http' }], [], 'http', /only plain http/],
  ['TLS stays', [{ schemes: 'https' }], [], 'https', /only https/],
  ['a migration keeps both schemes', [{ schemes: 'http,https' }], [], 'http,https', /http and https/],
  ['an old backup does not undo a migration', [{ schemes: 'http' }, { schemes: 'https' }], [], 'https', /./],
  ['a forged backup does not turn TLS off', [{ schemes: 'https' }, { schemes: 'http' }], [], 'https', /./],
  [
    'a forged backup does not undo a migration',
    [{ schemes: 'http,https' }, { schemes: 'http' }],
    [],
    'http,https',
    /./,
  ],
  ['a drill does not count', [{ schemes: 'http' }, { schemes: 'https', clusterId: 'd' }], [], 'http', /./],
  ['TLS is the default', [{}], [], 'https', /only https.*--plaintext/],
  ['--plaintext needs no record', [{}], ['--plaintext'], 'http', /only plain http/],
] satisfies [string, Partial<Manifest>[], string[], string, RegExp][])
  test(`on new machines, ${title}`, async () => {
    const w = lost(...backups)
    await w.restore(...words)
    assert.equal(w.schemes(), schemes)
    assert.match(w.asked.join(), question)
    assert.match(w.log.join(), schemes === 'http' ? /--initial-cluster=etcd1=http:/ : /=etcd1=https:/)
  })

test('plain http needs no certificates, and --set-up issues none', async () => {
  const w = lost({ schemes: 'http' })
  for (const { files } of w.machines.values())
    for (const path of files.keys()) if (path.includes('/ssl/')) files.delete(path)
  await w.restore('--set-up', '--dry-run')
  assert.match(JSON.stringify(w.events), /only plain http/)
  assert.doesNotMatch(JSON.stringify(w.events), /05-pki/)
})

test('an operator who declines https can still add --plaintext', async () => {
  const w = lost({})
  w.onAsked(() => assert.fail('no'))
  await assert.rejects(w.restore(), /no$/)
  w.onAsked(() => {})
  await w.restore('--plaintext')
  assert.equal(w.schemes(), 'http')
})

test('members with settings keep their TLS', async () => {
  const w = restorable()
  const words = ['--snapshot', snapshotOf(9, { schemes: 'http' }).path]
  await assert.rejects(w.restore([...words, '--plaintext']), { exit: 5, message: /cannot turn it off/ })
  await w.restore(words)
  assert.match(w.log.join(), /--initial-cluster=etcd1=https:/)
})

test('the command that resumes a restore keeps --without, also next to other options', async () => {
  const w = lost({})
  w.switchOff('etcd3')
  w.quitAt('Stop all members')
  await assert.rejects(w.restore('--plaintext', '--without', 'etcd3', '--confirm'), { exit: 130 })
  const marker = w.machines.get('etcd1')!.files.get(operationMarker(w.cluster, w.cluster.members[0]!))!
  assert.deepEqual(resumeCommand(JSON.parse(marker.text!)).args, ['--without', 'etcd3'])
})
