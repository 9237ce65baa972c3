import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { infoOption, optionsOf, parseOptions } from '../../../../../lib/cli/options.ts'
import { forRun } from '../../../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../../../runbooks/etcd/launcher/run-cluster.ts'
import { runbooks } from '../../../../docs/runbook-pages.ts'
import { cluster, loadBalancer } from '../../../../simulation/cluster-spec.ts'

const all = await runbooks()

/** Everything that a run checks before it contacts a host. The line starts with the number of the runbook. */
const validate = async (line: string) => {
  const [number, ...words] = line.split(' ')
  const runbook = all.find(one => one.number === number)!
  const demo = { ...cluster(), loadBalancers: [loadBalancer('lb1', '10.0.0.21')] }
  await prepare(runbook, forRun(demo), parseOptions(words, runbook))
}

const COMBINED = /cannot be combined/
const ONLY_WITH = /applies only with/
const REFUSED: [RegExp, string[]][] = [
  [COMBINED, ['05 --fetch --accept-record', '05 --accept-record --limit etcd1', '10 --rehearse --canary']],
  [COMBINED, ['14 --usage --without etcd1', '14 --usage --compare', '17 --from 10.0.0.1 --cluster demo']],
  [COMBINED, ['--keys /a', '--rehearse', '--set-up', '--again'].map(other => `09 --snapshot list ${other}`)],
  [COMBINED, ['09 --give-up --set-up', '10 --rehearse --dry-run']],
  [ONLY_WITH, ['12 --clients-updated', '16 --from http://10.0.0.1:2379 --clients-updated']],
  [ONLY_WITH, ['09 --foreign', '09 --from-survivor --again', '09 --only-deleted']],
  [/needs backup.elsewhere.pki/, ['05 --fetch']],
  [/no such host/, ['19 --without ,']],
  [/does not match/, ['04 --confirm-cluster other']],
  [
    /names no host that this runbook changes/,
    ['01', '02', '03', '04', '08'].map(one => `${one} --limit lb1`),
  ],
  [/names no host that this runbook changes/, ['07 --limit etcd1']],
]
describe('No option is ignored', () => {
  for (const [message, lines] of REFUSED)
    for (const line of lines)
      test(`${line} is exit 2`, () => assert.rejects(validate(line), { exit: 2, message }))
})

test('options that have an effect, or only answer a question, are accepted', async () => {
  for (const line of [
    '02 --limit etcd1,lb1',
    '07 --limit lb1',
    '04 --dry-run --yes --wait 1m --quiet --verbose',
    '09 --snapshot list --yes',
    '09 --give-up --without etcd1',
  ])
    await validate(line)
})

test('--version does not hide other options', () => {
  assert.equal(infoOption(['--version']), 'version')
  assert.equal(infoOption(['--yes', '--version']), undefined)
})

test('every rule names options of its runbook', () => {
  for (const runbook of all) {
    const known = optionsOf(runbook).map(([option]) => option.split(' ')[0])
    const rules = [runbook.excludes, runbook.requires].flatMap(rules => Object.entries(rules ?? {}))
    for (const option of rules.flat(2))
      assert.ok(known.includes(option.split(' ')[0]), `${runbook.name}: ${option}`)
  }
})
