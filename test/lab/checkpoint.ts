import { existsSync } from 'node:fs'
import { cp, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { usage } from '../../lib/errors/problem.ts'
import { diskOf, removeDisk } from './disk.ts'
import { powerOff } from './faults.ts'
import { labPaths } from './paths.ts'
import type { Lab, LabHost } from './state.ts'
import { start } from './up.ts'

/**
 * Saves all disks and the files next to the inventory for `rollback`, and reboots the hosts. Each disk becomes a lower
 * overlay layer. @throws Problem exit 2 with --disks file
 */
export const checkpoint = async (lab: Lab): Promise<void> => {
  if (lab.settings.disks === 'file')
    throw usage('Checkpoints do not work with --disks file.', { next: 'a lab without --disks file' })
  await everywhere(lab, async host => {
    const { directory, place } = diskOf(lab.name, host.name)
    const below = await readFile(`${directory}/image`, 'utf8')
    const kept = `${place}/kept-${below.split(':').length}`
    await rename(`${place}/changes`, kept)
    await writeFile(`${directory}/image`, `${kept}:${below}`)
  })
  await copyEach(placesOf(lab.name).map(({ place, kept }) => [place, kept]))
  await Promise.all(lab.hosts.map(host => start(lab, host)))
}

/** Boots all hosts from the last checkpoint. @throws Problem exit 2 without a checkpoint */
export const rollback = async (lab: Lab): Promise<void> => {
  for (const host of lab.hosts)
    if (!existsSync(`${diskOf(lab.name, host.name).place}/kept-1`))
      throw usage(`The disk of ${host.name} has no checkpoint.`, { next: 'npm run lab -- checkpoint' })
  await everywhere(lab, async host => {
    const { place } = diskOf(lab.name, host.name)
    for (const name of ['changes', 'work']) await rm(`${place}/${name}`, { recursive: true, force: true })
  })
  await copyEach(placesOf(lab.name).map(({ place, kept }) => [kept, place]))
  await Promise.all(lab.hosts.map(host => start(lab, host)))
}

const everywhere = (lab: Lab, work: (host: LabHost) => Promise<void>) =>
  Promise.all(
    lab.hosts.map(async host => {
      await powerOff(lab, host)
      await removeDisk(lab.name, host.name)
      await work(host)
    }),
  )

const placesOf = (lab: string) => {
  const { directory, leftBehind } = labPaths(lab)
  return leftBehind.map(place => ({
    place,
    kept: `${directory}/left/${basename(dirname(place))}`,
  }))
}

const copyEach = async (pairs: [from: string, to: string][]): Promise<void> => {
  for (const [from, to] of pairs) {
    await rm(to, { recursive: true, force: true })
    await mkdir(dirname(to), { recursive: true })
    await cp(from, to, { recursive: true }).catch(error => {
      if (error.code !== 'ENOENT') throw error
    })
  }
}
