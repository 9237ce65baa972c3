import { type Advice, notice, runbookCommand } from '../../../lib/errors/problem.ts'
import { listed } from '../../../lib/util/text.ts'
import { isUnmanaged, readInstalled } from './installed.ts'
import type { LocalRun } from './local-run.ts'
import { asRoot, requireRoot } from './machine.ts'
import { noteOf, SERVICES, TIMERS } from './units.ts'

/** Removes only the files that name this inventory. It does not read the inventory, which may be gone. */
export const removeJobs = async (run: LocalRun, inventory: string): Promise<Advice> => {
  const installed = await readInstalled()
  const other = installed.find(file => file.inventory && file.inventory !== inventory)?.inventory
  const unmanaged = installed.filter(isUnmanaged).map(({ path }) => path)
  await run.check(
    'Check the units of this machine',
    unmanaged.length > 0 &&
      notice(`These files stay, because 20-jobs did not write them: ${listed(unmanaged)}`),
    other !== undefined &&
      notice(`The jobs of ${other} stay. To remove them:`, {
        next: runbookCommand('20-jobs', '--remove', '--hosts', other),
      }),
  )

  const own = installed.filter(file => file.inventory === inventory)
  if (!own.length) return
  if (!run.options.dryRun) await requireRoot()
  const paths = own.map(({ path }) => path)
  const ownOf = (units: string[]) => units.filter(unit => own.some(file => file.unit === unit))
  await run.changeLocally(
    'Stop the timers, and remove the units',
    async () => {
      for (const timer of ownOf(TIMERS)) await asRoot()`systemctl disable --now ${timer}`
      for (const service of ownOf(SERVICES))
        await asRoot({ nothrow: true })`systemctl reset-failed ${service}`
      await asRoot()`rm ${paths}; systemctl daemon-reload`
    },
    { notes: paths.map(path => noteOf(`file ${path}`, 'remove')) },
  )
  return 'renew the certificates in another way: see docs/certificates.md'
}
