import { sh } from '../../../../../lib/steps/script.ts'
import { template } from '../../../config/template.ts'
import { type ClientFolder, secondUser, usesGateway } from '../../access.ts'
import { inDirectory, tlsFiles } from '../../installed-files.ts'
import { folderFiles, folderText, readSmallFile, requireNoOtherUse } from '../../nodes/files.ts'
import type { LayoutOf } from '../../nodes/layout.ts'
import { passwordNotSet, usableLogin } from '../../nodes/login.ts'
import { notInstalled } from '../../nodes/not-started.ts'
import { unitProcess } from '../../nodes/processes.ts'
import { ownerOf } from './owner.ts'

// The inventory has the directory, the owner, the unit and the check of a service.

export const places = (folder: ClientFolder) =>
  inDirectory(folder, folder.access.directory ?? '', folder.access.owner ?? 'root')

const endpointsIn = (variables = '') => /ETCDCTL_ENDPOINTS=(.*)/.exec(variables)?.[1]

/** The folder's certificates, etcdctl.env and any password, in one directory. */
export const layout: LayoutOf = async (node, folder, isResumed) => {
  const { cluster } = node
  const { directory = '', unit, check } = folder.access
  const certificates = tlsFiles(folder, places(folder))
  const environment = { name: 'etcdctl.env', path: `${directory}/etcdctl.env`, isPrivate: false }
  const password = { name: 'password', path: `${directory}/password`, isPrivate: true }
  const [{ user, group, kept: ofKey, missing, conflict }, variables, current] = await Promise.all([
    ownerOf(node, folder, certificates[2].path),
    readSmallFile(node, environment.path),
    usesGateway(folder.access) && readSmallFile(node, password.path),
    requireNoOtherUse(node, folder, certificates),
  ])
  const login =
    current !== false &&
    (await usableLogin(cluster, folder, { username: folder.user, password: current?.trim() }))
  const kept = variables?.includes(`"${secondUser(folder.user)}:`) ? secondUser(folder.user) : folder.user
  const username = login ? login.username : current === false ? folder.user : kept
  // A program can have its user name in its own settings. So `password` always belongs to that user.
  const temporary = `${password.path}.next`
  if (username !== folder.user) password.path = temporary
  const installed = [...certificates, environment, ...(login ? [password] : [])]
  const paths = installed.map(({ path }) => path)
  const [files, process] = await Promise.all([
    folderFiles(node, folder, installed, { user, group }),
    unit ? unitProcess(node, unit, paths) : undefined,
  ])
  const absent =
    missing ??
    (unit && !process ? await notInstalled(node, folder, `${node.name} has no unit ${unit}`) : undefined)

  // The file in the folder finds its own directory, which only a shell can do.
  const ofFolder = folderText(folder, environment.name)
  const content = template('clients/service/etcdctl.env', {
    endpoints: endpointsIn(ofFolder) ?? '',
    directory,
    user: folder.user,
    username,
    passwordFile: ofFolder.includes('ETCDCTL_USER=') && password.path,
  })
  const isStopped = absent || (process && !process.pid && !process.isCrashing && !isResumed)
  const oneTry = check ? ['timeout', '-vk', '1', '10', 'sh', '-c', check] : undefined
  const isDown = Boolean(absent || (process && !process.pid))
  const failure = `the check of ${folder.user} fails`
  return {
    user,
    // A name such as billing.key can also be that of the program's own server.
    files: files.map(file => ({
      ...file,
      ...(file.path === environment.path && { content }),
      ...(file.owner && ofKey),
      isUnmanaged: file.keepsCopy,
    })),
    leftover: username === folder.user ? temporary : undefined,
    processes: process && !absent ? [process] : [],
    unit: process?.name,
    condition: absent && 'new',
    probe: isDown ? undefined : oneTry,
    test: sh`can_read ${user} ${paths}`,
    check: oneTry && !isStopped ? seconds => sh`retry_for ${seconds} ${failure} ${oneTry}` : undefined,
    endpoints: endpointsIn(variables)?.split(',') ?? [],
    isDown,
    leftToDo: current !== false && !login ? passwordNotSet(folder) : (absent ?? conflict),
  }
}
