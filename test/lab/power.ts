import { existsSync } from 'node:fs'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { $ } from 'zx'
import { failed, usage } from '../../lib/errors/problem.ts'
import { diskOf } from './disk.ts'
import { powerOff } from './faults.ts'
import { firstProcess } from './machine.ts'
import type { Lab, LabHost } from './state.ts'

/** The control group that contains all processes of a host (cgroups(7)). */
const controlGroup = async (lab: Lab, host: LabHost): Promise<string> => {
  const pid = await firstProcess(lab.name, host.name)
  if (pid === undefined) throw usage(`${host.name} is off.`)
  const [, path = ''] = /^0::(.*)$/m.exec(await readFile(`/proc/${pid}/cgroup`, 'utf8')) ?? []
  const root = existsSync('/sys/fs/cgroup/unified') ? '/sys/fs/cgroup/unified' : '/sys/fs/cgroup'
  return `${root}${path.replace(/\/init\.scope$/, '')}`
}

/** Freezes all processes of a host during `meanwhile`. */
const frozen = async (lab: Lab, host: LabHost, meanwhile: () => Promise<void>): Promise<void> => {
  if (lab.settings.disks !== 'file')
    throw usage(`${host.name} has no disk of its own.`, {
      next: 'npm run lab -- up --disks file, with another --name',
    })
  const group = await controlGroup(lab, host)
  const freeze = (value: 0 | 1) => writeFile(`${group}/cgroup.freeze`, `${value}`)
  await freeze(1)
  try {
    const until = Date.now() + 20_000
    while (!/^frozen 1$/m.test(await readFile(`${group}/cgroup.events`, 'utf8')))
      if (Date.now() > until) throw failed(`${host.name} did not freeze.`)
    await meanwhile()
  } finally {
    if (existsSync(group)) await freeze(0)
  }
}

/** Keep the file sparse. */
const copy = (lab: Lab, host: LabHost, to: string) =>
  $`cp --sparse=always --reflink=auto ${diskOf(lab.name, host.name).file} ${to}`

/** Copies a host's disk as a power cut would leave it. The host is frozen during the copy and during `seen`. */
export const copyDisk = (lab: Lab, host: LabHost, to: string, seen: () => Promise<void>): Promise<void> =>
  frozen(lab, host, async () => {
    await copy(lab, host, to)
    await seen()
  })

/** Kills a host, and discards its unsynced data. `start` boots it again. */
export const cutPower = async (lab: Lab, host: LabHost): Promise<void> => {
  const { file, root, place } = diskOf(lab.name, host.name)
  const part = `${file}.part`
  await rm(part, { force: true })
  // Kill the host while it is frozen, or it could acknowledge writes that the copy lacks.
  await frozen(lab, host, async () => {
    await copy(lab, host, part)
    await powerOff(lab, host)
  })
  for (const path of [root, place]) await $`umount ${path}`
  await rename(part, file)
}
