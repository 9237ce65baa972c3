import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions, seconds } from '../../../../lib/cli/options.ts'

const runbook = { options: { plaintext: '', now: '' } }

test('without options nothing is asked for, and the inventory is hosts.yaml', () => {
  const { own: _, ...common } = parseOptions([])
  assert.deepEqual(common, {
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
    quiet: false,
    adopt: false,
    sudoPasswordFd: undefined,
    pkiPassphraseFd: undefined,
    words: [],
  })
})

test('every option is read, with a space or an equals sign, and short where there is a letter', () => {
  const words = '--hosts=lab.yaml --cluster all -n -y --wait 5m --sudo-password-fd 0 --now'.split(' ')
  const read = parseOptions([...words, '--limit', 'etcd1, etcd2,'], runbook)
  assert.equal(read.hosts, 'lab.yaml')
  assert.equal(read.cluster, 'all')
  assert.deepEqual(read.limit, ['etcd1', 'etcd2'])
  assert.equal(read.dryRun && read.yes, true)
  assert.equal(read.wait, 300)
  assert.equal(read.sudoPasswordFd, 0)
  assert.ok(read.own.has('now'))
})

test('a repeatable option keeps each value whole, and needs each', () => {
  const runbook = { options: { 'keys PREFIX': '' }, repeatable: ['keys'] }
  assert.deepEqual(parseOptions(['--keys', 'a, b', '--keys', '007'], runbook).own.all('keys'), [
    'a, b',
    '007',
  ])
  assert.deepEqual(parseOptions([], runbook).own.all('keys'), [])
  assert.throws(() => parseOptions(['--keys', 'a', '--keys', ''], runbook), {
    message: '--keys needs a value',
  })
})

test('an option of the runbook itself may take a value, once, and only there', () => {
  const options = { now: '', 'from HOST': '', 'to HOST': '' }
  const read = parseOptions(['--from', '007'], { options })
  assert.deepEqual(['now', 'from', 'to', 'hosts'].map(read.own.get), [undefined, '007', undefined, undefined])
  assert.deepEqual(parseOptions(['--to', 'a, b,'], { options }).own.list('to'), ['a', 'b'])
  assert.throws(() => parseOptions(['--from'], { options }), { message: '--from needs a value' })
  assert.throws(() => parseOptions(['--from=a', '--from=b'], { options }), {
    message: '--from was given twice',
  })
  assert.throws(() => parseOptions(['--from', 'a']), /--from is not an option of this runbook/)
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

const refused: [string[], string | RegExp][] = [
  [['--dryrun'], '--dryrun is not an option of this runbook; did you mean --dry-run?'],
  [['--dry_run=true'], '--dry_run=true is not an option of this runbook; did you mean --dry-run?'],
  [['-dry-run'], '-dry-run is not an option of this runbook; did you mean --dry-run?'],
  [['--host', 'x'], '--host is not an option of this runbook; did you mean --hosts?'],
  [['--plain-text'], '--plain-text is not an option of this runbook; did you mean --plaintext?'],
  [['--frobnicate'], '--frobnicate is not an option of this runbook'],
  [['etcd1'], 'etcd1 needs an option before it'],
  [['--limit', 'a,', 'b,', 'c', '--yes'], 'b, is not part of --limit, because a space ends its value'],
  [['--limit=10.0.0.1', '10.0.0.2'], '10.0.0.2 is not part of --limit, because a space ends its value'],
  [['--limit', 'a', 'dry-run'], /did you mean --dry-run/],
  [['--limit', 'a', '--yes', 'b'], 'b needs an option before it'],
  [['--', '--dry-run'], /--dry-run comes after --/],
  [['--version', '3.6'], /^--version takes no value/],
  [['--version=3.6'], /^--version takes no value/],
  [['--limit'], '--limit needs a value'],
  [['--hosts', ''], '--hosts needs a value'],
  [['--wait', '--yes'], '--wait needs a value'],
  [['--no-hosts'], '--no-hosts is not an option of this runbook'],
  [['--dry-run', '--no-dry-run'], '--no-dry-run is not an option of this runbook'],
  [['--constructor'], /^--constructor is not an option/],
  [['--dry-run=no'], '--dry-run takes no value'],
  [['--dry-run=false'], '--dry-run takes no value'],
  [['--dry-run', 'false'], '--dry-run takes no value'],
  [['-yn', 'false'], '--dry-run takes no value'],
  [['--yes=0'], '--yes takes no value'],
  [['-y=0'], '--yes takes no value'],
  [['-y0'], /^-y0 is not an option/],
  [['--now=later'], '--now takes no value'],
  [['--yes', '0'], '0 needs an option before it'],
  [['--wait', ''], '--wait needs a value'],
  [['--json', '--quiet'], '--json cannot be combined with --quiet'],
  [['--json', '--timings'], '--json cannot be combined with --timings'],
  [['--limit', 'a', '--limit', 'b'], '--limit was given twice'],
  [['--sudo-password-fd', 'three'], /three is not a number/],
]
for (const [words, message] of refused)
  test(`${words.join(' ')} is refused with its reason`, () =>
    assert.throws(() => parseOptions(words, runbook), { exit: 2, message }))

test('an option of Ansible, or an option without its dashes, gets a hint', () => {
  for (const [typed, meant] of [
    ['--check', '--dry-run'],
    ['-C', '--dry-run'],
    ['--diff', '--dry-run'],
    ['-i', '--hosts'],
    ['--inventory=a', '--hosts'],
    ['-l', '--limit'],
    ['--step', '--confirm'],
    ['dry-run', '--dry-run'],
    ['dryrun', '--dry-run'],
    ['—dry-run', '--dry-run'],
    ['limit=etcd1', '--limit'],
    ['check', '--dry-run'],
    ['help', '--help'],
    ['now', '--now'],
  ] as const)
    assert.throws(() => parseOptions([typed], runbook), {
      exit: 2,
      message: `${typed} is not an option of this runbook; did you mean ${meant}?`,
    })
  assert.throws(() => parseOptions(['--check'], { readOnly: true }), { message: /of this runbook$/ })
})

test('any other word may be a cluster or a host, even if it is similar to an option', () => {
  assert.throws(() => parseOptions(['test']), {
    details: {
      next: 'for a cluster, use --cluster test. For a host, use --limit test. For other options, see --help',
    },
  })
  assert.throws(() => parseOptions(['test'], { needsEveryHost: true }), {
    details: { next: 'for a cluster, use --cluster test. For other options, see --help' },
  })
})

test('an empty --limit never selects all hosts', () => {
  for (const limit of [',', ' ', ' , ']) assert.deepEqual(parseOptions(['--limit', limit]).limit, [limit])
})

test('a time is a number with s, m or h, seconds without', () => {
  assert.deepEqual(
    ['90', '90s', '5m', '1h', '0'].map(text => seconds(text)),
    [90, 90, 300, 3600, 0],
  )
  for (const text of ['', '5 m', '1d', '-1', '1.5h', '5M'])
    assert.throws(() => seconds(text), { exit: 2 }, text)
})
