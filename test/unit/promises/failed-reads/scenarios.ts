import { rmSync } from 'node:fs'
import { mock } from 'node:test'
import { haproxyConfig } from '../../../../runbooks/etcd/inventory/paths.ts'
import type { Node } from '../../../simulation/features/machines.ts'
import type { Settings } from '../../../simulation/features/world.ts'
import type { Hosts } from '../../../simulation/simulation.ts'
import { ACCESS, newSite, SETTINGS, type Site } from '../../runbooks/etcd/clients/nodes/fixture.ts'
import { billingOn } from '../../runbooks/etcd/clients/nodes/logins.ts'
import { SCENARIOS as ANSWERING } from '../answers/scenarios.ts'
import { filesBelow } from './end-state.ts'

export type Scenario = {
  w: Pick<Hosts, 'forge' | 'events'>
  run: () => Promise<unknown>
  /** Sets everything back to the moment before the run. */
  reset: () => void
  /** All that a run can change. */
  look: () => unknown
}

/** The nodes of the fixture, a client with a password and without nodes, a firewall, and two load balancers. */
const PRODUCTION: Settings = {
  ...SETTINGS,
  'access.web': { write: '/web/', httpGateway: true },
  loadBalancers: { lb1: '10.0.0.21', lb2: '10.0.0.22' },
  'virtualAddress.address': '10.0.0.20',
  'firewall.tool': 'nftables',
}

const start = async () => {
  const site = newSite(PRODUCTION)
  const empty = site.savepoint()
  await site.setUpWithoutAuth({ 'access.web': undefined })
  const withoutAuth = site.savepoint()
  await site.run(ACCESS)
  return { site, empty, withoutAuth, inProduction: site.savepoint() }
}
let shared: ReturnType<typeof start> | undefined

type More = {
  stage?: 'empty' | 'withoutAuth' | 'inProduction'
  edit?: Settings
  cause?: (s: Site) => unknown
}

/** HAProxy forgets the drain of a member that has left its settings. */
const drainedOn = ({ drained = [], files }: Node) =>
  drained.filter(name => files.get(haproxyConfig)?.text?.includes(`server ${name} `))

const on =
  (command: string, { stage = 'inProduction', edit, cause }: More = {}) =>
  async (): Promise<Scenario> => {
    shared ??= start()
    const { site, [stage]: goBack } = await shared
    const { w, users, patroni, folder } = site
    goBack()
    w.forge((_, __, honest) => honest)
    await cause?.(site)
    return {
      w,
      run: () => site.run(command, edit),
      reset: site.savepoint(),
      look: () => ({
        hosts: new Map([...w.machines].map(([name, m]) => [name, { ...m, drained: drainedOn(m as Node) }])),
        members: site.serving(),
        users: [users.etcd, users.passwords],
        patroni: [patroni.leader(), patroni.hasMarker(), patroni.state.outages],
        local: filesBelow(folder),
      }),
    }
  }

/** For the runbooks that start from an unmanaged etcd. */
const unmanaged = (title: string) => async (): Promise<Scenario> => {
  const { w, run } = await ANSWERING[title]!()
  const withoutWaits = () => {
    let now = Date.now()
    const clock = mock.method(Date, 'now', () => (now += 60_000))
    return run().finally(() => clock.mock.restore())
  }
  return { w, run: withoutWaits, reset: w.savepoint(), look: () => (w as Hosts).machines }
}

const CONFIRMED = '--confirm-cluster demo'
const SNAPSHOT_COUNT = { 'etcd.config.snapshot-count': 9000 }
const WITHOUT_CLIENTS = { 'access.billing': undefined, 'access.pg': undefined, 'access.web': undefined }
const members = (more: Settings) => ({ members: { etcd1: '10.0.0.11', etcd2: '10.0.0.12', ...more } })
const onEtcd2 = ({ w }: Site) => w.machines.get('10.0.0.12:22')!.files
const grow = ({ w }: Site) => [...w.machines.values()].map(m => Object.assign(m, { size: 900e6 }))
const loseQuorum = (s: Site) => ['10.0.0.12', '10.0.0.13'].map(s.switchOff)

/** Each runbook has work to do. The first word of a title is the runbook. */
export const SCENARIOS: Record<string, () => Promise<Scenario>> = {
  'all on empty machines': on('all', { stage: 'empty', edit: WITHOUT_CLIENTS }),
  'all with nothing to do': on('all'),
  'all --dry-run with a user that is gone': on('all --dry-run', {
    cause: s => s.users.etcd.users.delete('web'),
  }),
  '00-preflight': on(`00-preflight ${CONFIRMED}`, {
    edit: { hostsFile: true, 'firewall.clients': ['10.0.0.0/16'] },
  }),
  '01-install': on('01-install', { edit: { 'install.bin': '/opt/bin' } }),
  '02-unit': on('02-unit', {
    cause: s =>
      Object.assign(s.w.machines.get('10.0.0.12:22')!, { runs: false }).files.delete('enabled etcd.service'),
  }),
  '03-datadir': on('03-datadir', {
    cause: s => Object.assign(onEtcd2(s).get('/var/lib/etcd/etcd2.etcd')!, { mode: '0750' }),
  }),
  '04-cluster': on('04-cluster', { edit: SNAPSHOT_COUNT }),
  '05-pki': on('05-pki', { edit: { 'pki.algorithm': 'ecdsa-p384' } }),
  '06-tls': on('06-tls', {
    cause: s => onEtcd2(s).delete('/opt/etcd/bin/etcdctls'),
  }),
  '07-haproxy': on('07-haproxy', { edit: { 'haproxy.statsPort': 9000 } }),
  '08-backup --now': on('08-backup --now'),
  '09-restore': on(`09-restore --snapshot latest ${CONFIRMED}`, { cause: s => s.backUp() }),
  '09-restore --from-survivor': on(`09-restore --from-survivor --without etcd2,etcd3 ${CONFIRMED}`, {
    cause: loseQuorum,
  }),
  '10-upgrade': on('10-upgrade', { edit: { 'etcd.version': '3.6.17' } }),
  '11-members with a swap': on(`11-members ${CONFIRMED}`, { edit: members({ etcd4: '10.0.0.14' }) }),
  '11-members --replace': on(`11-members --replace etcd3 ${CONFIRMED}`),
  '12-rotate-certificates': on('12-rotate-certificates'),
  '12-rotate-certificates --ca': on('12-rotate-certificates --ca'),
  '13-client-access switches authentication on': on(ACCESS, { stage: 'withoutAuth' }),
  '13-client-access --revoke web': on(`${ACCESS} --revoke web`),
  '13-client-access --revoke pg': on(`${ACCESS} --revoke pg`),
  '13-client-access --revoke billing --now': on(`${ACCESS} --revoke billing --now`),
  '13-client-access --new-password web': on(`${ACCESS} --new-password web`),
  '13-client-access --new-password pg': on(`${ACCESS} --new-password pg`),
  '13-client-access without a client and a node': on(`${ACCESS} ${CONFIRMED}`, {
    edit: { 'access.web': undefined, ...billingOn('app1') },
  }),
  '13-client-access with a password that is no longer needed': on(ACCESS, {
    edit: { 'access.web': '/web/' },
  }),
  '13-client-access without the password of a folder': on(`${ACCESS} --clients-updated`, {
    cause: s => rmSync(s.local('access/web/password')),
  }),
  '14-maintenance': on('14-maintenance', { cause: grow }),
  '15-monitoring': on('15-monitoring', { edit: { 'monitoring.from': ['10.0.9.1'] } }),
  '16-move': unmanaged('16-move'),
  '17-adopt': unmanaged('17-adopt'),
  '18-reboot': on('18-reboot --limit etcd2,lb1'),
  '19-remove': on(`19-remove ${CONFIRMED}`),
  status: on('status', { cause: s => s.backUp() }),
  'status without quorum': on('status', { cause: loseQuorum }),
}
