import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { waitsForRestart } from '../../../../lib/resources/systemd.ts'
import { INTEGER } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { linesAfter } from '../../../../lib/util/text.ts'
import { UNIT_NAME } from '../../cluster/dependent-units.ts'
import { LOGIN } from '../../inventory/formats.ts'
import type { Process } from './layout.ts'

/** A running program on a node. Only `pid`, `user`, `group` and `unit` have a checked form. */
export type RunningProgram = {
  pid: string
  user: string
  group: string
  /** Undefined for a pod, and below k0s. */
  unit?: string
  /** From the program's name on, without an interpreter. */
  command: string[]
  /** The names of the variables for Patroni and vip-manager. */
  variables: string[]
  /** The values of a property of its unit. */
  property: (name: 'ExecStart' | 'KillMode' | 'EnvironmentFiles') => string[]
}

/** A refusal for a node that the runs cannot read or change safely. Its advice is completed in delivery.ts. */
export const unknownLayout = (because: string): Problem => refused('', { kind: 'unknown-layout', because })

/** The processes of a program: see processes.sh. @throws Problem if the node's answer is invalid */
export const findPrograms = async (node: Host, name: string): Promise<RunningProgram[]> => {
  const answer = await node.output(sh`describe_programs ${name}`)
  return answer
    .split(/^process /m)
    .slice(1)
    .map(text => {
      const [pid = '', user = '', group = ''] = text.split('\n', 1)[0]!.split(' ')
      const [unit] = linesAfter(text, 'Id=')
      const words = linesAfter(text, 'argument ')
      if (!INTEGER.test(pid) || (unit !== undefined && !UNIT_NAME.test(unit)))
        throw unknownLayout(`the unit of ${name} has an unusual name`)
      if (![user, group].every(one => LOGIN.test(one) && one !== 'UNKNOWN'))
        throw unknownLayout(`the user or the group of ${name} has no usual name`)
      return {
        pid,
        user,
        group,
        unit,
        command: words.slice(words.findIndex(word => word === name || word.endsWith(`/${name}`))),
        variables: linesAfter(text, 'variable '),
        property: property => linesAfter(text, `${property}=`),
      }
    })
}

/** The main process of a unit. Undefined if the node has no such unit. */
export const unitProcess = async (
  node: Host,
  unit: string,
  startupFiles: string[],
): Promise<Process | undefined> => {
  const state = await node.unit(unit)
  const { LoadState, ActiveState, MainPID = '' } = state
  if (LoadState !== 'loaded') return
  const isActive = ActiveState === 'active' || ActiveState === 'reloading'
  return {
    name: unit,
    pid: isActive && INTEGER.test(MainPID) ? MainPID : undefined,
    isCrashing: ActiveState === 'activating' || waitsForRestart(state),
    hasFailed: ActiveState === 'failed',
    startupFiles,
    restart: sh`
      systemctl reset-failed ${unit} 2>/dev/null || :
      systemctl restart ${unit} --no-block
      wait_stable ${unit}`,
  }
}
