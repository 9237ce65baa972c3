import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { host } from '../../../../simulation/backups.ts'
import { moments } from '../../../../simulation/kill.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const CHANGING = ['mkdir', 'rm', 'mv', 'sync', 'od', 'sort', 'timeout']
const OLD = ['20200101T000000Z', '20200102T000000Z']

/** Programs that kill the backup before the call whose number is in the file `kill`. */
const killable = (when: 'before' | 'after') => {
  const box = host({ keepHourly: 2, keepDaily: 1 })
  const at = (name: string) => join(box.place, name)
  for (const name of CHANGING) {
    const kill = `[ "$n" != "$(cat ${at('kill')})" ] || kill -9 "$(cat ${at('pid')})"`
    box.tool(
      name,
      `{ flock 7; read -r n <&7; echo $((n += 1)) >${at('count')}; } 7<${at('count')}
${when === 'before' ? `${kill}\n[ "$n" != "$(cat ${at('kill')})" ] || exit 1\nexec /usr/bin/env PATH=/usr/bin:/bin ${name} "$@"` : `PATH=/usr/bin:/bin ${name} "$@"; code=$?\n${kill}\nexit "$code"`}`,
    )
  }
  const body = readFileSync(box.script, 'utf8')
  writeFileSync(
    box.script,
    body.replace('\n', () => `\necho $$ >${at('pid')}\n`),
  )
  return {
    ...box,
    calls: () => Number(readFileSync(at('count'), 'utf8')),
    killAt: (call: number) => {
      writeFileSync(at('count'), '0')
      writeFileSync(at('kill'), String(call))
      return box.run()
    },
  }
}

for (const when of ['before', 'after'] as const)
  test(
    `killed ${when} any of its commands, the next run finds all old backups whole and completes`,
    slowTest(),
    () => {
      const whole = killable(when)
      for (const stamp of OLD) whole.seed(stamp)
      assert.equal(whole.killAt(0).status, 0)
      assert.ok(whole.calls() > 15, `only ${whole.calls()} commands were seen`)
      for (const call of moments(whole.calls(), 9).map(at => at + 1)) {
        const { seed, killAt, files } = killable(when)
        for (const stamp of OLD) seed(stamp)
        const killed = killAt(call)
        assert.equal(killed.signal, 'SIGKILL', `call ${call}: ${killed.stderr}`)
        const left = files()
        for (const name of left.filter(one => one.endsWith('.json')))
          assert.ok(left.includes(name.replace('json', 'db')), `call ${call} left ${name} alone`)
        let next = killAt(0)
        // A child of the killed backup may still hold the lock.
        while (next.status === 75) next = killAt(0)
        assert.equal(next.status, 0, `call ${call}: ${next.stderr}`)
        const after = files()
        assert.ok(!after.includes('.working'), `call ${call}`)
        assert.equal(after.length % 2, 0, `call ${call}: ${after}`)
        // Two hours and a day are kept: the new one and both old ones, unless the killed one took the place of one.
        assert.ok(after.includes(`demo-etcd1-${OLD[1]}.db`), `call ${call}: ${after}`)
      }
    },
  )

test('a power cut leaves no damaged backup: each file is synced before its rename, and the manifest is last', () => {
  const { run, tool, place } = host()
  const calls = join(place, 'calls')
  for (const name of ['sync', 'mv']) tool(name, `echo "${name} $*" >>${calls}; exec /bin/${name} "$@"`)
  assert.equal(run().status, 0)
  assert.match(
    readFileSync(calls, 'utf8'),
    /^sync (\S+) (\S+)\nmv \1 \S+\.db\nsync \.\nmv \2 \S+\.json\nsync \.$/m,
  )
})
