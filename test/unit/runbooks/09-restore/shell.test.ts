import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { sha256 } from '../../../../lib/resources/files.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { stopMember } from '../../../../runbooks/etcd/service/replace-data.ts'
import { withChecksum } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { asked } from '../../../simulation/fake-members.ts'
import { call, sandbox } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'

const UNIT = 'etcd.service'

const prepare = (t: Parameters<typeof sandbox>[0]) => {
  const box = sandbox(t)
  const { at, write, stub } = box
  const inactive = 'echo inactive'
  stub('systemctl', inactive)
  stub('systemctl', inactive, 'counted')
  const reset = () => {
    rmSync(at('work'), { recursive: true, force: true })
    for (const name of ['work', 'work/data', 'work/restore', 'work/restore/data']) mkdirSync(at(name))
    write('work/data/keys', 'old')
    write('work/restore/data/keys', 'new')
    write('work/restore/data.inode', String(statSync(at('work/restore/data'), { bigint: true }).ino))
  }
  const exchange = [
    call([
      'exchange_data',
      at('work/restore/data'),
      at('work/data'),
      at('work/data.before'),
      UNIT,
      at('work/restore'),
    ]),
  ]
  return { ...box, reset, exchange }
}

test('the restored data replaces the old data, which is kept', async t => {
  const { run, read, reset, exchange } = prepare(t)
  reset()
  assert.equal((await run(exchange)).code, 0)
  assert.deepEqual([read('work/data/keys'), read('work/data.before/keys')], ['new', 'old'])
  assert.equal((await run(exchange)).code, 0, 'again')
  assert.deepEqual([read('work/data/keys'), read('work/data.before/keys')], ['new', 'old'])
})

test('a killed exchange keeps both directories, and a second try finishes it', slowTest(), async t => {
  const { run, read, reset, exchange, killedAnywhere } = prepare(t)
  const killed = await killedAnywhere(reset, exchange, async () => {
    const old = [read('work/data/keys'), read('work/data.before/keys')].filter(text => text === 'old')
    const restored = [read('work/data/keys'), read('work/restore/data/keys')].filter(text => text === 'new')
    assert.deepEqual([old.length, restored.length], [1, 1])
    assert.equal((await run(exchange)).code, 0)
    assert.deepEqual([read('work/data/keys'), read('work/data.before/keys')], ['new', 'old'])
  })
  assert.ok(killed > 3)
})

test('an empty or missing data directory is not kept', async t => {
  const { run, at, read, reset, exchange } = prepare(t)
  for (const keep of [true, false]) {
    reset()
    rmSync(at('work/data'), { recursive: true })
    if (keep) mkdirSync(at('work/data'))
    assert.equal((await run(exchange)).code, 0)
    assert.equal((await run(exchange)).code, 0, 'again')
    assert.equal(read('work/data/keys'), 'new')
    assert.deepEqual(readdirSync(at('work')).sort(), ['data', 'restore'])
  }
})

test('nothing is renamed while the unit runs, if the new name exists, or if the restored data is gone', async t => {
  const { run, at, read, reset, exchange, stub } = prepare(t)
  reset()
  mkdirSync(at('work/data.before'))
  assert.match((await run(exchange)).stderr, /already exists/)
  reset()
  rmSync(at('work/restore/data'), { recursive: true })
  assert.match((await run(exchange)).stderr, /still holds the old data/)
  rmSync(at('work/data'), { recursive: true })
  assert.match((await run(exchange)).stderr, /neither .* nor .* exists/)
  reset()
  stub('systemctl', 'echo active')
  assert.match((await run(exchange)).stderr, /runs/)
  assert.equal(read('work/data/keys'), 'old')
})

test('a copy gets its name only when it is complete', async t => {
  const { run, at } = sandbox(t)
  const sum = sha256('keys')
  for (const [bytes, name] of [
    [withChecksum('keys').subarray(0, -1), `${sum}.part`],
    [withChecksum('more'), `${sum}.part`],
    [withChecksum('keys'), `${sum}.db`],
  ] as const) {
    writeFileSync(at('sent'), bytes)
    const { code } = await run([
      sh`begin_copy ${at('work')} ${sum}`,
      sh`cat ${at('sent')} >>${at(`work/${sum}.part`)}`,
      sh`finish_copy ${at('work')} ${sum}`,
    ])
    assert.deepEqual([code === 0, readdirSync(at('work'))], [name.endsWith('.db'), [name]])
  }
})

test('a copy with a flipped bit is discarded, and is no longer the chosen backup', async t => {
  const { run, at, write } = sandbox(t)
  const sum = sha256('keys')
  for (const flipped of [undefined, 1, 20]) {
    const bytes = withChecksum('keys')
    if (flipped) bytes[flipped]! ^= 1
    writeFileSync(at(`work/${sum}.db`), bytes)
    write('work/chosen', '{}')
    const { code } = await run([call(['discard_if_damaged', at('work'), sum])])
    assert.deepEqual([code, readdirSync(at('work')).length], flipped ? [1, 0] : [0, 2])
  }
})

test('a pinned backup stays when the timer removes it, and a missing backup is reported', async t => {
  const { run, at, read, write } = sandbox(t)
  mkdirSync(at('backups'))
  write('backups/a.db', 'keys')
  const sum = sha256('keys')
  const pin = [call(['pin_backup', at('backups/a.db'), at('staging'), sum])]
  assert.equal((await run(pin)).code, 0)
  rmSync(at('backups/a.db'))
  assert.equal(read(`staging/${sum}.db`), 'keys')
  assert.equal((await run(pin)).code, 0, 'again')
  rmSync(at('staging'), { recursive: true })
  const { code, stderr } = await run(pin)
  assert.equal(code, 1)
  assert.match(stderr, /a\.db no longer exists/)
})

test('a staging directory is not removed with restored data in it', async t => {
  const { run, at } = sandbox(t)
  mkdirSync(at('work/restore/data'), { recursive: true })
  const drop = [call(['remove_staging', at('work/restore')])]
  assert.match((await run(drop)).stderr, /was not moved into place/)
  rmSync(at('work/restore/data'), { recursive: true })
  writeFileSync(at('work/restore/x.db'), '')
  assert.equal((await run(drop)).code, 0)
  assert.deepEqual(readdirSync(at('work')), [])
})

test('etcd is killed only if it does not stop in time', async t => {
  const { run, at, read, stub } = sandbox(t)
  const stop = await asked(cluster({ dataBase: at('work'), clientPort: 1, peerPort: 1 }), [], ({ members }) =>
    stopMember(members[0]!),
  )
  stub('ss', ':')
  stub('systemctl', `echo "$*" >>${at('work/calls')}`)
  assert.equal((await run([stop])).code, 0)
  assert.equal(read('work/calls'), `stop ${UNIT}\n`)
  stub('timeout', 'exit 124')
  assert.equal((await run([stop])).code, 0)
  assert.equal(read('work/calls'), `stop ${UNIT}\nkill -s KILL ${UNIT}\nstop ${UNIT}\n`)
})

for (const hadData of [true, false])
  test(
    `an exchange is undone from any point and after a kill, ${hadData ? 'with' : 'without'} previous data`,
    slowTest(),
    async t => {
      const { run, at, read, reset, killedAnywhere } = prepare(t)
      const places = ['restore', 'restore/data', 'data', 'data.before', 'data.given-up']
      const undo = [call(['undo_exchange', ...places.map(name => at(`work/${name}`))])]
      for (const renames of [0, 1, 2]) {
        const arrange = () => {
          reset()
          if (!hadData) rmSync(at('work/data'), { recursive: true })
          else if (renames > 0) renameSync(at('work/data'), at('work/data.before'))
          if (renames > 1) renameSync(at('work/restore/data'), at('work/data'))
        }
        const killed = await killedAnywhere(arrange, undo, async () => {
          assert.equal((await run(undo)).code, 0)
          assert.equal(read('work/data/keys'), hadData ? 'old' : undefined)
          assert.equal(read('work/data.given-up/keys'), 'new')
        })
        assert.ok(killed > 0)
      }
    },
  )

test('a stop waits until no process has the database open', async t => {
  const { at, run, stub, read } = sandbox(t)
  mkdirSync(at('work/member/snap'), { recursive: true })
  const database = at('work/member/snap/db')
  stub('sleep', `echo waited >${at('waited')}; flock -u 7`)
  const { code } = await run([sh`exec 7>${database}\nflock 7`, call(['wait_closed', at('work')])])
  assert.deepEqual([code, read('waited')], [0, 'waited\n'])
})
