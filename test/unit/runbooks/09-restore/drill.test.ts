import assert from 'node:assert/strict'
import { readdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { backupTimer } from '../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { Killed } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { stopAll } from '../../promises/fixture.ts'
import { settings } from '../etcd/backup/restic/fake-restic.ts'
import { CLIENTS } from '../etcd/clients/programs.ts'
import { withClients } from './with-clients.ts'

/** What would reach production's clients or repositories. */
const HARMFUL = /patroni|Restart|Hand out|"runbook":"(all|08-backup|13-client-access)"/i

/** The client folders have other endpoints than the inventory. */
const prepared = async (hasRestic = true) => {
  const w = await withClients(CLIENTS)
  stopAll(w)
  w.cluster.backup = Object.assign({ ...w.cluster.backup }, { elsewhere: hasRestic ? settings() : undefined })
  const access = `${w.cluster.pki.directory}/access`
  writeFileSync(`${access}/billing/etcdctl.env`, 'ETCDCTL_ENDPOINTS=https://10.9.0.11:2379')
  const remarks = () => w.events.filter(({ event }) => event === 'warning' || event === 'note')
  return {
    w,
    folders: () => readdirSync(access),
    printed: () => JSON.stringify([w.asked, remarks(), w.next()]),
  }
}
const savedAt = (address: string) => ['--snapshot', snapshotOf(Number(address.slice(-2)), { address }).path]

test(
  'a drill applies access, but changes no client folder, and has no advice for production',
  slowTest(),
  async () => {
    for (const isKilled of [false, true]) {
      const { w, folders, printed } = await prepared()
      const before = folders()
      const drill = () => w.restore([...savedAt('10.9.0.11'), '--set-up'])
      if (isKilled) {
        w.onRequest(() => w.log.some(line => line.includes('exchange_data')) && w.killAfter(0))
        await assert.rejects(drill(), Killed)
        w.onRequest(() => {})
        w.killAfter(Number.POSITIVE_INFINITY)
      }
      await (isKilled ? w.restore([]) : drill())
      assert.doesNotMatch(printed(), HARMFUL)
      assert.match(adviceText(w.next()), /If they replace lost machines/)
      assert.deepEqual([folders(), w.etcd.on], [before, true])
    }
  },
)

test(
  'a restore at an address of the snapshot, without --set-up or restic, or in a cluster with backups has all steps',
  slowTest(),
  async () => {
    for (const [address, words, hasRestic, hasTimer = false] of [
      ['10.0.0.12', ['--set-up'], true],
      ['10.9.0.11', [], true],
      ['10.9.0.11', ['--set-up'], true, true],
      ['10.9.0.11', ['--set-up'], false],
    ] as const) {
      const { w, printed } = await prepared(hasRestic)
      if (hasTimer) w.write('etcd1', `/etc/systemd/system/${backupTimer}`, '')
      await w.restore([...savedAt(address), ...words])
      assert.match(printed(), /Stop Patroni on every replica.*billing.*systemctl restart patroni/)
    }
  },
)
