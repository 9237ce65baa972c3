import { failed, type Problem } from '../../../lib/errors/problem.ts'
import { asValue } from '../../../lib/ssh/read-error.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type ClientFolder, clientFolders, describeFolders } from '../../etcd/clients/access.ts'
import { acceptsFormerPassword, withRejectedPassword } from '../../etcd/clients/passwords.ts'

/**
 * The clients whose passwords etcd accepts or rejects. A client whose login fails in another way, such as by a timeout,
 * delays no other client. It keeps its user and its marker files, and the run fails at its end.
 */
export async function clientsWithKnownLogin(run: Run, member: Host): Promise<ClientFolder[]> {
  const failureOf = (folders: ClientFolder[]) =>
    Promise.all([
      withRejectedPassword(member, folders),
      ...folders.map(folder => acceptsFormerPassword(member, folder)),
    ]).then(() => undefined, asValue)

  const all = clientFolders(run.cluster)
  const failure = await failureOf(all)
  if (!failure) return all

  const unknown: ClientFolder[] = []
  for (const folder of all) if (await failureOf([folder])) unknown.push(folder)
  atVeryEnd(run, () => Promise.reject(notUpdated(failure, unknown)))
  return all.filter(folder => !unknown.includes(folder))
}

const notUpdated = ({ message, details }: Problem, folders: ClientFolder[]) =>
  failed(message, {
    ...details,
    state: `${describeFolders(folders)} got no new rights and no new password in etcd, so an old password can still work. The other clients are done`,
  })
