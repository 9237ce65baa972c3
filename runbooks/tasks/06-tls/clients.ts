import { warning } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { command } from '../../../lib/util/quote.ts'
import { clientFolders, usesGateway } from '../../etcd/clients/access.ts'
import { folderNames, updateFolders } from '../../etcd/clients/update-folders.ts'

/** Clients need their certificates while the members still serve http. 13-client-access works only afterwards. */
export async function createClientCredentials(run: Run) {
  const folders = clientFolders(run.cluster)
  if (!folders.length || !(await updateFolders(run, folders)) || run.options.dryRun) return
  const steps = [
    'Switch each client to https, as its README.md shows, and restart the client.',
    folders.some(({ access }) => usesGateway(access)) &&
      'Do not add a password before 13-client-access has switched authentication on.',
    folders.some(({ program }) => program === 'patroni') && [
      'Pause Patroni before its restart, and resume it afterwards:',
      ['pause', 'resume'].map(verb => command`patronictl ${verb} --wait`),
    ],
  ]
  await run.report(warning(`Hand out ${folderNames(run.cluster, folders)} now`, { next: steps }))
}
