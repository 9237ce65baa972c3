import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from './files.ts'

// Without etcd.version, all.ts installs a new default too. So it needs the archive and the checksum of the upgrade step.
test('A release with a new default of etcd lists the upgrade before any step that runs all.ts', () => {
  const releases = textOf('CHANGELOG.md')
    .split(/^## /m)
    .filter(release => /^- Install etcd \S+ which is the new default/m.test(release))
  assert.ok(releases.length > 0)
  for (const release of releases) {
    assert.equal(/^ +npx zx runbooks\/(all|10-upgrade)\.ts/m.exec(release)?.[1], '10-upgrade')
  }
})
