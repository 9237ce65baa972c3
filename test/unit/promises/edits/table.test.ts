import assert from 'node:assert/strict'
import { test } from 'node:test'
import upgrade from '../../../../runbooks/10-upgrade.ts'
import all from '../../../../runbooks/all.ts'
import { inventory } from '../../../../runbooks/etcd/inventory/schema/inventory.ts'
import { assertFirewallFits, assertWorks } from '../../../simulation/all-settings.ts'
import { sampleOf } from '../../../simulation/kill.ts'
import { textOf } from '../../project/docs/files.ts'
import { findingsOf } from '../../runbooks/etcd/launcher/guards/fixture.ts'
import { clusterWith, editOf, needsOf, titleOf } from './fixture.ts'
import { type Applied, ROWS, type Row, type Settings } from './rows.ts'

// Each key of the inventory changes on a running cluster. all.ts applies it, or names the way, or the key has no effect.
// All rows take two minutes, so they need KILL_AT=all. Otherwise the former faults and a sample run.

type Schema = {
  description?: string
  properties?: Record<string, Schema>
  additionalProperties?: Schema
  anyOf?: Schema[]
}

/** Each key that has no keys below it, with the descriptions of its sections and its own. `*` is a name. */
const keysIn = (schema: Schema, path: string[] = [], above: string[] = []): [string, string[]][] => {
  const { properties = {}, additionalProperties: named } = schema.anyOf?.at(-1) ?? schema
  const children = Object.entries(named ? { '*': named } : properties)
  const descriptions = [...above, schema.description ?? '']
  if (!children.length) return [[path.join('.').replace('clusters.*.', ''), descriptions]]
  return children.flatMap(([name, child]) => keysIn(child, [...path, name], descriptions))
}
// `jobs` changes no cluster.
const KEYS = new Map(keysIn(inventory.json).filter(([key]) => !key.startsWith('jobs.')))
const keyOf = ({ key }: Row) => key.replace(/^(members|loadBalancers|access)\.\w+/, '$1.*')
const EXAMPLE = textOf('hosts.example.yaml').replace(/\n *# /g, ' ')

test('each key of the schema has a row', () => {
  assert.ok(KEYS.has('members.*.ssh.port'))
  assert.deepEqual(
    [...KEYS.keys()].filter(key => !ROWS.map(keyOf).includes(key)),
    [],
  )
})

const without = (lines: string[], others: string[]) => {
  const known = new Set(others)
  return lines.filter(line => !known.has(line))
}

async function isApplied(row: Row, { adds, removes, leaves, needs, warns, isUpgrade }: Applied) {
  const { w, inventory, run, refusal, look, before } = await clusterWith(row.given)
  const words = needs ? [needs] : []
  const findings = await findingsOf(w, inventory())
  assert.deepEqual(
    findings.filter(finding => finding.startsWith('fail')),
    [],
  )
  w.onRequest(() => assertFirewallFits(w.machines))
  const apply = async (edit: Settings) => {
    await run(all, edit, ...words)
    assertWorks(w.machines)
    assert.equal(await run(all, edit), 0, 'the second run changes something')
    return look()
  }

  if (needs) assert.match(await refusal(all, editOf(row)), new RegExp(`all.ts ${needs}`))
  assert.ok(await run(all, editOf(row), '--dry-run', ...words), 'the dry run finds no change')
  assert.deepEqual(w.log, [])

  const after = await apply(editOf(row))
  assert.deepEqual(
    without(await findingsOf(w, inventory(editOf(row))), findings).filter(finding => !warns?.test(finding)),
    [],
  )
  const assertOnlyIn = (lines: string[], others: string[], pattern?: RegExp) => {
    if (!pattern) return
    assert.ok(
      lines.some(line => pattern.test(line)),
      `no line matches ${pattern}`,
    )
    assert.deepEqual(
      others.filter(line => pattern.test(line)),
      [],
    )
  }
  assert.ok(adds ?? removes, 'the row expects nothing')
  assertOnlyIn(after, before, adds)
  assertOnlyIn(before, after, removes)

  if (isUpgrade) await run(upgrade, {}, '--back')
  const back = await apply({})
  assert.deepEqual(
    without(back, before).filter(line => !leaves?.test(line)),
    [],
  )
  assert.deepEqual(without(before, back), [])
}

async function isRefused(row: Row, names: RegExp) {
  const { w, run, refusal } = await clusterWith(row.given)
  assert.match(await refusal(all, editOf(row), '--dry-run'), names)
  assert.match(await refusal(all, editOf(row)), names)
  assert.deepEqual(w.log, [])
  assert.equal(await run(all), 0)
}

async function setsUpClient(row: Row, expected: RegExp) {
  const { w, run } = await clusterWith(row.given)
  w.logins.length = 0
  // The simulation has no nodes.
  await run(all, editOf(row)).catch(error => assert.match(error.message, /^10\.0\.0\.41\S* is off/))
  assert.match([...w.log, ...w.logins].join('\n'), expected)
}

async function hasNoEffect(row: Row) {
  const { run } = await clusterWith(row.given)
  assert.equal(await run(all, editOf(row)), 0)
}

test('hosts.example.yaml marks each key that has no effect', () => {
  const isMarked = (row: Row, sentence: string) =>
    KEYS.get(keyOf(row))!.some(text => text.includes(sentence) && EXAMPLE.includes(text))
  assert.deepEqual(
    ROWS.filter(row => 'says' in row && !isMarked(row, row.says)),
    [],
  )
})

const FORMER_FAULTS = ['etcd.clientPort', 'install.bin', 'monitoring.textfiles', 'hostsFile']
const sample = sampleOf(ROWS, 60)

for (const row of ROWS.filter(row => FORMER_FAULTS.includes(row.key) || sample.includes(row)))
  if ('names' in row)
    test(`all.ts names the way to ${titleOf(row)}`, needsOf(row), () => isRefused(row, row.names))
  else if ('setsUp' in row)
    test(`all.ts sets up the client of ${titleOf(row)}`, () => setsUpClient(row, row.setsUp))
  else if ('says' in row) test(`nothing changes for ${titleOf(row)}`, needsOf(row), () => hasNoEffect(row))
  else test(`all.ts applies and takes back ${titleOf(row)}`, needsOf(row), () => isApplied(row, row))
