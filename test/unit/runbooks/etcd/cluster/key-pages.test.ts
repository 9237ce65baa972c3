import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { sha256 } from '../../../../../lib/resources/files.ts'
import { type Script, sh } from '../../../../../lib/steps/script.ts'
import { linesOf } from '../../../../../lib/util/text.ts'
import { keyRange } from '../../../../../runbooks/tasks/09-restore/keys.ts'
import { sampleOf } from '../../../../simulation/kill.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const ETCDCTL = fileURLToPath(new URL('../../../../simulation/key-range.pl', import.meta.url))
const PAGE = 8
const many = (key: (at: number) => string) => Array.from({ length: 400 }, (_, at) => key(at))

/** Runs a script on these keys, which are in Latin-1. `largeCounts` is how often etcd counted most of the keys. */
const read = async (t: TestContext, keys: string[], script: (directory: string) => Script) => {
  const box = sandbox(t)
  const inHex = keys.map(key => Buffer.from(key, 'latin1').toString('hex'))
  box.write('keys', `${inHex.sort().join('\n')}\n`)
  const stub = sh`etcdctl_at() { perl ${ETCDCTL} "$@"; }`
  assert.deepEqual(await box.run([stub, script(box.directory)], { KEYS: box.at('keys') }), {
    code: 0,
    stderr: '',
  })
  return { box, largeCounts: linesOf(box.read('keys.counted')).filter(count => Number(count) > 200).length }
}

const ODD = [
  '\0',
  '/',
  '/a',
  '/a/\xff',
  '/a/\xff\xff\xff\xff',
  '/a/"\\ ',
  '/a0',
  '/b/\xff\x01',
  '\xff',
  '\xff\xffabc',
]

const KINDS = Object.entries({
  numbers: many(at => `/a/orders/${String(at).padStart(8, '0')}`),
  hashes: many(at => `/a/${sha256(String(at))}`),
  bytes: many(at => `/a/\0\0${String.fromCharCode(255 - (at % 20), 255 - Math.floor(at / 20))}`),
})

for (const [kind, keys] of sampleOf(KINDS, 3, 2)) {
  const all = [...keys, ...ODD]

  test(`H5: --usage reads each key once, and etcd rarely counts them all: ${kind}`, slowTest(), async t => {
    const { box, largeCounts } = await read(t, all, () => sh`key_sizes ${PAGE} etcdctl_at 3>/dev/null`)
    const lines = linesOf(box.read('printed'))
    assert.deepEqual(
      [lines.length, new Set(lines).size, lines.at(-1)],
      [all.length + 1, all.length + 1, 'end'],
    )
    assert.ok(largeCounts < 15, `${largeCounts} large counts`)
  })

  test(
    `H4: --keys compares each key of its prefix once, and etcd rarely counts them all: ${kind}`,
    slowTest(),
    async t => {
      const { box, largeCounts } = await read(
        t,
        all,
        directory => sh`compare_keys ${directory} url 2 ${PAGE} 1 1 keep '' ${keyRange('/a/')} /a/`,
      )
      const lines = linesOf(box.read('unchanged'))
      assert.deepEqual([lines.length, new Set(lines).size], [keys.length + 3, keys.length + 3])
      assert.ok(largeCounts < 15, `${largeCounts} large counts`)
    },
  )
}

test('a long read says how long it will take', async t => {
  const box = sandbox(t)
  await box.run([sh`start_clock; started=$((started - 30)); report_keys 1000 10500`])
  assert.equal(box.read('printed'), 'read 1000 of 10500 keys, about 5 min left\n')
})
