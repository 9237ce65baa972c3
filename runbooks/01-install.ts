import {
  beforeOtherRepairs,
  directory,
  file,
  type Host,
  link,
  PREPARES_RESTORE,
  paths,
  repairsEtcdctl,
  runbook,
  sh,
  template,
  zx,
} from './etcd/index.ts'
import { profileValues } from './etcd/install/etcdctl-wrapper.ts'
import { matchesManifest } from './etcd/install/manifest.ts'
import { archiveFor, binariesOf, requireArchive } from './etcd/install/release.ts'
import { installPackages } from './tasks/01-install/packages.ts'

/** The path of a binary of a release, or of a package. */
const MANAGED_BINARY = /(\/3\.\d+\.\d+|^\/usr\/bin)\/etcd\w*$/

// Installs etcd, etcdctl and etcdutl from a release archive, or from the distribution's packages (install.from).
// Nothing restarts: the unit names the directory of its version, and 04-cluster changes the unit.
export default runbook(
  import.meta,
  {
    title: 'Install',
    summary: 'Install and verify the etcd binaries',
    changesOnly: 'members',
    examples: [
      'zx runbooks/01-install.ts --dry-run      # show what would change',
      'zx runbooks/01-install.ts                # install; nothing restarts',
      'zx runbooks/01-install.ts --limit etcd2  # install on one member',
    ],
    next: zx('02-unit'),
    prepare: requireArchive,
    exceptions: [
      PREPARES_RESTORE,
      beforeOtherRepairs(repairsEtcdctl('a missing binary', 'binary'), 'pending-upgrade'),
    ],
  },
  async run => {
    const { cluster, members, ensure } = run
    const { etcd, install } = cluster

    if (install.from === 'package') await installPackages(run)
    else
      await ensure(`Install etcd ${etcd.version} and check its sha256`, members, () => [
        directory(install.directory),
        release,
      ])

    await ensure('Add the etcd binaries to PATH', members, () => [
      directory(install.bin),
      ...binariesOf(etcd.version).map(binaryLink),
      file('/etc/profile.d/etcd.sh', template('profile.d/etcd.sh', profileValues(cluster))),
    ])
  },
)

/** The unit of an unmanaged etcd may start this path, so its program cannot be moved away. 17-adopt keeps it as .before. */
const binaryLink = (name: ReturnType<typeof binariesOf>[number]) => async (host: Host) => {
  const { cluster } = host
  const change = await link(
    `${cluster.install.bin}/${name}`,
    paths.binary(cluster, name),
    MANAGED_BINARY,
  )(host)
  return change && cluster.adopting ? { ...change, unmanaged: undefined } : change
}

/** Each version has its own directory. It gets its binaries only after they are verified. */
export async function release(host: Host) {
  const { etcd, install } = host.cluster
  const target = paths.releaseDirectory(host.cluster)
  if (await matchesManifest(host, target, `${target}/.manifest`)) return

  const { name, urls, local, sha256, folder } = await archiveFor(host)
  const staging = `${install.directory}/.${etcd.version}.new`
  const archive = `${staging}/archive.tar.gz`
  const downloads = urls.map(
    url => sh`curl -fsSL --connect-timeout 10 --speed-limit 1000 --speed-time 30 -o ${archive} ${url} ||`,
  )
  const script = sh`
    recreate_directory ${staging}
    ${urls.length ? [...downloads, sh`downloads_failed ${urls}`] : sh`cp "$SESSION"/${local} ${archive}`}
    require_sha256 ${archive} ${sha256} ${urls.join(' or ') || name}
    tar -xzf ${archive} -C ${staging} --no-same-owner --strip-components=1 --wildcards ${`${folder}/etcd*`}
    move_verified_binaries ${staging} ${target} ${etcd.version}`
  return { resource: `release ${target}`, how: `install ${etcd.version}`, script, timeout: 600 }
}
