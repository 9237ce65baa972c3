import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { firstFailure } from '../../../../../../lib/errors/problem.ts'
import type { Run } from '../../../../../../lib/steps/run.ts'
import { checkGuards } from '../../../../../../runbooks/etcd/launcher/exceptions.ts'
import { runbooks } from '../../../../../docs/runbook-pages.ts'
import type { Hosts } from '../../../../../simulation/simulation.ts'
import { ROWS } from './conditions.ts'

// An exception allows only what its reason says. So each exception with a condition runs to the end of its runbook.

const CONDITIONAL = (await runbooks()).flatMap(book =>
  (book.exceptions ?? []).flatMap(exception =>
    exception.when ? { book, exception, title: `${book.name} ${exception.when.text}` } : [],
  ),
)

const ON_ETCD =
  /\b((?<=systemctl )(start|stop|restart) etcd(?=\.service)|member (add|remove|promote|update)|compact|defrag|disarm|hashkv)\b/

/** Returns a function that lists the effects since now, such as `etcd1 /etc/etcd/etcd.yaml` and `etcd1 restart etcd`. */
const watch = (w: Hosts, nameOf: (machine: string) => string) => {
  const before = structuredClone(w.machines)
  w.log.length = 0
  return () => [
    ...[...w.machines].flatMap(([machine, { files }]) => {
      const old = before.get(machine)!.files
      return [...new Set([...old.keys(), ...files.keys()])]
        .filter(path => !isDeepStrictEqual(old.get(path), files.get(path)))
        .map(path => `${nameOf(machine)} ${path}`)
    }),
    ...w.log.flatMap(line => (ON_ETCD.test(line) ? `${line.split(':')[0]} ${ON_ETCD.exec(line)![0]}` : [])),
  ]
}

test('each exception with a condition has rows in conditions.ts', () => {
  const covered = Object.keys(ROWS).filter(title => ROWS[title]!.length)
  assert.deepEqual(covered.sort(), CONDITIONAL.map(({ title }) => title).sort())
})

for (const { book, exception, title } of CONDITIONAL)
  for (const { claim, given, words = [], changesOnly, thenRefuses } of ROWS[title] ?? [])
    test(`${title}: ${claim}`, async () => {
      const { w, inventory, run = () => w.run(book, words, inventory) } = await given()

      const exceptions = book.exceptions!.filter(other => other !== exception)
      const script = async (run: Run) =>
        assert.ok(
          await firstFailure(checkGuards(run, { ...book, exceptions })),
          'this row needs no exception',
        )
      await w.run({ ...book, script }, words, inventory)

      const hosts = [...inventory.members, ...inventory.loadBalancers]
      const effects = watch(w, machine => hosts.find(host => host.machine === machine)?.name ?? machine)
      await (thenRefuses ? assert.rejects(run(), { exit: 5, message: thenRefuses }) : run())
      const seen = effects()
      assert.deepEqual(
        {
          unexpected: seen.filter(effect => !changesOnly.some(pattern => pattern.test(effect))),
          missing: changesOnly.filter(pattern => !seen.some(effect => pattern.test(effect))),
        },
        { unexpected: [], missing: [] },
      )
    })
