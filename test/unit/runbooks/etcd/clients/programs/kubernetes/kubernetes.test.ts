import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { UNITS, writeFile } from '../../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, type NodeName, newSite, SETTINGS, type Site } from '../../nodes/fixture.ts'

const CA = '/etc/kubernetes/pki/etcd/ca.crt'

const setUp = async () => {
  const site = newSite({
    'etcd.version': SETTINGS['etcd.version'],
    members: SETTINGS['members'],
    'access.production': { kubernetes: true, nodes: [ADDRESSES.app1, ADDRESSES.app2] },
  })
  await site.run('all')
  return { site, reset: site.savepoint() }
}
let shared: ReturnType<typeof setUp> | undefined

/** Two kube-apiservers that lack their CA file. */
const outdated = async () => {
  shared ??= setUp()
  const { site, reset } = await shared
  reset()
  for (const name of ['app1', 'app2'] as const) writeFile(site.on(name), CA, 'old')
  return site
}

const setFlag = (s: Site, name: NodeName, flag: string, value: string) => {
  const programs = s.on(name).programs!
  const program = programs[UNITS.apiserver]!
  const command = program.command.map(word => (word.startsWith(`--${flag}=`) ? `--${flag}=${value}` : word))
  s.on(name).programs = { [UNITS.apiserver]: { ...program, command } }
}
const restarted = (s: Site) => s.actions(/^\S+(?=: systemctl restart kube-apiserver)/)
const hasCa = (s: Site, name: NodeName) => s.textOn(name, CA) === s.inFolder('production', 'ca.crt')

describe('kube-apiserver', () => {
  test('gets its files and its flags without a restart, if its endpoints keep it from being ready', async () => {
    const s = await outdated()
    for (const name of ['app1', 'app2'] as const) {
      setFlag(s, name, 'etcd-servers', 'https://10.0.0.99:2379')
      s.on(name).worksOnlyWith = 'other endpoints'
    }
    const { exit, text } = await s.fails(`${ACCESS} --adopt`)
    assert.match(
      text,
      /app1 needs other flags.*app2 needs other flags.*--etcd-servers=https:\/\/10.0.0.11:2379,/s,
    )
    assert.deepEqual([exit, restarted(s), hasCa(s, 'app1'), hasCa(s, 'app2')], [5, [], true, true])
  })

  test('may refuse /readyz after a killed run, but only while it starts', slowTest(), async t => {
    const s = await outdated()
    s.w.onRequest(() => void (restarted(s).length && s.w.killAfter(0)))
    await assert.rejects(s.run(ACCESS))
    s.w.onRequest(() => {})
    s.w.killAfter(Number.POSITIVE_INFINITY)
    t.after(() => s.w.forge((_, __, honest) => honest))
    s.w.forge((_, query, honest) => (query.includes('readyz_status') ? '403' : honest))
    assert.match((await s.fails(ACCESS)).text, /refuses to show \/readyz/)

    s.w.forge((_, query, honest) => {
      const hasWaited = JSON.stringify(s.w.events).includes('still starts')
      return query.includes('readyz_status') && !hasWaited ? '403' : honest
    })
    await s.run(ACCESS)
    assert.deepEqual([hasCa(s, 'app1'), hasCa(s, 'app2')], [true, true])
  })

  test('keeps a CA file that another flag names, and the refusal names that flag', async () => {
    const s = await outdated()
    const ofKubernetes = '/etc/kubernetes/pki/ca.crt'
    setFlag(s, 'app1', 'etcd-cafile', ofKubernetes)
    const { text } = await s.fails(ACCESS)
    assert.match(text, new RegExp(`also uses ${ofKubernetes}, as --client-ca-file.*--etcd-cafile=${CA}`, 's'))
    assert.deepEqual([s.textOn('app1', ofKubernetes), restarted(s)], ['old', [ADDRESSES.app2]])
  })

  test('does not restart while no other node is ready', async () => {
    const s = await outdated()
    s.turnOff('app1')
    assert.match((await s.fails(ACCESS)).text, /app2 has the last kube-apiserver that is ready/)
    assert.deepEqual([restarted(s), hasCa(s, 'app2')], [[], false])
  })
})
