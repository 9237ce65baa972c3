import assert from 'node:assert/strict'
import { test } from 'node:test'
import { filesIn, textOf } from './docs/files.ts'

// Only service/set-aside.ts and cluster/renamed-data.ts set data aside, because they name the writes at risk.

const filesWith = (pattern: RegExp, name = /\.ts$/) =>
  filesIn('runbooks', name)
    .filter(file => !file.startsWith('runbooks/templates/') && pattern.test(textOf(file)))
    .sort()

test('a script renames data only to a name from setAside', () => {
  assert.deepEqual(filesWith(/\b(rename_data|exchange_data|undo_exchange) (?!.*aside\.newName\()/), [
    'runbooks/etcd/service/set-aside.ts',
    // It refuses, unless the write-ahead logs prove that the restored data has no acknowledged write.
    'runbooks/tasks/09-restore/give-up.ts',
  ])
})

test('no other script or advice has an mv of data', () => {
  assert.deepEqual(filesWith(/\bmv\b/), [
    'runbooks/etcd/backup/fetch.ts', // a local backup
    'runbooks/etcd/clients/programs/kubernetes/pod.ts', // the copy of a manifest
    'runbooks/etcd/cluster/data-without-settings.ts', // a unit
    'runbooks/etcd/cluster/directories.ts', // a planted file
    'runbooks/etcd/cluster/moved-directory.ts', // data that stays in use
    'runbooks/etcd/cluster/other-etcd.ts', // a unit
    'runbooks/etcd/cluster/renamed-data.ts',
    'runbooks/etcd/health/status/storage.ts', // backups
    'runbooks/etcd/pki/allowed-peer-names.ts', // a certificate
    'runbooks/etcd/pki/local-record.ts', // a certificate
    'runbooks/etcd/pki/old-directory.ts', // a file of the PKI
    'runbooks/tasks/08-backup/checks.ts', // backups
    'runbooks/tasks/10-upgrade/checks.ts', // a CRL
    'runbooks/tasks/11-members/plan.ts', // the manifest of a pod
    'runbooks/tasks/11-members/replace.ts', // settings and marker files
    'runbooks/tasks/20-jobs/units.ts', // a unit
  ])
})

test('no other shell function renames data', () => {
  assert.deepEqual(filesWith(/\b(mv|rename_data) /, /\.sh$/), [
    'runbooks/etcd/clients/users.sh', // a cache in /run
    'runbooks/etcd/install/install.sh', // binaries
    'runbooks/etcd/service/replace-data.sh',
    'runbooks/tasks/09-restore/deleted-database.sh', // the copy of an open database
    'runbooks/tasks/09-restore/restore.sh',
    'runbooks/tasks/17-adopt/adopt.sh', // data that stays in use
    'runbooks/tasks/19-remove/removal.sh', // replaced files
  ])
})
