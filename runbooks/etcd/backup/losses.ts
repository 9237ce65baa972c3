import { UNITS } from '../../../lib/resources/files.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { type Loss, protection } from '../../../lib/steps/losses.ts'
import { backupService, backupTimer } from '../inventory/paths.ts'
import { periodOn } from './schedule.ts'

// What a member loses with a new backup program, copy program or timer.

/** install.directory may have changed too, so the path of the program comes from its unit. */
const programOf = async (host: Host, service: string): Promise<string> => {
  const [, path] = /^ExecStart=(.*)/m.exec((await host.text(UNITS + service)) ?? '') ?? []
  return (isPath(path) && (await host.text(path))) || ''
}

/** The next run of the program would delete the backups above the new number. */
const fewerKept = (program: string, variable: string, key: string, wanted: number): Loss[] => {
  const [, now] = new RegExp(`^${variable}=(\\d{1,5})$`, 'm').exec(program) ?? []
  return Number(now) > wanted ? [protection(`the retention of ${now} backups (${key} is ${wanted})`)] : []
}

/** The quoted command. It can hold a password, so no message has it. */
const copyCommandIn = (program: string) => /^COPY=(?!''$)(.*)/m.exec(program)?.[1]

/** `wanted` is the text of the new program. */
export async function backupProgramLosses(host: Host, wanted: string): Promise<Loss[]> {
  const { keepHourly, keepDaily, copy } = host.cluster.backup
  const [program, { Result }] = await Promise.all([programOf(host, backupService), host.unit(backupService)])
  const command = copyCommandIn(program)
  return [
    ...fewerKept(program, 'KEEP_HOURLY', 'backup.keepHourly', keepHourly),
    ...fewerKept(program, 'KEEP_DAILY', 'backup.keepDaily', keepDaily),
    ...(command && !copy ? [protection('the copies of the backups (backup.copy)')] : []),
    ...(command && copy && command !== copyCommandIn(wanted) && Result === 'success'
      ? [movedCopies('the installed command of backup.copy')]
      : []),
  ]
}

/** The copies continue, but maybe to a place that the team has left. */
export const movedCopies = (item: string): Loss => ({
  effect: 'the copies of the backups will no longer use',
  items: [item],
  instead: 'if that is not your own edit, get the current inventory',
})

/** `service` is the copy service. Without `prune`, the members delete no copy. */
export async function copyProgramLosses(host: Host, service: string): Promise<Loss[]> {
  const { keepHourly, elsewhere } = host.cluster.backup
  if (!elsewhere?.prune) return []
  const program = await programOf(host, service)
  if (/^PRUNE=false$/m.test(program))
    return [protection('the retention of all copies (backup.elsewhere.prune)')]
  return [
    ...fewerKept(program, 'KEEP_HOURLY', 'backup.keepHourly', keepHourly),
    ...fewerKept(program, 'KEEP_DAILY', 'backup.elsewhere.keepDaily', elsewhere.keepDaily),
  ]
}

/** The backups would be further apart, or would not repeat. */
export async function scheduleLosses(host: Host): Promise<Loss[]> {
  const timer = (await host.text(UNITS + backupTimer)) ?? ''
  const [, schedule] = /^OnCalendar=([\w*][\w*:,./~+ -]{0,127})$/m.exec(timer) ?? []
  if (!schedule || schedule === host.cluster.backup.schedule) return []
  const [now, wanted = Number.POSITIVE_INFINITY] = await Promise.all([
    periodOn(host, schedule),
    periodOn(host),
  ])
  return now && wanted > now ? [protection(`the backup schedule “${schedule}” (backup.schedule)`)] : []
}
