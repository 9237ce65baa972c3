import { existsSync } from 'node:fs'
import { mkdir, readFile, rename, truncate, writeFile } from 'node:fs/promises'
import { $ } from 'zx'
import { failed } from '../../lib/errors/problem.ts'
import { LABS, labPaths } from './paths.ts'
import type { Lab } from './state.ts'

/**
 * A host's disk. `root` is an overlay of the image and the changes in `place`. With `--disks file`, `file` is mounted at
 * `place`.
 */
export const diskOf = (lab: string, host: string) => {
  const directory = labPaths(lab).host(host)
  return { directory, root: `${directory}/root`, place: `${directory}/disk`, file: `${directory}/disk.ext4` }
}

/** The size of the sparse disk file, in bytes. */
const SIZE = 8 * 1024 ** 3

/** Delay periodic commits, so that a missing fsync loses data (ext4(5), commit). */
const MOUNT = 'loop,commit=3600,noatime'

/** Mounts a host's disk file, and creates it if needed. */
const ensureFile = async (file: string, place: string): Promise<void> => {
  if (await isMounted(place)) return
  if (!existsSync(file)) {
    await writeFile(`${file}.part`, '')
    await truncate(`${file}.part`, SIZE)
    await $`mkfs.ext4 -q -F -m 0 -J size=16 -E lazy_itable_init=1,lazy_journal_init=1 ${file}.part`
    await rename(`${file}.part`, file)
  }
  await $`mount -o ${MOUNT} ${file} ${place}`
}

const isMounted = async (path: string): Promise<boolean> =>
  (await readFile('/proc/self/mountinfo', 'utf8')).includes(` ${path} `)

/** Mounts a host's disk. An existing disk keeps its original image. */
export const ensureDisk = async ({ name, settings }: Lab, host: string, image: string): Promise<void> => {
  const { directory, root, place, file } = diskOf(name, host)
  if (await isMounted(root)) return
  await mkdir(place, { recursive: true })
  if (settings.disks === 'file') await ensureFile(file, place)
  const [changes, work] = [`${place}/changes`, `${place}/work`]
  await Promise.all([root, changes, work].map(path => mkdir(path, { recursive: true })))
  const below = await readFile(`${directory}/image`, 'utf8').catch(() => image)
  await writeFile(`${directory}/image`, below)
  const options = `lowerdir=${below},upperdir=${changes},workdir=${work}`
  const { exitCode, stderr } = await $({ nothrow: true })`mount -t overlay overlay -o ${options} ${root}`
  if (exitCode !== 0)
    throw failed(`Cannot mount the disk of ${host}.`, {
      command: `mount -t overlay overlay -o ${options} ${root}`,
      output: stderr.trim(),
      because: `${LABS} must be on a real disk (ext4, xfs, btrfs), not on tmpfs or another overlay`,
      next: 'ETCD_RUNBOOKS_LABS=/path/on/a/disk npm run lab -- up',
    })
}

/** Unmounts a host's disk; processes that still see it keep it until they end. */
export const removeDisk = async (lab: string, host: string): Promise<void> => {
  const { root, place } = diskOf(lab, host)
  for (const path of [root, place]) if (await isMounted(path)) await $`umount --lazy ${path}`
}
