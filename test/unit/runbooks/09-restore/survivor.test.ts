import assert from 'node:assert/strict'
import { mkdirSync, utimesSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { localBackups } from '../../../../runbooks/etcd/backup/catalog.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { lose } from '../../promises/fixture.ts'
import { restorable } from './restorable.ts'

for (const newest of ['etcd1', 'etcd2'])
  test(`of two survivors, ${newest} is restored if it has the higher revision`, async () => {
    const w = restorable(5)
    lose(w, 'etcd3', 'etcd4', 'etcd5')
    w.survivorRevisions[newest] = 10
    await w.restore(['--from-survivor'])
    await w.run(async ({ cluster }) => {
      const fetched = localBackups(cluster)[0]!
      assert.deepEqual([fetched.member, fetched.revision, w.holds(fetched)], [newest, 10, true])
    })
    assert.match(w.log.join(), /etcd1: wait_for_replay.*etcd1: [^,]*systemctl stop.*etcd1: save_survivor/)
  })

test('the copy of a survivor counts only until etcd writes to its database again', async t => {
  const { at, run, read, write } = sandbox(t)
  mkdirSync(at('data/member/snap'), { recursive: true })
  write('data/member/snap/db', 'keys')
  write('work/survivor', 'record')
  utimesSync(at('work/survivor'), 2000, 2000)
  const savedAfterWriteAt = async (time: number) => {
    utimesSync(at('data/member/snap/db'), time, time)
    await run([sh`saved_survivor ${at('data')} ${at('work')}`])
    return read('printed')
  }
  assert.deepEqual([await savedAfterWriteAt(1999), await savedAfterWriteAt(2001)], ['record', ''])
})

const page = (applied: number | string, committed: number) =>
  `etcd_server_proposals_applied_total ${applied}\netcd_server_proposals_committed_total ${committed}\n`
const RESTART = '{"level":"info","msg":"restarting local member","commit-index":1200000}'

for (const [when, unit, pages] of [
  [
    'has applied every committed entry',
    'running',
    ['', page(0, 0), page(40, 900), page(899, 900), page(900, 900)],
  ],
  ['has no quorum, and has reached the index in its log', 'running', [page(40, 0), page('1.2e+06', 0)]],
  ['has crashed', 'auto-restart', ['']],
] as const)
  test(`the wait for a survivor ends when it ${when}`, async t => {
    const { at, run, read, write } = sandbox(t)
    for (const [turn, text] of pages.entries()) write(`work/${turn}`, text)
    await run([
      sh`
        turn=0
        pause() { turn=$((turn + 1)); }
        metrics() { sed -n "$2" ${at('work')}/$turn; }
        systemctl() { echo SubState=${unit} NRestarts=0; }
        journalctl() { echo ${RESTART}; }
        wait_for_replay etcd.service 2381 >&2
        echo $turn`,
    ])
    assert.equal(read('printed'), `${pages.length - 1}\n`)
  })
