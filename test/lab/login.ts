import { spawnSync } from 'node:child_process'
import { failed } from '../../lib/errors/problem.ts'
import { commandLine } from '../../lib/util/quote.ts'
import { keyFiles } from './keys.ts'
import { firstProcess } from './machine.ts'
import type { Lab, LabHost } from './state.ts'

/** Opens a login shell, or runs a command with unchanged arguments. Returns the exit code. */
export const ssh = (lab: Lab, host: LabHost, command: string[]): number => {
  // ssh joins its arguments with spaces, so quote them.
  const words = command.length ? [commandLine(command)] : []
  return run(['ssh', '-F', keyFiles(lab.name).config, host.name, ...words])
}

/** Runs a command as root on a host, without its network or sshd. */
export const enter = async (lab: Lab, host: LabHost, command: string[]): Promise<number> =>
  run(await entering(lab, host, command.length ? command : ['/bin/bash', '-l']))

/** The arguments that run a command as root on a host. @throws Problem exit 1 if the host is off */
export const entering = async (lab: Lab, host: LabHost, command: string[]): Promise<string[]> => {
  const pid = await firstProcess(lab.name, host.name)
  if (pid === undefined) throw failed(`${host.name} is off.`)
  const clean = ['env', '-i', `TERM=${process.env['TERM'] ?? 'dumb'}`, 'HOME=/root', `PATH=${PATH}`]
  return ['nsenter', '--target', `${pid}`, '--all', '--', ...clean, ...command]
}

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

const run = ([program, ...words]: string[]): number =>
  spawnSync(program!, words, { stdio: 'inherit' }).status ?? 255
