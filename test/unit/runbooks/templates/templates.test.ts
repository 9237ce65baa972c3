import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { HEADER } from '../../../../lib/resources/files.ts'
import type { Values } from '../../../../lib/template.ts'
import { copyProgramValues } from '../../../../runbooks/etcd/backup/restic/service.ts'
import { backupProgramValues, metricsProgramValues } from '../../../../runbooks/etcd/backup/service.ts'
import { template } from '../../../../runbooks/etcd/config/template.ts'
import { profileValues, wrapperValues } from '../../../../runbooks/etcd/install/etcdctl-wrapper.ts'
import * as paths from '../../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { filesIn, textOf } from '../../project/docs/files.ts'

const FOLDER = 'runbooks/templates'
const names = filesIn(FOLDER, /\w\.\w+$|^default\//)
  .map(path => path.slice(FOLDER.length + 1))
  .filter(name => name !== 'README.md' && !name.endsWith('.d'))
const source = (name: string) => textOf(`${FOLDER}/${name}`)
const withoutClients = names.filter(name => !name.startsWith('clients/'))

test('the README lists each template', () => {
  assert.ok(names.length > 30)
  for (const name of names) assert.ok(source('README.md').includes(`${basename(name)}](${name})`), name)
})

test('each file starts with the header, by which a later run recognizes it', () => {
  for (const name of withoutClients.filter(name => !name.startsWith('include/'))) {
    const first = source(name)
      .split('\n')
      .find(line => !/^(#!|# shellcheck |\{% #)/.test(line))
    assert.equal(first, HEADER, name)
  }
})

test('the fixed paths and units in the templates are those of paths.ts', () => {
  const pairs = (['server', 'peer', 'client'] as const).map(paths.pair)
  const known = [...Object.values(paths), ...pairs].flatMap<unknown>(value =>
    typeof value === 'object' ? Object.values(value) : value,
  )
  const fixed = /\/(?:etc|run|var|usr)\/[\w./-]*(?:etcd|haproxy)[\w./-]*|\b(?:etcd[\w-]*|haproxy)\.service/g
  // Only the template itself uses these.
  const own = /^\/run\/etcd-|^\/etc\/prometheus\/|^etcd-(renew|defragment)\./
  const withoutNotes = (name: string) => source(name).replace(/\{% #.*%\}/g, '')
  const found = withoutClients.flatMap(name => withoutNotes(name).match(fixed) ?? [])
  assert.ok(found.length > 20)
  assert.deepEqual(
    found.filter(path => !own.test(path) && !known.includes(path)),
    [],
  )
  for (const line of [`User=${paths.ETCD_USER}`, `LogsDirectory=${basename(paths.logDirectory)}`])
    assert.ok(source('etcd.service').includes(`\n${line}\n`), line)
})

test('shellcheck finds nothing in any branch of the filled shell templates', needs('shellcheck'), () => {
  const [old, recent] = [cluster(), cluster({ version: '3.6.14' })]
  const member = old.members[0]!
  old.backup.copy = `printf '%s' "it's" && cp "$SNAPSHOT" /mnt`
  const elsewhere = { repository: '', passwordFile: '', keepDaily: 30, prune: true }
  const cases: Record<string, Values[]> = {
    'etcd-backup-copy.sh': [copyProgramValues(old, member, elsewhere)],
    'etcd-backup-metrics.sh': [metricsProgramValues(old, member)],
    'etcd-backup.sh': [backupProgramValues(old, member)],
    'etcd-balancer.sh': [8404, 0].map(statsPort => ({ statsPort, port: 2379 })),
    'etcd-firewall.sh': [{}],
    'etcdctls.sh': [wrapperValues(old, member, 'tls'), wrapperValues(recent, member, 'plain')],
    'jobs/send-message.sh': ['', "curl 'a b'"].map(command => ({
      command,
      inventory: '"/a"',
      directory: '/a',
      addresses: ['root'],
    })),
    'profile.d/etcd.sh': [old, recent].map(profileValues),
    'restic/environment.sh': [{ variables: [{ name: 'A', value: "it's $1" }], flags: ['--a', 'b c'] }],
  }
  assert.deepEqual(Object.keys(cases), names.filter(name => name.endsWith('.sh')).sort())

  const folder = temporaryFolder()
  const files = Object.entries(cases).flatMap(([name, all]) =>
    all.map((values, at) => {
      const [path, text] = [join(folder, `${at}-${basename(name)}`), template(name, values)]
      writeFileSync(path, text.startsWith('#!') ? text : `#!/bin/sh\n${text}`)
      return path
    }),
  )
  // SC2016: a quoted value may contain variables on purpose.
  const { stdout, status } = spawnSync('shellcheck', ['--exclude=SC2016', ...files], { encoding: 'utf8' })
  assert.equal(stdout, '')
  assert.equal(status, 0)
})
