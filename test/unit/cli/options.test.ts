import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions, seconds } from '../../../lib/cli/options.ts'
import type { Problem } from '../../../lib/errors/problem.ts'

const refusal = (...argv: string[]): Problem => {
  try {
    parseOptions(argv, { options: { plaintext: '', now: '' } })
  } catch (error) {
    return error as Problem
  }
  throw new Error(`${argv.join(' ')} was taken`)
}

test('without options nothing is asked for, and the inventory is hosts.yaml', () => {
  assert.deepEqual(parseOptions([]), {
    hosts: 'hosts.yaml',
    cluster: undefined,
    limit: [],
    dryRun: false,
    yes: false,
    confirm: false,
    confirmCluster: undefined,
    wait: 0,
    allowDowntime: false,
    json: false,
    verbose: false,
    timings: false,
    help: false,
    adopt: false,
    sudoPasswordFd: undefined,
    pkiPassphraseFd: undefined,
    own: new Map(),
  })
})

test('every option is read, with a space or an equals sign, and short where there is a letter', () => {
  const read = parseOptions(
    [
      '--hosts=lab.yaml',
      '--cluster',
      'all',
      '--limit',
      'etcd1, etcd2,',
      '-n',
      '-y',
      '--wait',
      '5m',
      '--sudo-password-fd',
      '0',
      '--now',
    ],
    { options: { plaintext: '', now: '' } },
  )
  assert.equal(read.hosts, 'lab.yaml')
  assert.equal(read.cluster, 'all')
  assert.deepEqual(read.limit, ['etcd1', 'etcd2'])
  assert.equal(read.dryRun && read.yes, true)
  assert.equal(read.wait, 300)
  assert.equal(read.sudoPasswordFd, 0)
  assert.deepEqual([...read.own.keys()], ['now'])
})

test('an option of the runbook itself may take a value, once, and only there', () => {
  const options = { now: '', 'from HOST': '', 'to HOST': '' }
  const read = parseOptions(['--from', '007'], { options })
  assert.deepEqual([...read.own], [['from', '007']])
  assert.throws(() => parseOptions(['--from'], { options }), { message: '--from needs a value' })
  assert.throws(() => parseOptions(['--from=a', '--from=b'], { options }), {
    message: '--from was given twice',
  })
  assert.match(refusal('--from', 'a').message, /--from is not an option of this runbook/)
})

test('a value in brackets may be left out', () => {
  const given = (...args: string[]) =>
    parseOptions(args, { options: { now: '', 'ca [client|peer]': '' } }).own.get('ca')
  assert.deepEqual([given('--ca'), given('--ca', '--now'), given('--ca', 'peer')], ['', '', 'peer'])
  assert.equal(given('--now'), undefined)
})

test('values that look like numbers stay as they were typed', () => {
  for (const value of ['10', '007', '1e3', '0x10']) {
    assert.equal(parseOptions(['--hosts', value]).hosts, value)
    assert.equal(parseOptions([`--cluster=${value}`]).cluster, value)
    assert.deepEqual(parseOptions(['--limit', value]).limit, [value])
  }
})

const unknown: [string[], string][] = [
  [['--dryrun'], '--dryrun is not an option of this runbook; did you mean --dry-run?'],
  [['--dry_run=true'], '--dry_run=true is not an option of this runbook; did you mean --dry-run?'],
  [['-dry-run'], '-dry-run is not an option of this runbook; did you mean --dry-run?'],
  [['--host', 'x'], '--host is not an option of this runbook; did you mean --hosts?'],
  [['--plain-text'], '--plain-text is not an option of this runbook; did you mean --plaintext?'],
  [['--frobnicate'], '--frobnicate is not an option of this runbook'],
  [['etcd1'], 'etcd1 is not an option of this runbook'],
]
for (const [argv, message] of unknown)
  test(`${argv.join(' ')} is refused with the nearest right option, if one is near`, () => {
    const error = refusal(...argv)
    assert.equal(error.exit, 2)
    assert.equal(error.message, message)
  })

test('nothing after a lone -- is silently dropped', () => {
  assert.match(refusal('--', '--dry-run').message, /--dry-run is not an option/)
})

test('a value that is missing, empty, negated or given twice is refused by name', () => {
  assert.equal(refusal('--limit').message, '--limit needs a value')
  assert.equal(refusal('--hosts', '').message, '--hosts needs a value')
  assert.equal(refusal('--wait', '--yes').message, '--wait needs a value')
  assert.equal(refusal('--no-hosts').message, '--hosts needs a value')
  assert.equal(refusal('--limit', 'a', '--limit', 'b').message, '--limit was given twice')
})

test('a limit that names nobody never means everybody', () => {
  for (const limit of [',', ' ', ' , ']) assert.deepEqual(parseOptions(['--limit', limit]).limit, [limit])
})

test('a descriptor is a number', () => {
  assert.match(refusal('--sudo-password-fd', 'three').message, /three is not a number/)
})

test('a time is a number with s, m or h, seconds without', () => {
  assert.deepEqual(['90', '90s', '5m', '1h', '0'].map(seconds), [90, 90, 300, 3600, 0])
  for (const text of ['', '5 m', '1d', '-1', '1.5h', '5M'])
    assert.throws(() => seconds(text), { exit: 2 }, text)
})
