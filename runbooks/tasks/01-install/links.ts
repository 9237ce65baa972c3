import { file, link, MANAGED, noFile } from '../../../lib/resources/files.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { BINARIES } from '../../etcd/install/manifest.ts'
import { profileFile, wrapperFile } from '../../etcd/inventory/paths.ts'

/** The path of a binary of a release, or of a package. */
const MANAGED_BINARY = /(\/3\.\d+\.\d+|^\/usr\/bin)\/etcd\w*$/

/** The unit of an unmanaged etcd may start this path, so its program cannot be moved away. 17-adopt keeps it as .before. */
export const binaryLink = (path: string, target: string) => async (host: Host) => {
  const change = await link(path, target, MANAGED_BINARY)(host)
  return change && host.cluster.runState.adopting ? { ...change, refusalWithoutAdopt: undefined } : change
}

const noLink =
  (path: string): Resource =>
  async host => {
    if (!(await host.file(path))?.target?.match(MANAGED_BINARY)) return
    return { resource: `link ${path}`, how: 'remove', script: sh`remove_file ${path}` }
  }

/**
 * After a change of install.bin: moves etcdctls, and removes the old links. No later run would update them.
 * Only the profile names the old directory, so write the profile afterwards.
 */
export async function removalOfOldLinks(host: Host): Promise<Resource[]> {
  const { cluster } = host
  const profile = await host.text(profileFile)
  const old = profile?.includes(MANAGED) && /PATH=\$PATH:(\/[\w./-]+);/.exec(profile)?.[1]
  if (!isPath(old) || old === cluster.install.bin) return []
  // Two paths can name one directory, such as /bin and /usr/bin.
  if (await host.test(sh`[ ${old} -ef ${cluster.install.bin} ]`)) return []
  const wrapper = await host.text(`${old}/etcdctls`)
  return [
    ...(wrapper?.includes(MANAGED) ? [file(wrapperFile(cluster), wrapper, { mode: '0755' })] : []),
    noFile(`${old}/etcdctls`),
    ...BINARIES.map(name => noLink(`${old}/${name}`)),
  ]
}
