import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  type ClientMachine,
  crashUnit,
  failCheck,
  stopUnit,
  UNITS,
  writeFile,
} from '../../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, SETTINGS, type Site, siteAt } from '../../nodes/fixture.ts'

const DIRECTORY = '/etc/billing/etcd'
const [KEY, NEXT] = [`${DIRECTORY}/billing.key`, `${DIRECTORY}/password.next`]
const billing = (more: object) => ({
  'access.billing': { ...(SETTINGS['access.billing'] as object), ...more },
})
const WITHOUT_OWNER = billing({ owner: undefined })

const keyOn = (s: Site) => {
  const { owner, group, mode } = s.on('app1').files.get(KEY)!
  return `${owner} ${group} ${mode}`
}
const giveKey = (m: ClientMachine, attributes: string) => {
  const [owner, group, mode] = attributes.split(' ') as [string, string, string]
  m.files.set(KEY, { ...m.files.get(KEY)!, owner, group, mode })
}
const setUser = (m: ClientMachine, more: Record<string, string>) =>
  Object.assign(m.properties![UNITS.billing]!, more)

const [OWN, ROOT] = ['billing billing 0600', 'root root 0600']
/** The case, the key before, more of its state, and the key afterwards. */
const ROWS: [string, string | undefined, (m: ClientMachine) => unknown, string][] = [
  ['a new key goes to User=', undefined, () => {}, OWN],
  ['a new key of a dynamic user goes to root', undefined, m => setUser(m, { DynamicUser: 'yes' }), ROOT],
  ['a new key without User= goes to root', undefined, m => setUser(m, { User: '' }), ROOT],
  ['a working client keeps a key of root', ROOT, () => {}, ROOT],
  ['a working client without User= keeps its key', OWN, m => setUser(m, { User: '' }), OWN],
  ['a stopped client without User= keeps its key', OWN, m => [stopUnit(m), setUser(m, { User: '' })], OWN],
  [
    'a working client keeps the access of its group',
    'root billing 0644',
    m => setUser(m, { User: '' }),
    'root billing 0640',
  ],
  ['a key that all users can read goes to User=', 'root root 0644', () => {}, OWN],
  ['a crashing client gets its key', ROOT, m => crashUnit(m), OWN],
  ['a client between two crashes gets its key', ROOT, m => crashUnit(m, UNITS.billing, { isUp: true }), OWN],
]

describe('Without owner,', () => {
  for (const [title, before, prepare, after] of ROWS)
    test(title, async () => {
      const s = await siteAt()
      before ? giveKey(s.on('app1'), before) : s.on('app1').files.delete(KEY)
      prepare(s.on('app1'))
      await s.run(ACCESS, WITHOUT_OWNER)
      assert.equal(keyOn(s), after)
      assert.deepEqual(s.actions(), before ? [] : ['app1 restart billing'])
    })

  test('a key keeps an owner that has only a number', async () => {
    const s = await siteAt()
    giveKey(s.on('app1'), 'UNKNOWN UNKNOWN 0600')
    assert.equal(await s.run(`${ACCESS} --dry-run`, WITHOUT_OWNER), 0)
  })

  test('the failure of a client that did not work names owner', async () => {
    const s = await siteAt()
    s.on('app1').files.delete(KEY)
    failCheck(s.on('app1'))
    const { text } = await s.fails(ACCESS, billing({ owner: undefined, check: 'true' }))
    assert.match(text, /cannot read its key, set access\.billing\.owner/)
  })
})

test('A wrong owner does not take the key from a working unit', async () => {
  const s = await siteAt()
  const { exit, text } = await s.fails(ACCESS, billing({ owner: 'root' }))
  assert.deepEqual([exit, keyOn(s)], [5, OWN])
  assert.match(text, /runs as billing.*set access\.billing\.owner to billing/s)
})

describe('The temporary password file', () => {
  test('is gone after a password change', slowTest(), async () => {
    const s = await siteAt()
    const edit = billing({ httpGateway: true })
    await s.run(ACCESS, edit)
    await s.run(`${ACCESS} --new-password billing`, edit)
    assert.match(s.w.log.join(), /put_file \S+password\.next/)
    assert.deepEqual([s.textOn('app1', NEXT), s.textOn('app2', NEXT)], [undefined, undefined])
  })

  for (const path of [NEXT, `${NEXT}.before`])
    test(`is removed without a restart: ${path}`, async () => {
      const s = await siteAt()
      writeFile(s.on('app1'), path, 'secret')
      await s.run(ACCESS)
      assert.equal(s.textOn('app1', path), undefined)
      assert.deepEqual(s.actions(/keep_old/), [])
    })
})
