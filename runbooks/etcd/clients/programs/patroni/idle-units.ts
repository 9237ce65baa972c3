import { Problem } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { linesAfter } from '../../../../../lib/util/text.ts'
import { UNIT_NAME } from '../../../cluster/dependent-units.ts'
import { LOGIN } from '../../../inventory/formats.ts'
import type { RunningProgram } from '../../nodes/processes.ts'

const PROPERTIES = 'Id,UnitFileState,ActiveState,User,Group,ExecStart,KillMode,EnvironmentFiles'
const MAX_UNITS = 50

/** The units of a program that should run, and have no process: they are enabled, or have failed. Their names start with that of the program. */
export async function idleUnits(
  node: Host,
  name: string,
  running: RunningProgram[],
): Promise<RunningProgram[]> {
  const answer = await node.output(sh`systemctl show --all -p ${PROPERTIES} -- ${`${name}*.service`}`)
  const describe = async (text: string): Promise<RunningProgram[]> => {
    const property = (key: string) => linesAfter(text, `${key}=`)
    const [unit = '', user = 'root'] = [property('Id')[0], property('User')[0] || undefined]
    const shouldRun =
      property('UnitFileState').includes('enabled') ||
      property('ActiveState').some(state => state === 'failed' || state === 'activating')
    // The command can be in the quotes of a shell.
    const words = / argv\[\]=(.*?)(?: ; | }$)/.exec(property('ExecStart').join())?.[1]?.split(/[ "']+/) ?? []
    const start = words.findIndex(word => word === name || word.endsWith(`/${name}`))
    if (!shouldRun || start < 0 || !UNIT_NAME.test(unit) || !LOGIN.test(user)) return []
    if (running.some(one => one.unit === unit)) return []
    const group = property('Group')[0] || (await node.output(sh`id -gn -- ${user} || [ $? = 1 ]`))
    if (!LOGIN.test(group)) return []
    return [{ pid: '', user, group, unit, command: words.slice(start), variables: [], property }]
  }
  return (await Promise.all(answer.split('\n\n', MAX_UNITS).map(describe))).flat()
}

/** For a unit that may not be the client's: its unknown layout becomes a value. A failed read still throws. */
export const ifUnknownLayout = (error: unknown): Problem => {
  if (error instanceof Problem && error.kind === 'unknown-layout') return error
  throw error
}
