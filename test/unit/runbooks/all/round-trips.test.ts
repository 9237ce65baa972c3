import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import all from '../../../../runbooks/all.ts'
import { simulatedUsers } from '../../../simulation/clients.ts'
import type { More } from '../../../simulation/simulation.ts'
import { emptyHosts } from '../../promises/fixture.ts'

/** A network that holds back all answers until the run has sent what it can. Each such wait is one round trip. */
const slowNetwork = () => {
  const trips: string[][] = []
  let answers: Promise<void> | undefined
  const wait = async () => {
    trips.push([])
    for (let turn = 0; turn < 5; turn++) await setImmediate()
    answers = undefined
  }
  const send = async <T>(request: string, answer: Promise<T>) => {
    answers ??= wait()
    trips.at(-1)!.push(request)
    return (await Promise.all([answer, answers]))[0]
  }
  const network: More['network'] = connection => ({
    ...connection,
    lock: holder => send(`lock ${connection.name}`, connection.lock(holder)),
    query: queries => send(`read ${connection.name}`, connection.query(queries)),
    run: request => send(`run ${connection.name}`, connection.run(request)),
  })
  return { trips, network }
}

const { trips, network } = slowNetwork()
const w = emptyHosts([], { ...simulatedUsers().hooks, network })
const onMembers = (request: string) => w.demo.members.map(({ name }) => `${request} ${name}`)

test('a new cluster stays within its round trips', async () => {
  await w.run(all)
  assert.ok(trips.length <= 121, `${trips.length} round trips`)
})

// The ssh login takes nine more, the start of the session one, and its end one.
test('a run with nothing to do takes two round trips, and each host gets its lock first', async () => {
  trips.length = 0
  assert.equal(await w.run(all), 0)
  assert.equal(trips.length, 2, trips.join('\n'))
  assert.deepEqual(trips[0]!.slice(0, 3), onMembers('lock'))
  assert.deepEqual(
    trips.map(requests => requests.filter(one => !one.startsWith('lock')).sort()),
    [onMembers('read'), onMembers('read')],
  )
})

test('a run that has waited for the lock finds the changes of the other run', async () => {
  w.lockedBy.set('etcd2', 'another run')
  const changes = w.run(all, ['--wait', '1m'])
  while (!w.events.some(event => JSON.stringify(event).includes('another run'))) await setImmediate()
  w.on('etcd1').files.delete('/etc/profile.d/etcd.sh')
  w.lockedBy.clear()
  assert.equal(await changes, 1)
})
