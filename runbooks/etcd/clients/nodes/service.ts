import { refused } from '../../../../lib/errors/problem.ts'
import { waitsForRestart } from '../../../../lib/resources/systemd.ts'
import { INTEGER } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { usesGateway } from '../access.ts'
import { tlsFiles, usualOwner } from '../installed-files.ts'
import { folderFiles, readSmallFile, requireNoOtherUse } from './files.ts'
import type { LayoutOf, Process } from './layout.ts'
import { passwordNotSet, usablePassword } from './login.ts'
import { groupOf } from './programs.ts'

// Any client except Patroni and Kubernetes. The inventory has its directory, its owner, its unit and its check.

/** Twice a second. */
const CHECK_TRIES = 60

/** The main process of a unit. Undefined if the node has no such unit. */
export const unitProcess = async (node: Host, unit: string, startupFiles: string[]) => {
  const state = await node.unit(unit)
  const { LoadState, ActiveState, MainPID = '' } = state
  if (LoadState !== 'loaded') return
  const isActive = ActiveState === 'active' || ActiveState === 'reloading'
  return {
    name: unit,
    pid: isActive && INTEGER.test(MainPID) ? MainPID : undefined,
    hasFailed: ActiveState === 'failed' || ActiveState === 'activating' || waitsForRestart(state),
    startupFiles,
    restart: sh`
      systemctl reset-failed ${unit} 2>/dev/null || :
      systemctl restart ${unit} --no-block
      wait_stable ${unit}`,
  } satisfies Process
}

/** The folder's certificates, etcdctl.env and any password, in one directory. */
export const serviceLayout: LayoutOf = async (node, folder, isResumed) => {
  const { directory, unit, check } = folder.access
  const inDirectory = (name: string, isPrivate: boolean) => ({
    name,
    path: `${directory}/${name}`,
    isPrivate,
  })
  const [environment, password] = [inDirectory('etcdctl.env', false), inDirectory('password', true)]
  const user = usualOwner(folder)
  const [group, variables, current] = await Promise.all([
    groupOf(node, user),
    readSmallFile(node, environment.path),
    usesGateway(folder.access) && readSmallFile(node, password.path),
    requireNoOtherUse(node, folder),
  ])
  const hasPassword = current !== false && (await usablePassword(node.cluster, folder, current?.trim()))
  const installed = [...tlsFiles(folder), environment, ...(hasPassword ? [password] : [])]
  const paths = installed.map(({ path }) => path)
  const [files, process] = await Promise.all([
    folderFiles(node, folder, installed, { user, group }),
    unit && unitProcess(node, unit, paths),
  ])
  if (process === undefined && unit)
    throw refused(`${node.name} has no unit ${unit}`, {
      next: `install the client there, or correct access.${folder.user}.unit. Then run the same command again`,
    })

  const isStopped = process && !process.pid && !process.hasFailed && !isResumed
  const failure = `the check of ${folder.user} fails`
  return {
    // A name such as billing.key can also be that of the program's own server.
    files: files.map(file => ({ ...file, isUnmanaged: file.keepsCopy })),
    processes: process ? [process] : [],
    test: sh`can_read ${user} ${paths}`,
    check: check && !isStopped ? sh`retry ${CHECK_TRIES} ${failure} timeout 10 sh -c ${check}` : undefined,
    endpoints: /ETCDCTL_ENDPOINTS=(.*)/.exec(variables ?? '')?.[1]?.split(',') ?? [],
    isDown: Boolean(process && !process.pid),
    leftToDo: current !== false && !hasPassword ? passwordNotSet(folder) : undefined,
  }
}
