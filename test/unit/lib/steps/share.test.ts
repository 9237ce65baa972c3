import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cluster, member } from '../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../simulation/fake-hosts.ts'
import { sandbox } from '../../simulation/sandbox.ts'

/** A host that answers each read with `found`. The probe of its share prints `printed`. */
const hostWith = async (printed: string, share?: string) => {
  const [probes, reads]: [string[], string[]] = [[], []]
  const { members } = await fakeCluster(
    cluster({}, [Object.assign(member('etcd1', '10.0.0.11'), { share })]),
    () => query => {
      const isProbe = query.includes(' stat ')
      ;(isProbe ? probes : reads).push(query)
      return isProbe ? printed : 'found'
    },
  )
  return { host: members[0]!, probes, reads }
}

test('no read that names a hanging share reaches the host', async () => {
  const { host, reads } = await hostWith('137', '/mnt/demo')
  const answers = [host.file('/mnt/demo'), host.text('/mnt/demo/a.json'), host.output("cd '/mnt/demo' && ls")]
  assert.deepEqual([await Promise.all(answers), reads], [[undefined, undefined, undefined], []])
})

test('a path that only starts like a hanging share is read without a probe', async () => {
  const { host, probes } = await hostWith('137', '/mnt/demo')
  for (const path of ['/mnt/demo2', '/mnt/demo.old', '/mnt/demo-b/a', '/mnt'])
    assert.equal(await host.text(path), 'found', path)
  assert.deepEqual(probes, [])
})

test('a share that answers, or that does not exist, does not hang', async () => {
  for (const printed of ['', '1']) {
    const { host } = await hostWith(printed, '/mnt/demo')
    assert.deepEqual([await host.shareHangs(), await host.text('/mnt/demo/a')], [false, 'found'])
  }
})

test('a host without a share gets no probe', async () => {
  const { host, probes } = await hostWith('137')
  assert.deepEqual([await host.shareHangs(), probes], [false, []])
})

test('the real probe counts only a killed stat as a hanging share', async t => {
  const { host, probes } = await hostWith('', '/mnt/demo')
  await host.shareHangs()
  const { run, stub, read } = sandbox(t)
  for (const [stat, hangs] of [
    ['echo blocks', false],
    ['exit 1', false],
    ['echo blocks; kill -KILL $$', true],
  ] as const) {
    stub('stat', stat)
    await run([{ parts: [probes[0]!.replace(/^output /, '')] }])
    assert.equal(await (await hostWith(read('printed')!, '/mnt/demo')).host.shareHangs(), hangs, stat)
  }
})
