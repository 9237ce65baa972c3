import assert from 'node:assert/strict'
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import type { Problem } from '../../../../lib/errors/problem.ts'
import type { Runbook } from '../../../../lib/steps/run.ts'
import pki from '../../../../runbooks/05-pki.ts'
import backup from '../../../../runbooks/08-backup.ts'
import restore from '../../../../runbooks/09-restore.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { backUpPki } from '../../../../runbooks/etcd/backup/restic/pki.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../../runbooks/etcd/launcher/run-cluster.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { site } from '../../../simulation/clients.ts'
import { authority } from '../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { secured } from '../fixture.ts'
import { adopted, clone, daysAgo, reread, withRestic } from './fixture.ts'

const prepared = (runbook: Runbook, demo: ClusterSpec, ...words: string[]) =>
  prepare(runbook, forRun(reread(demo)), parseOptions(words, runbook))

/** An adopted cluster whose pki/ is in restic. */
const shared = async () => {
  const w = await adopted()
  const a = withRestic(w.demo)
  await w.run(pki, [], a)
  const fetch = async (demo: ClusterSpec) => {
    await prepared(pki, demo, '--fetch')
    return w.run(pki, ['--fetch'], demo)
  }
  const served = () => w.on('etcd2').files.get(pair('server').certificate)!.text
  return { w, a, fetch, served }
}

test('--accept-record in a new clone takes no CA for lost that restic has', slowTest(), async () => {
  const w = await secured()
  const first = withRestic(w.demo)
  await w.run(pki, [], first)
  const second = clone(first, { isNew: true })
  await w.run(pki, ['--accept-record'], second)
  assert.ok(existsSync(join(second.pki.directory, 'client-ca.key')))
})

test(
  'each run names the fetch if files in pki/ are missing or expired, and the fetch brings them',
  slowTest(),
  async () => {
    const { w, a, fetch } = await shared()
    const damages = [
      ({ pki }: ClusterSpec) => rmSync(pki.directory, { recursive: true }),
      ({ pki }: ClusterSpec) => rmSync(join(pki.from!, 'etcd3-key.pem')),
      ({ pki }: ClusterSpec) => w.provide('etcd3', {}, { at: daysAgo(400), into: pki.from }),
    ]
    for (const damage of damages) {
      const b = clone(a)
      await damage(b)
      for (const runbook of [pki, all]) {
        const { exit, details }: Problem = await prepared(runbook, b).catch(error => error)
        assert.equal(exit, 2)
        assert.match(adviceText(details.next), /05-pki.ts --fetch/)
      }
      assert.equal(await fetch(b), 1)
      await prepared(all, b)
      assert.deepEqual([await w.run(pki, [], b), await fetch(b)], [0, 0])
    }
  },
)

test('an error about another file does not name the fetch', slowTest(), async () => {
  const { a } = await shared()
  const b = clone(a, { isNew: true })
  const { exit, details }: Problem = await prepared(restore, b, '--snapshot', 'nosuch.db').catch(
    error => error,
  )
  assert.equal(exit, 2)
  assert.doesNotMatch(adviceText(details.next), /--fetch/)
})

test('the fetch brings a CA that the inventory names in pki/', slowTest(), async () => {
  const { w, a, fetch } = await shared()
  const at = ({ pki }: ClusterSpec) => ({
    certificate: join(pki.directory, 'own.crt'),
    key: join(pki.directory, 'own.key'),
  })
  cpSync(w.ca.files.certificate, at(a).certificate)
  cpSync(w.ca.files.key, at(a).key)
  const withCa = (demo: ClusterSpec) =>
    reread(demo, { from: undefined, clientCa: at(demo), peerCa: at(demo) })
  await w.run(pki, [], withCa(a))
  const b = withCa(clone(a, { isNew: true }))
  await assert.rejects(prepared(access, b), ({ details }: Problem) =>
    /--fetch/.test(adviceText(details.next)),
  )
  await fetch(b)
  assert.equal(await w.run(pki, [], b), 0)
})

test('a clone that lacks a renewal is refused, uploads nothing, and gets the new files with the fetch', async () => {
  const { w, a, fetch, served } = await shared()
  const b = clone(a)
  await w.provide('etcd2', { commonName: 'member-etcd2' }, { at: daysAgo(1) })
  await w.run(pki, [], a)
  const renewed = served()
  writeFileSync(join(b.pki.directory, 'notes'), '')
  for (const runbook of [pki, (run => backUpPki(run)) as Runbook['script']])
    await assert.rejects(w.run(runbook, ['--yes'], b), { exit: 5, message: /older than the cluster/ })
  assert.equal(await fetch(b), 1)
  assert.deepEqual([await w.run(pki, [], b), served()], [0, renewed])
})

test('the fetch checks the files that it has brought, and not those that it has replaced', async () => {
  const { a, fetch } = await shared()
  const b = clone(a)
  writeFileSync(join(b.pki.from!, 'ca.pem'), (await authority('ecdsa-p256', daysAgo(1))).certificate)
  assert.equal(await fetch(b), 1)
})

test(
  'after a load balancer has left, a new certificate for health checks outdates only other clones',
  slowTest(),
  async () => {
    const w = await adopted(['loadBalancers: { lb1: 10.0.0.21, lb2: 10.0.0.22 }'])
    const a = { ...w.demo, loadBalancers: w.demo.loadBalancers.slice(0, 1) }
    await w.run(all, [], a)
    await w.provide('haproxy-check', { commonName: 'check' }, { at: daysAgo(1) })
    const b = clone(a)
    await w.run(all, [], a)
    assert.equal(await w.run(all, [], a), 0)
    await assert.rejects(w.run(all, [], b), { exit: 5, message: /older than the cluster/ })
  },
)

test('a clone that lacks a new CA in pki.from is advised to fetch', slowTest(), async () => {
  const { w, a, fetch } = await shared()
  const b = clone(a)
  appendFileSync(join(w.from, 'ca.pem'), (await authority('ecdsa-p256', daysAgo(1))).certificate)
  await w.run(pki, [], a)
  await assert.rejects(w.run(pki, [], b), ({ details }: Problem) => /--fetch/.test(adviceText(details.next)))
  await fetch(b)
  assert.equal(await w.run(pki, [], b), 0)
})

test('a run asks before an older file replaces a certificate of a host or of a client, also from outside of pki/', async () => {
  const w = await adopted()
  const [current, old] = [join(temporaryFolder(), 'current'), join(temporaryFolder(), 'old')]
  Object.assign(w.demo, {
    authentication: false,
    access: { app: { write: ['/app/'], read: [], all: false } },
  })
  await w.provide('app', { commonName: 'app' })
  await w.run(access)
  cpSync(w.from, old, { recursive: true })
  for (const name of ['etcd2', 'app']) await w.provide(name, { commonName: name }, { at: daysAgo(1) })
  cpSync(w.from, current, { recursive: true })
  await w.run(pki, [], reread(w.demo, { from: current }))
  assert.deepEqual(w.asked, [])

  await w.run(pki, [], reread(w.demo, { from: old }))
  assert.deepEqual(
    w.asked.map(question => /a certificate that is newer than .*\/(\w+).pem/.exec(question)?.[1]),
    ['etcd2', 'app'],
  )
})

test('a nightly job refuses an older file with the same start date, and does not just advise --yes', async () => {
  const w = await adopted()
  const [old, at] = [join(temporaryFolder(), 'old'), daysAgo(20)]
  await w.provide('etcd2', { commonName: 'member-etcd2', days: 100 }, { at })
  cpSync(w.from, old, { recursive: true })
  await w.provide('etcd2', { commonName: 'member-etcd2', days: 400 }, { at })
  await w.run(pki)
  w.closeTerminal()
  const { exit, message, details }: Problem = await w
    .run(pki, [], reread(w.demo, { from: old }))
    .catch(error => error)
  assert.deepEqual([exit, w.log], [2, []])
  assert.match(message, /a certificate that is newer than/)
  assert.match(adviceText(details.next), /^follow the advice of the warning above.*--yes only/)
})

test(
  '08-backup names the files that a restore needs next to the inventory and secrets/',
  slowTest(),
  async () => {
    const w = await adopted()
    const { directory } = w.demo.inventory
    const warningsOf = async (demo: ClusterSpec) => {
      await w.run(backup, ['--dry-run'], demo)
      return w.printed().match(/A restore on [^"]*/g) ?? []
    }
    const withCaIn = (folder: string) => {
      const files = { certificate: join(directory, folder, 'ca.crt'), key: join(directory, folder, 'ca.key') }
      for (const file of ['certificate', 'key'] as const) cpSync(w.ca.files[file], files[file])
      return reread(withRestic(w.demo), { from: undefined, clientCa: files, peerCa: files })
    }
    assert.match(
      String(await warningsOf(withRestic(w.demo))),
      /^A restore on new addresses also needs new certificates/,
    )
    assert.match(
      String(await warningsOf(withCaIn('.'))),
      /also needs ca.crt and ca.key, of which restic has no copy/,
    )
    for (const folder of ['secrets', 'pki/demo']) assert.deepEqual(await warningsOf(withCaIn(folder)), [])
  },
)

test('on new machines, a run asks before a new CA locks out the clients of the former CA', async () => {
  const w = await adopted()
  for (const { name } of w.demo.members) w.wipe(name)
  await w.run(pki, [], reread(w.demo, { from: undefined }))
  assert.match(w.printed(), /all of its clients are locked out/)
  assert.match(w.asked[0]!, /Create a new client CA\?$/)
})

test(
  'a fetch warns about each edit that it drops, and not about a directory that is only old',
  slowTest(),
  async () => {
    const { w, demo } = await site()
    demo.access = { ...demo.access, web: { write: ['/web/'], read: [], all: false, httpGateway: true } }
    const a = withRestic(demo)
    await w.run(access, [], a)
    const edits: Record<string, (directory: string) => void> = {
      none: () => {},
      revocation: at => {
        mkdirSync(join(at, 'revoked'))
        cpSync(join(at, 'access/web/web.crt'), join(at, 'revoked/web.crt'))
      },
      'new password': at => writeFileSync(join(at, 'access/web/password'), 'mine\n'),
      'deleted password': at => rmSync(join(at, 'access/web/password')),
      'handed out': at => writeFileSync(join(at, 'access/web/handed-out'), ''),
    }
    const [old, yesterday] = [clone(a), daysAgo(1)]
    a.access = { ...a.access, crm: { write: ['/crm/'], read: [], all: false } }
    await w.run(access, [], a)
    // After an operator has left, the team uses another repository.
    const moved = { ...a, backup: withRestic(demo, 'rest:new').backup }
    await w.run(run => backUpPki(run), [], moved)

    for (const { backup } of [a, moved])
      for (const [name, edit] of Object.entries(edits)) {
        const b: ClusterSpec = { ...clone(old), access: a.access, backup }
        const { directory } = b.pki
        for (const path of ['.', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })])
          utimesSync(join(directory, path), yesterday, yesterday)
        edit(directory)
        w.events.length = 0
        assert.equal(await w.run(pki, ['--fetch'], b), 1)
        assert.equal(/edits that restic lacks/.test(JSON.stringify(w.events)), name !== 'none', name)
        assert.ok(
          !existsSync(join(directory, 'revoked')) &&
            readFileSync(join(directory, 'access/web/password'), 'utf8') !== 'mine\n',
        )
      }
  },
)

test("a fetch warns about a revocation that was uploaded, but that a colleague's copy lacks", async () => {
  const { w, demo, directory } = await site()
  const a = withRestic(demo)
  await w.run(access, [], a)
  const b = clone(a)
  cpSync(join(directory, 'access/reports/reports.crt'), join(directory, 'revoked/reports.crt'))
  await w.run(run => backUpPki(run), [], a)
  await w.run(access, [], { ...b, access: { ...a.access, crm: { write: ['/crm/'], read: [], all: false } } })
  await w.run(pki, ['--fetch'], a)
  assert.match(JSON.stringify(w.events), /edits that restic lacks/)
})
