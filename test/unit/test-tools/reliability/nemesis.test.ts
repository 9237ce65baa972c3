import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Event } from '../../../../lib/output/events.ts'
import { certificates } from '../../../reliability/nemeses/certificates.ts'
import { clocks } from '../../../reliability/nemeses/clocks.ts'
import { connections } from '../../../reliability/nemeses/connections.ts'
import { crashes } from '../../../reliability/nemeses/crashes.ts'
import { disks } from '../../../reliability/nemeses/disks.ts'
import { downloads, saying } from '../../../reliability/nemeses/downloads.ts'
import { takeover } from '../../../reliability/nemeses/failover.ts'
import { memory } from '../../../reliability/nemeses/memory.ts'
import { complaints } from '../../../reliability/nemeses/nemesis.ts'
import { partitions } from '../../../reliability/nemeses/partitions.ts'
import { quota } from '../../../reliability/nemeses/quota.ts'
import { recovery } from '../../../reliability/nemeses/recovery.ts'
import { restores } from '../../../reliability/nemeses/restores.ts'
import { services } from '../../../reliability/nemeses/services.ts'
import { snapshots } from '../../../reliability/nemeses/snapshots.ts'
import { upgrades } from '../../../reliability/nemeses/upgrades.ts'
import { outputOf, type RunResult } from '../../../reliability/run.ts'
import { withSettings } from '../../../reliability/testbed.ts'

const error = (details: object): Event => ({ event: 'error', exit: 1, message: 'etcd2 failed', details })
const ended = (exit: number | null, ...events: Event[]): RunResult => ({ exit, events, stderr: '' })
const whole = { host: 'etcd2', state: 'nothing was changed', next: 'run it again' }

test('an allowed exit code with complete output passes', () => {
  const nemesis = { exits: [0, 1], says: [/etcd2/] }
  assert.deepEqual(complaints(nemesis, ended(0)), [])
  assert.deepEqual(complaints(nemesis, ended(1, error(whole))), [])
})

test('a wrong exit code is reported, and so is missing text, state or advice', () => {
  assert.match(complaints({ exits: [0] }, ended(1, error(whole)))[0]!, /ended with 1, not with 0/)
  assert.match(complaints({ exits: [1], says: [/disk/] }, ended(1, error(whole)))[0]!, /nothing of \/disk\//)
  assert.equal(complaints({ exits: [1] }, ended(1, error({ host: 'etcd2' }))).length, 2)
  assert.match(complaints({ exits: [1] }, ended(1))[0]!, /no error and no status/)
})

test('the text of a run includes errors, warnings, findings and their advice', () => {
  const text = outputOf(ended(1, { event: 'warning', message: 'beware' }, error(whole)))
  assert.equal(text, 'beware\netcd2 failed\nhost: etcd2\nstate: nothing was changed\nnext: run it again')
})

test('settings go under etcd: of the inventory', () => {
  assert.equal(
    withSettings('    etcd:\n      version: 1\n', ['a: 1']),
    '    etcd:\n      a: 1\n      version: 1\n',
  )
  assert.throws(() => withSettings('clusters:\n', ['a: 1']), /no etcd:/)
})

const tables = [
  [...certificates, ...clocks, ...downloads, ...snapshots('demo')],
  [...connections, ...crashes, ...partitions, ...recovery],
  [...disks, ...memory, ...quota, ...restores('demo'), ...services],
  [...takeover, ...upgrades],
].flat()

test('nemeses have unique ids', () => {
  const ids = tables.map(({ id }) => id)
  assert.deepEqual(
    ids.filter((id, at) => ids.indexOf(id) !== at),
    [],
  )
})

test('a nemesis that expects a failure also expects a message', () => {
  const silent = tables.filter(({ exits, says }) => !exits.some(exit => exit === 0 || exit === null) && !says)
  assert.deepEqual(
    silent.map(({ id }) => id),
    [],
  )
})

test('the fake etcd prints its version, and does not start', () => {
  assert.match(saying('3.5.99'), /^#!\/bin\/sh\n.*etcd Version: 3\.5\.99/)
  assert.match(saying('3.5.99'), /exit 1\n$/)
})
