import { fs } from 'zx'
import { program } from '../../reliability/lab.ts'
import { floorScheduledBackup } from '../commands.ts'
import { newRound, withBusyCluster } from '../large/cluster.ts'
import { largeRuns, SCHEDULED, type ScheduledSample, scheduledRatios } from '../large/figures.ts'
import { startWriters } from '../large/writers.ts'
import { timed } from '../measure.ts'
import type { Part } from '../rounds.ts'

/** The member that saves in each round. In the last round, the service also removes an old backup. */
const ROLES = ['leader', 'follower', 'follower'] as const

/** What a client of one member notices of that member's backup, at the largest size. */
export const scheduled: Part = bench =>
  withBusyCluster('bench-scheduled', async setting => {
    const { lab, cluster, identity, database, sshConfig, scratch } = setting
    await setting.writers.stop()
    const gb = bench.sizes.at(-1)!
    await database.growTo(gb * 1e9)
    const runbook = await newRound(setting)

    const samples: ScheduledSample[] = []
    for (const role of bench.quick ? ROLES.slice(0, 2) : ROLES)
      for (const name of Object.values(SCHEDULED)) {
        await program('sync', ['-f', scratch])
        const member = await database[role]()
        const command = {
          [SCHEDULED.plain]: floorScheduledBackup(setting, member.name),
          [SCHEDULED.service]: {
            words: ['ssh', '-F', sshConfig, member.name, 'systemctl start etcd-backup'],
          },
          [SCHEDULED.now]: runbook('08-backup', '--now', '--limit', member.name),
        }[name]!
        const term = await database.term()
        const writers = startWriters(cluster, identity, member)
        const { ms, gapMs, failedWrites } = await writers.during(() => timed(command)).finally(writers.stop)
        const elections = (await database.term()) - term
        samples.push({ name, gb, ms, gapMs, failedWrites, elections })
        bench.tell(`${name}, ${role}`, ms, `gap ${gapMs} ms, ${failedWrites} failed, ${elections} elections`)
        await lab.on(member.name, ['rm', '-rf', '/var/backups/plain'])
        await fs.emptyDir(setting.fetchTo)
      }
    return { runs: largeRuns(samples, 'scheduled'), ratios: scheduledRatios(samples) }
  })
