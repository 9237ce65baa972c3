import assert from 'node:assert/strict'
import { test } from 'node:test'
import { format, inspect } from 'node:util'
import * as fc from 'fast-check'
import { nearest } from '../../../../lib/errors/did-you-mean.ts'
import { EXIT, type ExitCode, worst } from '../../../../lib/errors/exit-codes.ts'
import { failed, Problem, toProblem } from '../../../../lib/errors/problem.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { anyCodePoint } from '../../../simulation/code-points.ts'

test('a secret shows itself nowhere but when it is revealed', async () => {
  await fc.assert(
    fc.property(
      // Its first letter appears nowhere else in the output.
      fc.string({ unit: anyCodePoint, minLength: 8 }).map(text => `§${text}`),
      text => {
        const secret = new Secret(text)
        const holder = { secret, list: [secret], map: new Map([['key', secret]]) }
        const error = failed(`not with ${secret}`, { output: String(secret) })
        const shown = [
          `${secret}`,
          `${'x'}${secret}`,
          JSON.stringify(holder),
          inspect(holder, { depth: 9, showHidden: true }),
          inspect(secret, { customInspect: false, showHidden: true }),
          format('%s %o %O %j', secret, secret, secret, secret),
          error.message,
          JSON.stringify(error.details),
          inspect(error),
          Object.values(secret).join(),
          JSON.stringify(structuredClone({ ...secret })),
        ].join('\n')
        assert.ok(!shown.includes(text) && !shown.includes(Buffer.from(text).toString('base64')), shown)
        assert.equal(secret.reveal().toString(), Buffer.from(text).toString())
      },
    ),
  )
})

test('of several exit codes the one that wants most care wins', () => {
  const order: ExitCode[] = [130, 5, 1, 3, 4, 2, 10, 0]
  for (const [index, code] of order.entries()) assert.equal(worst(order.slice(index).reverse()), code)
  assert.equal(worst([]), 0)
  assert.deepEqual(new Set(Object.values(EXIT)), new Set(order))
})

test('an error carries its exit code and what to do', () => {
  const error = failed('It broke', { next: 'mend it' })
  assert.ok(error instanceof Problem && error instanceof Error)
  assert.deepEqual(
    [error.exit, error.message, error.details.next, error.name],
    [1, 'It broke', 'mend it', 'Problem'],
  )
})

test('the nearest word is found across a slip, and none where nothing is near', () => {
  const known = ['members', 'loadBalancers', 'backup']
  assert.equal(nearest('member', known), 'members')
  assert.equal(nearest('LOADBALANCER', known), 'loadBalancers')
  assert.equal(nearest('bakcup', known), 'backup')
  assert.equal(nearest('firewall', known), undefined)
  for (const word of known) assert.equal(nearest(word, known), word)
})

test('an unexpected error becomes a Problem, and a Problem is unchanged', () => {
  const ours = failed('it broke', { host: 'etcd1' })
  assert.equal(toProblem(ours), ours)
  assert.deepEqual([toProblem('thrown').exit, toProblem('thrown').message], [EXIT.failed, 'thrown'])
  assert.match(toProblem(new TypeError('x')).details.output ?? '', /^at .*problem\.test\.ts/)
})
