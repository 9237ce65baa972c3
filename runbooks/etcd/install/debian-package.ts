import { PACKAGE_TIMEOUT } from '../../../lib/resources/packages.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'

// Debian's etcd-server can be on a member whatever `install.from` is. Its update restarts etcd, and its purge deletes
// /var/lib/etcd and the user etcd.

const PURGE_SCRIPT = '/var/lib/dpkg/info/etcd-server.postrm'

/** Also after its removal, until its purge. */
export const hasDebianPackage = async (host: Host): Promise<boolean> =>
  (await host.text(PURGE_SCRIPT)) !== undefined

/** Each installation of the package writes its purge script again. */
export const KEEP_DATA_ON_PURGE = sh`keep_data_on_purge ${PURGE_SCRIPT}`

/** A hold does not protect a removed package, and cleanup jobs purge such packages. */
export const purgeKeepsData: Resource = async host => {
  if (!/^[ \t]*(deluser |rm -rf \/var\/lib\/etcd)/m.test((await host.text(PURGE_SCRIPT)) ?? '')) return
  return { resource: 'package etcd-server', how: 'keep /var/lib/etcd on a purge', script: KEEP_DATA_ON_PURGE }
}

/** dpkg prints the selection (h: hold), then the state (n: none, c: removed). */
const held: Resource = async host => {
  const state = await host.output(
    `! command -v dpkg-query >/dev/null || dpkg-query -W -f '\${db:Status-Abbrev}' etcd-server || [ $? = 1 ]`,
  )
  if (!/^[^h][^nc]/.test(state)) return
  const script = sh`retry_if_locked apt-mark hold -qq etcd-server`
  return { resource: 'package etcd-server', how: 'hold', script, timeout: PACKAGE_TIMEOUT }
}

export const harmlessDebianPackage = (): Resource[] => [purgeKeepsData, held]
