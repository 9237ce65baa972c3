import assert from 'node:assert/strict'
import { test } from 'node:test'
import { names, paths, type Run, runbook } from '../../../../../runbooks/etcd/index.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { simulate } from '../../../../simulation/simulation.ts'

const demo = cluster()
/** Any file that is not the running script. */
const FILE = { url: new URL('../../../../../runbooks/etcd/index.ts', import.meta.url).href }
const ABOUT = { title: 'Own', summary: '', examples: [] }
const own = (script: (run: Run) => Promise<unknown>) => runbook(FILE, ABOUT, script)

test('a runbook of one’s own refuses to start while a restore is unfinished', async () => {
  const w = simulate(demo)
  w.write('etcd2', paths.operationMarker(demo, demo.members[1]!), '{"format":1,"again":"09-restore.ts"}')
  const book = own(async () => assert.fail('the script has started'))
  await assert.rejects(w.run(book), { exit: 5, message: '09-restore is not finished on etcd2' })
})

test('only the declared options compile', async () => {
  const seen: unknown[] = []
  const book = runbook(
    FILE,
    { ...ABOUT, options: { plaintext: '', 'size BYTES': '' } },
    async ({ options }) => {
      // @ts-expect-error `npm run types` fails if this line compiles
      seen.push(options.own.has('plaintxt'))
      seen.push(options.own.has('plaintext'), options.own.get('size'))
    },
  )
  await simulate(demo).run(book, ['--plaintext', '--size', '7'])
  assert.deepEqual(seen, [false, true, '7'])
})

test('a nested runbook keeps the host limit of the runbook that includes it', async () => {
  let seen = ''
  const inner = own(async ({ members }) => (seen = names(members)))
  const middle = own(({ include }) => include(inner))
  await simulate(demo).run(own(({ include, members }) => include(middle, undefined, [members[0]!])))
  assert.equal(seen, 'etcd1')
})
