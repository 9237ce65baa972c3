import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { chmod, chown, copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { $ } from 'zx'
import { diskOf } from './disk.ts'
import { mirrorUrl } from './inventory.ts'
import { keyFiles, userOfTests } from './keys.ts'
import { ROOT } from './paths.ts'
import type { Lab, LabHost } from './state.ts'

/** The machine's host name. */
const hostnameOf = ({ settings }: Lab, { name, number }: LabHost): string =>
  settings.hostnames === 'other' ? `vm-${number}` : name

/** Sets the names, keys, login user and package sources of a new host. */
export const furnish = async (lab: Lab, host: LabHost): Promise<void> => {
  const { directory, root, place } = diskOf(lab.name, host.name)
  const done = `${directory}/furnished`
  if (existsSync(done)) return
  const name = hostnameOf(lab, host)
  await writeFile(`${root}/etc/hostname`, `${name}\n`)
  // As Debian's installer writes it; without the second line sudo complains.
  await writeFile(
    `${root}/etc/hosts`,
    `127.0.0.1\tlocalhost\n127.0.1.1\t${name}\n::1\tlocalhost ip6-localhost\n`,
  )
  await writeFile(`${root}/etc/machine-id`, `${randomBytes(16).toString('hex')}\n`)
  await rm(`${root}/etc/resolv.conf`, { force: true })
  await writeFile(`${root}/etc/resolv.conf`, '')
  await writeFile(
    `${root}/etc/apt/sources.list`,
    `deb [trusted=yes] ${mirrorUrl(lab.slot)}/apt/${host.image} ./\n`,
  )
  await furnishSsh(lab, host, root)
  if (lab.settings.rhelLike) await $`sh ${ROOT}test/lab/rhel-like.sh ${root} ${lab.settings.user}`
  // The initial files must survive a power cut.
  if (lab.settings.disks === 'file') await $`sync --file-system ${place}`
  await writeFile(done, '')
}

const furnishSsh = async ({ name, settings }: Lab, host: LabHost, root: string): Promise<void> => {
  const files = keyFiles(name)
  const hostKey = `${root}/etc/ssh/ssh_host_ed25519_key`
  await copyFile(files.hostKey(host.name), hostKey)
  await chmod(hostKey, 0o600)
  await copyFile(`${files.hostKey(host.name)}.pub`, `${hostKey}.pub`)
  if (settings.port !== 22)
    await writeFile(`${root}/etc/ssh/sshd_config.d/port.conf`, `Port ${settings.port}\n`)
  if (settings.user !== 'root') await addUser(root, settings.user, settings.sudoPassword)
  const key = await readFile(`${files.identity}.pub`, 'utf8')
  for (const user of new Set([settings.user, userOfTests(settings)])) await authorise(root, user, key)
}

/** Creates a login user with full sudo rights and an optional password. */
const addUser = async (root: string, user: string, password: string | undefined): Promise<void> => {
  await $`useradd --root ${root} --create-home --shell /bin/bash ${await groupOf(root, user)} ${user}`
  // An explicit method bypasses PAM, whose modules in the image may not match this machine.
  if (password !== undefined)
    await $({ input: `${user}:${password}\n` })`chpasswd --crypt-method SHA512 --root ${root}`
  const rule = `${user} ALL=(ALL:ALL) ${password === undefined ? 'NOPASSWD: ' : ''}ALL\n`
  await writeFile(`${root}/etc/sudoers.d/${user}`, rule, { mode: 0o440 })
}

/** Debian already has some groups without a user, such as operator. */
const groupOf = async (root: string, user: string): Promise<string[]> =>
  (await readFile(`${root}/etc/group`, 'utf8')).split('\n').some(line => line.startsWith(`${user}:`))
    ? ['--gid', user]
    : []

const authorise = async (root: string, user: string, key: string): Promise<void> => {
  const entry = (await readFile(`${root}/etc/passwd`, 'utf8'))
    .split('\n')
    .find(line => line.startsWith(`${user}:`))
  const [, , uid, gid, , home] = entry!.split(':')
  const directory = `${root}${home}/.ssh`
  await mkdir(directory, { recursive: true, mode: 0o700 })
  await writeFile(`${directory}/authorized_keys`, key, { mode: 0o600 })
  await chown(directory, Number(uid), Number(gid))
  await chown(`${directory}/authorized_keys`, Number(uid), Number(gid))
}
