import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { interrupted } from '../../../../lib/errors/problem.ts'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { withRejectedPassword } from '../../../../runbooks/etcd/clients/passwords.ts'
import { NAMESPACE } from '../../../../runbooks/etcd/clients/programs/patroni/search.ts'
import { findPrefixes } from '../../../../runbooks/etcd/clients/search.ts'
import { readUsersAndRoles } from '../../../../runbooks/etcd/clients/users.ts'
import { recordFile } from '../../../../runbooks/etcd/pki/local-record.ts'
import { simulatedUsers, site } from '../../../simulation/clients.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { emptyHosts, type Secured } from '../../promises/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

// These tests count work, because time depends on the machine.

/** Every third client logs in with a password. */
const clients = (prefix: string, length: number) =>
  Object.fromEntries(
    Array.from({ length }, (_, n) => [
      `${prefix}-${n}`,
      { all: false, read: [], write: [`/${n}/`], httpGateway: n % 3 === 0 },
    ]),
  )

const newCluster = async () => {
  const { etcd, hooks } = simulatedUsers()
  const w: Secured = emptyHosts([], hooks)
  await w.run(all)
  return { w, etcd }
}

/** The files and directory entries that `work` reads in pki/, and the most users that one script changes or logs in. */
const measure = async (w: Secured, work: () => Promise<unknown>) => {
  const { readFileSync, readdirSync } = fs
  const counts = { reads: 0, usersInScript: 0 }
  const counting =
    (read: (...words: never[]) => unknown) =>
    (...words: never[]) => {
      const result = read(...words)
      if (String(words[0]).startsWith(w.demo.pki.directory))
        counts.reads += Array.isArray(result) ? result.length : 1
      return result
    }
  const countUsers = (script: string) => {
    counts.usersInScript = Math.max(counts.usersInScript, new Set(script.match(/\b(old|new)-\d+/g)).size)
    return false
  }
  w.failReads((_, script) => !script.startsWith('users_and_roles') && countUsers(script))
  w.onRequest((_, { text }) => void countUsers(text))
  Object.assign(fs, { readFileSync: counting(readFileSync), readdirSync: counting(readdirSync) })
  syncBuiltinESMExports()
  try {
    await work()
  } finally {
    Object.assign(fs, { readFileSync, readdirSync })
    syncBuiltinESMExports()
  }
  return counts
}

const lifeOfClients = async (size: number) => {
  const { w, etcd } = await newCluster()
  const apply = (names: string) => () => {
    w.demo.access = clients(names, size)
    return w.run(access)
  }
  const renew = () => {
    for (const name of Object.keys(w.demo.access!))
      fs.rmSync(`${w.demo.pki.directory}/access/${name}/${name}.key`)
    return w.run(all)
  }
  const idle = (runbook: typeof all) => async () => assert.equal(await w.run(runbook), 0)
  const work = {
    add: await measure(w, apply('old')),
    replace: await measure(w, apply('new')),
    renew: await measure(w, renew),
    access: await measure(w, idle(access)),
    all: await measure(w, idle(all)),
    pki: await measure(w, idle(pki)),
    status: await measure(w, () => findingsOf(w)),
    rotate: await measure(w, () => w.run(rotate)),
  }
  assert.deepEqual([etcd.on, [...etcd.users.keys()]], [true, ['root', ...Object.keys(w.demo.access!)]])
  return Object.entries(work)
}

test(
  'ten times the clients and old certificates cause at most ten times the reads, and no longer scripts',
  slowTest(),
  async () => {
    const [few, many] = [await lifeOfClients(3), await lifeOfClients(30)]
    for (const [at, [name, { reads, usersInScript }]] of many.entries()) {
      const limit = 10 * few[at]![1].reads
      assert.ok(reads > 0 && reads <= limit, `${name}: ${reads} reads, but the limit is ${limit}`)
      assert.ok(usersInScript <= 25, `${name}: a script has ${usersInScript} users`)
    }
  },
)

test('Ctrl-C between two folders keeps their certificates recorded, and the same command adds the rest', async () => {
  const { w, etcd } = await newCluster()
  w.demo.access = clients('new', 4)
  const ctrlC = (after: string) => {
    if (after.includes('folder of new-1')) throw interrupted('Stopped')
  }
  await assert.rejects(w.run(access, [], w.demo, ctrlC), { exit: 130 })
  const recorded = recordFile(w.demo).flatMap(({ kind, name }) => (kind === 'client' ? name : []))
  assert.deepEqual(recorded, ['new-0', 'new-1'])
  await w.run(access)
  assert.deepEqual([etcd.on, etcd.users.size], [true, 5])
})

test('many users are read in several scripts, but clients without a user need none', async () => {
  const { w, demo, etcd } = await site()
  demo.access = clients('new', 120)
  const sizes: number[] = []
  w.failReads((_, script) => {
    if (script.startsWith('users_and_roles')) sizes.push(script.split(' ').length - 2)
    return false
  })
  await w.run(({ members }) => readUsersAndRoles(members[0]!))
  assert.deepEqual(sizes.splice(0), [50])

  for (const name of Object.keys(demo.access)) etcd.users.set(name, [name])
  await w.run(async ({ members }) =>
    assert.deepEqual((await readUsersAndRoles(members[0]!)).users, etcd.users),
  )
  assert.deepEqual(sizes, [50, 50, 21])
})

test('a remembered login counts only for the password and the key of the folder', async () => {
  const { w, demo, directory } = await site()
  demo.access = clients('new', 1)
  await w.run(access, ['--clients-updated'])
  const proofs = async (remembered = '') => {
    const output = `users {"users":["new-0"]}\nlogin ${remembered}\ncomplete`
    const sent: string[] = []
    await w.run(({ members: [member] }) => {
      const $ =
        () =>
        async (_: unknown, ...words: unknown[]) => {
          sent.push(String(words.at(-1)))
          return { ok: true, stdout: '' }
        }
      return withRejectedPassword({ ...member!, output: async () => output, $: $ as never })
    })
    return sent
  }
  const [proof] = await proofs()
  assert.deepEqual(await proofs(proof), [])
  for (const name of ['password', 'new-0.key']) {
    const path = `${directory}/access/new-0/${name}`
    const text = fs.readFileSync(path, 'utf8')
    fs.writeFileSync(path, `x${text}`)
    assert.equal((await proofs(proof)).length, 1, name)
    fs.writeFileSync(path, text)
  }
})

test('a run with nothing to do reads each old certificate at most twice', slowTest(), async () => {
  const { w } = await newCluster()
  w.demo.access = clients('new', 1)
  await w.run(access)
  const idle = async () => (await measure(w, () => w.run(all))).reads
  const before = await idle()
  const folder = `${w.demo.pki.directory}/access/new-0`
  fs.copyFileSync(`${folder}/new-0.crt`, `${folder}/copy.crt`)
  // Each time, it is listed and read.
  const added = (await idle()) - before
  assert.ok(added <= 2 * 2, `${added} more reads`)
})

test('many namespaces are searched in several scripts, and the search is incomplete if one of them fails', async () => {
  const { w, demo, scan } = await site()
  const namespaces = Array.from({ length: 450 }, (_, n) => `/pg-${n}/`)
  demo.access = Object.fromEntries(
    namespaces.map((patroni, n) => [n, { all: false, read: [], write: [], patroni }]),
  )
  scan.keys = { '/pg-0/main/initialize': {}, '/pg-0/main/config': {} }
  const sizes: number[] = []
  w.failReads((_, script) => {
    if (script.includes('client_keys')) sizes.push(script.match(/\/pg-/g)!.length)
    return false
  })
  await w.run(async ({ members }) => {
    const { prefixes, unread } = await findPrefixes(members[0]!, NAMESPACE.prefixesIn)
    assert.deepEqual([prefixes, unread, sizes], [['/pg-0/main/'], undefined, [199, 200, 51]])
  })
  w.failReads((_, script) => {
    scan.timesOut = script.includes('/pg-0/')
    return false
  })
  await w.run(async ({ members }) =>
    assert.ok((await findPrefixes(members[0]!, NAMESPACE.prefixesIn)).unread),
  )
})
