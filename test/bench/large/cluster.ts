import { mkdtemp, rm } from 'node:fs/promises'
import { bytes } from '../../../lib/util/text.ts'
import { ADMIN_USER } from '../../../runbooks/etcd/pki/profiles.ts'
import { program } from '../../reliability/lab.ts'
import { identityFor } from '../../reliability/load/endpoints.ts'
import type { Identity } from '../../reliability/load/gateway.ts'
import { chain, runbook } from '../commands.ts'
import { type BenchCluster, benchCluster, inventoryWith, withHosts } from '../lab.ts'
import { type Command, timed } from '../measure.ts'
import type { Bench } from '../rounds.ts'
import { type Database, databaseOf, SNAPSHOT_COUNT } from './database.ts'
import { withExtraDisk } from './members.ts'
import { startWriters, type Writers } from './writers.ts'

/** `fetchTo` is in memory, because a real operator's machine does not share the members' disk. */
type FetchingCluster = BenchCluster & { fetchTo: string }

/** A running cluster whose database can be filled, with clients that write through its load balancer. */
export type BusyCluster = FetchingCluster & { identity: Identity; database: Database; writers: Writers }

/** Provides such a cluster during `use`. */
export const withBusyCluster = <T>(name: string, use: (setting: BusyCluster) => Promise<T>): Promise<T> =>
  withHosts(async lab => {
    const fetchTo = await mkdtemp(`/dev/shm/${name}-`)
    const setting = { ...(await benchCluster(lab)), fetchTo }
    await timed(chain(await changedInventory(setting)))
    const identity = (await identityFor(setting.cluster, ADMIN_USER))!
    const writers = startWriters(setting.cluster, identity)
    try {
      return await use({ ...setting, identity, database: databaseOf(setting.cluster, identity), writers })
    } finally {
      await writers.stop()
      await rm(fetchTo, { recursive: true, force: true })
    }
  }, name)

let inventories = 0

/** The quota differs each time, which causes a rolling restart. No scheduled backup disturbs a measurement. */
const changedInventory = (setting: FetchingCluster) =>
  inventoryWith(setting.lab, setting.scratch, cluster => {
    cluster.etcd.config = {
      'quota-backend-bytes': 8 * 2 ** 30 - ++inventories,
      'snapshot-count': SNAPSHOT_COUNT,
    }
    cluster.backup = { fetchTo: setting.fetchTo, schedule: 'yearly', keepHourly: 1, keepDaily: 1 }
  })

/** Returns a function that makes the commands of one round. With them, 04-cluster restarts every member once. */
export const newRound = async (setting: FetchingCluster) => {
  const inventory = await changedInventory(setting)
  return (name: string, ...flags: string[]) => runbook(name, inventory, '--json', ...flags)
}

/**
 * Measures a command, and what the clients notice of it.
 * @throws Error if it changed fewer than `changed` members, because a run with nothing to do would look fast
 */
export const measureWork = async (
  bench: Bench,
  setting: BusyCluster,
  name: string,
  command: Command,
  changed = 0,
) => {
  await program('sync', ['-f', setting.scratch])
  const { errors, ...sample } = await setting.writers.during(() =>
    withExtraDisk(setting, () => timed(command)),
  )
  const { ms, gapMs, failedWrites, peakMb, extraDisk, said } = sample
  const isChanged = ({ name }: { name: string }) => new RegExp(`"mutation".*"host":"${name}"`).test(said)
  if (setting.cluster.members.filter(isChanged).length < changed)
    throw new Error(`the ${name} changed too few members:\n${said.slice(-2000)}`)
  bench.tell(
    name,
    ms,
    `gap ${gapMs} ms, ${failedWrites} failed, controller ${peakMb} MB, disk +${bytes(extraDisk)}`,
  )
  if (errors.length) bench.say(`errors of the failed writes: ${errors.join('; ')}`)
  return { ...sample, name }
}
