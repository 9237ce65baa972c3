import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { checkpoint } from '../../../lab/checkpoint.ts'
import { diskOf } from '../../../lab/disk.ts'
import { labPaths } from '../../../lab/paths.ts'
import { existing } from '../../../lab/state.ts'
import type { TestLab } from '../../lab.ts'
import { mustRun } from '../../run.ts'
import { shell, testbedOf } from '../../testbed.ts'
import { dataOf } from '../lab/faults.ts'
import { STOP } from './accidents.ts'
import type { InventoryChange } from './plan.ts'

const BEFORE: Record<InventoryChange, (inventory: string) => string> = {
  'backup directory': text => `${text}    backup: { directory: /var/backups/etcd-old }\n`,
  'two new members': text => text.replace(/^ +etcd[45]: .*\n/gm, ''),
}

/** Provides the path of the inventory from before a change. Without a change, that is the current inventory. */
export const withInventory = async <T>(
  lab: TestLab,
  change: InventoryChange | undefined,
  use: (path: string) => Promise<T>,
): Promise<T> => {
  if (!change) return use(lab.inventory)
  const path = labPaths(`${lab.name}.old`).inventory
  writeFileSync(path, BEFORE[change](readFileSync(lab.inventory, 'utf8')))
  return use(path).finally(() => rmSync(path))
}

/** The options of `lab up`. */
export const labFlags = (size: number): string[] => ['--lbs', '0', '--members', `${size}`]

/** Sets up a cluster with the old inventory, applies the current inventory, and saves a checkpoint. */
export const setUp = async (lab: TestLab): Promise<void> => {
  const testbed = testbedOf(lab)
  const grows = testbed.members.length === 5
  await withInventory(lab, grows ? 'two new members' : 'backup directory', async inventory => {
    await mustRun({ ...lab, inventory }, 'all')
    await shell(testbed, 'etcd1', 'systemctl start etcd-backup')
  })
  if (grows) await mustRun(lab, '11-members')
  await mustRun(lab, 'all')
  // A seed must not depend on the time of day. etcd preallocates 128 MB, which each reset and each copy would write.
  const freeze = (host: string) => `systemctl disable --now etcd-backup.timer
    ${STOP}
    cd ${dataOf(host)}/member/wal
    rm -f ./*.tmp
    truncate -s 1M ./*.wal`
  await Promise.all(testbed.members.map(host => shell(testbed, host, freeze(host))))
  await checkpoint(existing(lab.name))
}

/** Whether this clone has kept a lab from `setUp`. */
export const isSetUp = ({ name, inventory }: TestLab): boolean =>
  existsSync(inventory) && existsSync(`${diskOf(name, 'etcd1').place}/kept-1`)
