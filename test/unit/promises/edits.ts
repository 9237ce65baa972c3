import { readStatus } from '../../../runbooks/etcd/health/status/status.ts'
import { configFile } from '../../../runbooks/etcd/inventory/paths.ts'
import type { Hosts } from '../../simulation/simulation.ts'
import type { Secured } from './fixture.ts'

export type Edit = (text: string) => string

export const textOf = (w: Pick<Hosts, 'machines'>, at: number, path = configFile) =>
  [...w.machines.values()][at - 1]!.files.get(path)!.text!
export const edit = (w: Pick<Hosts, 'machines' | 'write'>, at: number, change: Edit, path = configFile) =>
  w.write(`etcd${at}`, path, change(textOf(w, at, path)))
export const add = (line: string) => (text: string) => `${text}${line}\n`
export const addFlag = (flag: string) => (text: string) => text.replace(' --name=', ` ${flag} --name=`)

/** etcd2 restarts by hand with an edited file. Then the old file comes back. */
export const startWith = async (w: Secured, change: Edit, path = configFile) => {
  const file = w.on('etcd2').files.get(path)!
  edit(w, 2, change, path)
  await w.run(({ members, change }) =>
    change('Restart', [members[1]!], host => host.change`systemctl restart etcd.service`),
  )
  w.on('etcd2').files.set(path, file)
  w.log.length = 0
}

const KINDS = ['harmful-setting', 'conflicting-settings', 'open-port', 'pending-restart', 'peer-url']
export const findings = async (w: Secured) => {
  let lines = ''
  await w.run(async run => {
    const found = (await readStatus(run.cluster)).findings.filter(({ kind }) => KINDS.includes(kind))
    lines = found.map(({ level, kind, message }) => `${level} ${kind}: ${message}`).join('\n')
  })
  return lines
}
