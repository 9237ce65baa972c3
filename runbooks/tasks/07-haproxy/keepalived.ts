import { isManaged } from '../../../lib/resources/files.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { listed } from '../../../lib/util/text.ts'
import {
  keepalivedCheckScript,
  keepalivedConfig,
  keepalivedDropIn,
  keepalivedUnit,
} from '../../etcd/inventory/paths.ts'
import { configuredVirtualIp } from '../../etcd/network/virtual-ip.ts'

/** An unmanaged keepalived stays. keepalived.conf is removed last, so a killed run resumes. */
export async function removeKeepalived({ agree, change }: Run, hosts: Host[]) {
  const managed = await hostsWhere(hosts, configuredVirtualIp)
  if (!managed.length) return
  const virtualIps = listed([...new Set(await onAll(managed, configuredVirtualIp))].map(String))
  await agree(
    `Clients at ${virtualIps} will get no answer. The inventory has no virtualAddress. Remove the virtual IP?`,
  )
  const remove = async (host: Host, path: string) =>
    (await isManaged(host, path)) ? sh`remove_file ${path}` : []
  await change(
    'Stop keepalived and remove the virtual IP',
    managed,
    async host => host.change`
      systemctl disable --now keepalived.service
      flush_links
      forget_old ${keepalivedUnit}
      ${await remove(host, keepalivedCheckScript)}
      ${await remove(host, keepalivedDropIn)}
      systemctl daemon-reload
      remove_file ${keepalivedConfig}`,
  )
}
