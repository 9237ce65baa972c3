import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DECLINED } from '../../../../lib/cli/prompts.ts'
import { interrupted } from '../../../../lib/errors/problem.ts'
import { rejectNewFiles } from '../../../simulation/nodes.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { type Site, SWAP } from '../etcd/clients/nodes/fixture.ts'
import {
  NEW,
  NODES,
  OLD,
  podOn,
  withFlag,
  withPods,
  withServers,
} from '../etcd/clients/programs/kubernetes/pods.ts'

const STAYS = 'https://10.0.0.11:2379'
const overrides = (...lists: string[]) =>
  withFlag(`--etcd-servers-overrides=${lists.map(list => `/events#${list}`)}`)
const isRemoved = (s: Site) => s.actions(/member remove/).length > 0

describe('A serving member stays', () => {
  test(
    'while one of the overrides has only that member, and the dry run predicts it',
    slowTest(),
    async () => {
      const s = await withPods(overrides(STAYS, OLD))
      for (const command of ['11-members --dry-run', '11-members']) {
        const { exit, text } = await s.fails(command, SWAP)
        assert.match(
          text,
          /^Without etcd3, no endpoint is left in --etcd-servers-overrides of kube-apiserver on app1 and app2/,
        )
        assert.match(text, /11:2379;https:\/\/10\.0\.0\.12:2379\n.*--clients-updated/s)
        assert.deepEqual([exit, s.w.log], [5, []])
      }
      await s.run('11-members --clients-updated', SWAP).catch(() => {})
      assert.ok(isRemoved(s))
    },
  )

  test('while the edit of a pod that needs it is rolled back', slowTest(), async () => {
    const s = await withPods(withServers(OLD))
    s.w.forge((_, __, honest) => honest)
    rejectNewFiles(s.on('app1'))
    assert.match(
      (await s.fails('11-members', SWAP)).text,
      /no endpoint is left in --etcd-servers .*app1 is rolled back/s,
    )
    assert.ok(!isRemoved(s))
  })

  test('after a no to that edit, and leaves after a yes', slowTest(), async () => {
    const s = await withPods(withServers(OLD))
    s.w.onAsked(() => {
      if (/manifest/.test(s.w.asked.at(-1)!))
        throw interrupted('Stopped: the answer was no.', { kind: DECLINED })
    })
    assert.match(
      (await s.fails('11-members', SWAP)).text,
      /no endpoint is left in --etcd-servers .*With --yes/s,
    )
    assert.ok(!isRemoved(s))
    s.w.onAsked(() => {})
    await s.run('11-members', SWAP)
    assert.ok(isRemoved(s) && podOn(s, 'app1').started!.includes(NEW))
  })

  test('while only the process has such a list', slowTest(), async () => {
    const s = await withPods()
    podOn(s, 'app1').started = overrides(OLD)(podOn(s, 'app1').started!)
    assert.match((await s.fails('11-members', SWAP)).text, /overrides of kube-apiserver on app1\n/)
  })

  test('while a node that uses it cannot be read', slowTest(), async () => {
    const s = await withPods()
    s.w.failReads((_, script) => script.startsWith('manifests_with_etcd'))
    assert.match((await s.fails('11-members', SWAP)).text, /Cannot read the endpoints on app1/)
  })

  test(
    "while a team's name leads only to that member, but not if it leads to others too",
    slowTest(),
    async () => {
      const s = await withPods(withServers('https://etcd.corp.example:2379'))
      const resolveTo = (addresses: string) => {
        for (const name of NODES) s.on(name).openHosts = { 'etcd.corp.example': addresses }
      }
      resolveTo('10.0.0.13')
      assert.match((await s.fails('11-members', SWAP)).text, /no endpoint is left in --etcd-servers /)
      resolveTo('10.0.0.13\n10.0.0.11')
      await s.run('11-members', SWAP)
      assert.ok(isRemoved(s))
    },
  )
})

test('A dead member is replaced, although each list has only that member', slowTest(), async () => {
  const s = await withPods(manifest => overrides(OLD)(withServers(OLD)(manifest)))
  s.switchOff('10.0.0.13')
  await s.run('11-members', SWAP).catch(() => {})
  assert.ok(isRemoved(s))
})
