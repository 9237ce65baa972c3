// Installs etcd on each member. Nothing starts or restarts: each version has its own directory, and the unit names it.
//
// The inventory, hosts.yaml, lists the machines. The examples in these scripts are for its cluster demo, with the
// members etcd1 to etcd3 at 10.0.0.11 to 10.0.0.13. templates/README.md explains the syntax of the templates.
//
// etcd needs its certificates before its first start. So by hand, work in this order: 01, 02, 03, 05, 06, 04, 07, 08.
// The scripts work in the order of their numbers, because 04 runs 05 if needed. all.ts runs 05 before 04.
// Files are 0644 root:root, unless a header has another mode. Keep a template's line “Managed by etcd-runbooks” only if
// the scripts may replace that file later.
//
// Each script has a definition, and then a body with the steps. In all scripts:
//   guards               the safety checks before every run: see docs/safety.md
//   options.own          the options that the definition declares. The rest of `options` is common to all scripts
//   change(title, …)     a step. Inside it, host.change`…` runs commands, and host.change({ timeout })`…` sets options
//   $SESSION             a temporary directory on the host, with the uploaded files
//   until_ok, put_file   shell functions from the *.sh files. They are sent with each command that calls them
//
// By hand, for version 3.6.17:
//   1. Download https://github.com/etcd-io/etcd/releases/download/v3.6.17/etcd-v3.6.17-linux-amd64.tar.gz.
//      Compare its sha256 with the file SHA256SUMS next to it. Unpack the three programs in etcd-v3.6.17-linux-amd64/.
//   2. Put them on PATH.
//
// The result, all owned by root:
//   /opt/etcd/3.6.17/etcd       the server
//   /opt/etcd/3.6.17/etcdctl    its client
//   /opt/etcd/3.6.17/etcdutl    the tool that checks and restores snapshot files
//   /opt/etcd/bin/              a link to each of them
//   /etc/profile.d/etcd.sh      from templates/profile.d/etcd.sh

import { runbookCommand } from '../lib/errors/problem.ts'
import { directory, requireSafeToOpen } from '../lib/resources/directories.ts'
import { file, link } from '../lib/resources/files.ts'
import type { Host } from '../lib/steps/host.ts'
import { sh } from '../lib/steps/script.ts'
import { template } from './etcd/config/template.ts'
import { profileValues } from './etcd/install/etcdctl-wrapper.ts'
import { matchesRecordedChecksums } from './etcd/install/manifest.ts'
import { archiveFor, binariesOf, requireArchive } from './etcd/install/release.ts'
import { lacksHeader, managedDirectory } from './etcd/inventory/managed-directory.ts'
import * as paths from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { SKIPPED_GUARDS } from './tasks/01-install/guards.ts'
import { leaveOldBin, MANAGED_BINARY } from './tasks/01-install/old-links.ts'
import { installPackages } from './tasks/01-install/packages.ts'

export default runbook(
  import.meta,
  {
    title: 'Install',
    summary: 'Install and verify the etcd binaries',
    targetHosts: 'members',
    examples: [
      'zx runbooks/01-install.ts --dry-run      # show what would change',
      'zx runbooks/01-install.ts                # install; nothing restarts',
      'zx runbooks/01-install.ts --limit etcd2  # install on one member',
    ],
    next: runbookCommand('02-unit'),
    prepare: requireArchive,
    exceptions: SKIPPED_GUARDS,
  },
  async run => {
    const { cluster, members, ensure } = run
    const { etcd, install } = cluster

    // 1. Install the programs, from a release archive or from the distribution's packages.
    if (install.from === 'package') await installPackages(run)
    else await ensure(`Install etcd ${etcd.version} and check its sha256`, members, release)

    // 2. Put them on PATH.
    await ensure('Add the etcd binaries to PATH', members, binariesOnPath)
  },
)

export function release({ cluster }: Host) {
  return [managedDirectory(cluster.install.directory), unpackedRelease]
}

export async function binariesOnPath(member: Host) {
  const { cluster } = member
  return [
    directory(cluster.install.bin),
    ...binariesOf(cluster.etcd.version).map(binaryLink),
    ...(await leaveOldBin(member)),
    file('/etc/profile.d/etcd.sh', template('profile.d/etcd.sh', profileValues(cluster))),
  ]
}

/** Each version has its own directory. It gets its binaries only after they are verified. */
export async function unpackedRelease(host: Host) {
  const { etcd, install } = host.cluster
  const target = paths.releaseDirectory(host.cluster)
  if (await matchesRecordedChecksums(host, target, `${target}/.manifest`)) return
  await requireSafeToOpen(host, target, path => lacksHeader(host, path))

  const { name, urls, local, sha256, folder } = await archiveFor(host)
  const staging = `${install.directory}/.${etcd.version}.new`
  const archive = `${staging}/archive.tar.gz`
  const downloads = urls.map(
    url => sh`curl -fsSL --connect-timeout 10 --speed-limit 1000 --speed-time 30 -o ${archive} ${url} ||`,
  )
  // The shell functions are in etcd/install/install.sh.
  const script = sh`
    recreate_directory ${staging}
    ${urls.length ? [...downloads, sh`downloads_failed ${urls}`] : sh`cp "$SESSION"/${local} ${archive}`}
    require_sha256 ${archive} ${sha256} ${urls.join(' or ') || name}
    tar -xzf ${archive} -C ${staging} --no-same-owner --strip-components=1 --wildcards ${`${folder}/etcd*`}
    move_verified_binaries ${staging} ${target} ${etcd.version}`
  return { resource: `release ${target}`, how: `install ${etcd.version}`, script, timeout: 600 }
}

/** The unit of an unmanaged etcd may start this path, so its program cannot be moved away. 17-adopt keeps it as .before. */
const binaryLink = (name: ReturnType<typeof binariesOf>[number]) => async (host: Host) => {
  const { cluster } = host
  const change = await link(
    `${cluster.install.bin}/${name}`,
    paths.binary(cluster, name),
    MANAGED_BINARY,
  )(host)
  return change && cluster.adopting ? { ...change, refusalWithoutAdopt: undefined } : change
}
