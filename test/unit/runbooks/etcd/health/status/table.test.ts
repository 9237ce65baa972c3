import assert from 'node:assert/strict'
import { test } from 'node:test'
import { layout } from '../../../../../../lib/output/screen.ts'
import { tableLines } from '../../../../../../lib/output/table.ts'
import { ago, bytes, listed } from '../../../../../../lib/util/text.ts'
import { type MemberRow, statusTable } from '../../../../../../runbooks/etcd/health/status/table.ts'

const row = (rest: Partial<MemberRow>): MemberRow => ({
  member: 'etcd1',
  role: 'leader',
  id: 'ac7bc47b8c111311',
  version: '3.5.30',
  quota: 2 * 1024 ** 3,
  dbSize: 20_480,
  certificates: [{ days: 364 }, { days: 20 }, { days: 3649 }],
  backends: { lb1: 'up', lb2: 'up' },
  backup: { ageSeconds: 70, restored: true },
  ...rest,
})
const bare: MemberRow = { member: 'etcd2', role: 'unreachable', quota: 1, certificates: [], backends: {} }

const CELLS: [Partial<MemberRow>, column: number, text: string][] = [
  [{ dbSize: 1_700_000_000 }, 4, '1.7 GB, 79 %'],
  [{ certificates: [{ days: -1 }] }, 5, 'expired'],
  [{ certificates: [{ days: 1 }] }, 5, '1 day'],
  [{ backends: { lb1: 'up', lb2: 'down' } }, 6, 'lb1 up, lb2 down'],
]
for (const [rest, column, text] of CELLS)
  test(`the status table shows "${text}"`, () => {
    assert.equal(statusTable({ members: [row(rest)] }).rows[0]?.[column], text)
  })

test('a window of 120 columns shows every column, one of 72 goes without id and version', () => {
  const event = statusTable({ members: [row({}), bare] })
  assert.deepEqual(tableLines(layout(120, false, false), event), [
    '  MEMBER  ID                VERSION  ROLE         DB     CERTIFICATE  LB  BACKUP',
    '  etcd1   ac7bc47b8c111311  3.5.30   leader       20 kB  20 days      up  1 min ago, test-restored',
    '  etcd2   –                 –        unreachable  –      –            –   –',
  ])
  assert.equal(
    tableLines(layout(72, false, false), event)[0],
    '  MEMBER  ROLE         DB     CERTIFICATE  LB  BACKUP',
  )
})

test('sizes, ages and lists are readable', () => {
  const sizes = [0, 999, 20_480, 1_100_000, 15_000_000, 2_147_483_648]
  assert.deepEqual(sizes.map(bytes), ['0 B', '999 B', '20 kB', '1.1 MB', '15 MB', '2.1 GB'])
  const ages = [5, 61, 7_300, 90_000, 200_000]
  assert.deepEqual(ages.map(ago), ['just now', '1 min ago', '2 h ago', '1 day ago', '2 days ago'])
  assert.deepEqual([['a'], ['a', 'b'], ['a', 'b', 'c']].map(listed), ['a', 'a and b', 'a, b and c'])
})
