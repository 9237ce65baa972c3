import { file, isManaged } from '../../../lib/resources/files.ts'
import { osPackage } from '../../../lib/resources/packages.ts'
import { running } from '../../../lib/resources/systemd.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import { protection } from '../../../lib/steps/losses.ts'
import type { Service } from '../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { listed } from '../../../lib/util/text.ts'
import { dependentUnits } from '../../etcd/cluster/dependent-units.ts'
import { needrestartOverride } from '../../etcd/config/needrestart.ts'
import { template } from '../../etcd/config/template.ts'
import * as paths from '../../etcd/inventory/paths.ts'
import { mayEnd, VIRTUAL_IP } from '../../etcd/inventory/protections.ts'
import { keepalivedValues } from '../../etcd/network/keepalived-config.ts'
import { keepalivedLosses, otherVirtualIps } from '../../etcd/network/other-services.ts'
import {
  configuredVirtualIp,
  formerPeer,
  runsKeepalived,
  standbyFirst,
  virtualIpNotOnOneHost,
} from '../../etcd/network/virtual-ip.ts'
import { readFails, retryDuringStartup, servesNoClients } from './checks.ts'

/** keepalived's files. */
export async function keepalivedSettings(host: Host) {
  return [
    file(paths.keepalivedDropIn, template('keepalived.service.d/etcd-runbooks.conf')),
    needrestartOverride('keepalived'),
    file('/etc/keepalived/keepalived.conf', template('keepalived.conf', await keepalivedValues(host)), {
      restartsIfChanged: true,
      checkedBy: 'keepalived_accepts',
      fromPackage: 'keepalived',
      lossesOf: keepalivedLosses,
    }),
  ]
}

/** Installs keepalived, which keeps the virtual IP on one healthy load balancer. */
export async function setUpKeepalived(run: Run, hosts: Host[], virtualIp: string) {
  const { cluster, check, ensure, rolling } = run
  const service: Service = {
    verb: 'Reload keepalived on',
    unit: 'keepalived.service',
    files: [paths.keepalivedConfig, paths.keepalivedDropIn],
    isRunning: runsKeepalived,
    order: standbyFirst,
    restart: () => sh`
      systemctl reload keepalived.service
      wait_ready keepalived.service
      until_vrrp_settles ${virtualIp}`,
    unavailable: () => waitFor(cluster, () => readFails(cluster, virtualIp)),
  }
  // keepalived tests HAProxy only on loopback, so it would take the virtual IP behind a closed port.
  const starting = await hostsWhere(hosts, async host => !(await runsKeepalived(host)))
  await check(
    'Check that new load balancers serve clients',
    starting.length > 0 && retryDuringStartup(run, () => starting.map(servesNoClients)),
  )
  await run.report(hosts.map(formerPeer))
  await ensure('Install keepalived', hosts, () => [osPackage('keepalived', 'keepalived.service')])
  // Before the start, because the example configuration of RHEL's package would claim other addresses.
  await rolling('Configure keepalived', hosts, keepalivedSettings, service)
  await ensure('Start keepalived', hosts, () => [
    running('keepalived.service', sh`systemctl enable --now keepalived.service --no-block`),
  ])
  await check(
    'Check that exactly one load balancer holds the virtual IP',
    retryDuringStartup(run, () => virtualIpNotOnOneHost(cluster)),
  )
}

/** An unmanaged keepalived stays. keepalived.conf is removed last, so a killed run resumes. */
export async function removeKeepalived(run: Run, hosts: Host[]) {
  const { agree, change, losses, report } = run
  const managed = await hostsWhere(hosts, configuredVirtualIp)
  if (!managed.length) return
  const ending = await onAll(managed, async host => {
    const effect = `clients at ${await configuredVirtualIp(host)} would get no answer, because this inventory would end`
    return { host, losses: [{ ...protection(VIRTUAL_IP), effect }] }
  })
  await report(dependentUnits(managed, [paths.keepalivedUnit]))
  if (!(await mayEnd(run, ending))) return
  const addresses = await onAll(managed, async host =>
    otherVirtualIps(await host.text(paths.keepalivedConfig)),
  )
  const others = listed([...new Set(addresses.flat())].filter(address => !losses.has(address)))
  if (others) await agree(`Clients at ${others} will get no answer either. Stop keepalived?`)
  const remove = async (host: Host, path: string) =>
    (await isManaged(host, path)) ? sh`remove_file ${path}` : []
  await change(
    'Stop keepalived and remove the virtual IP',
    managed,
    async host => host.change`
      systemctl disable --now keepalived.service
      flush_links
      forget_old ${paths.keepalivedUnit}
      ${await remove(host, paths.keepalivedCheckScript)}
      ${await remove(host, paths.keepalivedDropIn)}
      systemctl daemon-reload
      remove_file ${paths.keepalivedConfig}`,
  )
}
