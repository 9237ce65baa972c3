import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { call, sandbox } from '../shell/sandbox.ts'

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
  }
  const exchange = [
    call(['exchange', at('work/restore/data'), at('work/data'), at('work/data.before'), UNIT]),
  ]
  return { ...box, reset, exchange }
}

test('restored data takes the place of the old, which is kept', async t => {
  const { run, read, reset, exchange } = prepare(t)
  reset()
  assert.equal((await run(exchange)).code, 0)
  assert.deepEqual([read('work/data/keys'), read('work/data.before/keys')], ['new', 'old'])
  assert.equal((await run(exchange)).code, 0, 'again')
  assert.deepEqual([read('work/data/keys'), read('work/data.before/keys')], ['new', 'old'])
})

test('killed anywhere, both are there in one piece, and the same again finishes it', async t => {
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

test('a directory that is empty, or not there, leaves nothing to keep', async t => {
  const { run, at, read, reset, exchange } = prepare(t)
  for (const keep of [true, false]) {
    reset()
    rmSync(at('work/data'), { recursive: true })
    if (keep) mkdirSync(at('work/data'))
    assert.equal((await run(exchange)).code, 0)
    assert.equal(read('work/data/keys'), 'new')
    assert.deepEqual(readdirSync(at('work')).sort(), ['data', 'restore'])
  }
})

test('nothing is renamed while the unit runs, over what was kept before, or when the restored data is gone', async t => {
  const { run, at, read, reset, exchange, stub } = prepare(t)
  reset()
  mkdirSync(at('work/data.before'))
  assert.match((await run(exchange)).stderr, /is there already/)
  reset()
  rmSync(at('work/restore/data'), { recursive: true })
  rmSync(at('work/data'), { recursive: true })
  assert.match((await run(exchange)).stderr, /neither .* nor .* is there/)
  reset()
  stub('systemctl', 'echo active')
  assert.match((await run(exchange)).stderr, /runs/)
  assert.equal(read('work/data/keys'), 'old')
})

test('a copy gets its name only once all of it has arrived, and a second try begins anew', async t => {
  const { run, at, read } = sandbox(t)
  const sha256 = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad'
  const staging = at('work/restore')
  const chunk = (offset: number, text: string) =>
    call(['receive_chunk', staging, sha256, String(offset)], text)
  const complete = call(['complete_copy', staging, sha256])
  assert.equal((await run([chunk(0, 'a'), complete])).code, 1)
  assert.equal((await run([chunk(5, 'c')])).code, 1)
  assert.equal(existsSync(`${staging}/${sha256}.db`), false)
  assert.equal((await run([chunk(0, 'ab'), chunk(2, 'c'), complete])).code, 0)
  assert.equal(read(`work/restore/${sha256}.db`), 'abc')
})

test('a staging directory is not dropped with restored data in it', async t => {
  const { run, at } = sandbox(t)
  mkdirSync(at('work/restore/data'), { recursive: true })
  const drop = [call(['drop_staging', at('work/restore')])]
  assert.match((await run(drop)).stderr, /was not put into its place/)
  rmSync(at('work/restore/data'), { recursive: true })
  writeFileSync(at('work/restore/x.db'), '')
  assert.equal((await run(drop)).code, 0)
  assert.deepEqual(readdirSync(at('work')), [])
})

test('an etcd that does not end when it is told to is killed, and no other', async t => {
  const { run, at, read, stub } = sandbox(t)
  const stop = call(['stop_member', UNIT, at('work/data'), '1'])
  stub('ss', ':')
  stub('systemctl', `echo "$*" >>${at('work/calls')}`)
  assert.equal((await run([stop])).code, 0)
  assert.equal(read('work/calls'), `stop ${UNIT}\n`)
  stub('timeout', 'exit 124')
  assert.equal((await run([stop])).code, 0)
  assert.equal(read('work/calls'), `stop ${UNIT}\nkill -s KILL ${UNIT}\nstop ${UNIT}\n`)
})

for (const hadData of [true, false])
  test(`an exchange is undone from any point and after a kill, ${hadData ? 'with' : 'without'} previous data`, async t => {
    const { run, at, read, write, reset, killedAnywhere } = prepare(t)
    const places = ['restore', 'restore/data', 'data', 'data.before', 'data.given-up']
    const undo = [call(['undo_exchange', ...places.map(name => at(`work/${name}`))])]
    for (const renames of [0, 1, 2]) {
      const arrange = () => {
        reset()
        write('work/restore/data.inode', String(statSync(at('work/restore/data'), { bigint: true }).ino))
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
  })

test('a member without previous data is neither enabled nor started', async t => {
  const { run, at, stub } = prepare(t)
  stub('systemctl', 'exit 1')
  assert.equal((await run([call(['start_previous', UNIT, at('none'), at('none/wal'), '2381'])])).code, 0)
})
