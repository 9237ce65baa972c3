import assert from 'node:assert/strict'
import { dirname } from 'node:path'
import { Problem } from '../../../../lib/errors/problem.ts'
import type { Run, Runbook } from '../../../../lib/steps/run.ts'
import pki from '../../../../runbooks/05-pki.ts'
import tls from '../../../../runbooks/06-tls.ts'
import haproxy from '../../../../runbooks/07-haproxy.ts'
import backup from '../../../../runbooks/08-backup.ts'
import upgrade from '../../../../runbooks/10-upgrade.ts'
import members from '../../../../runbooks/11-members.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import access from '../../../../runbooks/13-client-access.ts'
import maintenance from '../../../../runbooks/14-maintenance.ts'
import monitoring from '../../../../runbooks/15-monitoring.ts'
import adopt from '../../../../runbooks/17-adopt.ts'
import reboot from '../../../../runbooks/18-reboot.ts'
import remove from '../../../../runbooks/19-remove.ts'
import all from '../../../../runbooks/all.ts'
import type { NewCluster } from '../../../../runbooks/etcd/cluster/marker.ts'
import { inspectMember, type Member } from '../../../../runbooks/etcd/cluster/state.ts'
import { pair, unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import etcdctl from '../../../../runbooks/etcdctl.ts'
import logs from '../../../../runbooks/logs.ts'
import status from '../../../../runbooks/status.ts'
import { removeOldServers } from '../../../../runbooks/tasks/09-restore/load-balancers.ts'
import type { RestoreRun } from '../../../../runbooks/tasks/09-restore/options.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import { emptyCluster } from '../../../simulation/pki/running-cluster.ts'
import { running } from '../../../simulation/removal.ts'
import { CHAIN, PLAINTEXT } from '../../../simulation/started.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { restorable } from '../../runbooks/09-restore/restorable.ts'
import { afterMove, beforeMove } from '../../runbooks/16-move/fixture.ts'
import {
  DEBIAN,
  discovery,
  KUBESPRAY,
  type Setup,
  unmanaged,
  withVariables,
} from '../../runbooks/17-adopt/fixture.ts'
import { clusterWith } from '../edits/fixture.ts'
import type { Settings } from '../edits/rows.ts'
import { lose, smaller } from '../fixture.ts'
import { NODE_SCENARIOS } from './nodes.ts'
import { RARE_ANSWERS, RARE_CHECKS } from './rare-states.ts'
import type { Scenario } from './replay.ts'
import { CLIENTS, FAULTS, pick, REFUSED } from './samples.ts'

type Cluster = Awaited<ReturnType<typeof clusterWith>>['w']
type More = {
  given?: Settings
  edit?: Settings
  answers?: Scenario['answers']
  cause?: (w: Cluster) => unknown
}

const SETTINGS = {
  hostsFile: true,
  'firewall.tool': 'ufw',
  'firewall.ssh': ['10.0.9.0/24'],
  'virtualAddress.address': '10.0.0.20',
}

/** A run on three members and a load balancer after all.ts. */
const on =
  (runbook: Runbook, words = '', { given = SETTINGS, edit, answers, cause }: More = {}) =>
  async (): Promise<Scenario> => {
    const { w, inventory } = await clusterWith(given)
    w.off.clear()
    cause?.(w)
    const spec = inventory(edit)
    const run = () => w.run(runbook, words.split(' ').filter(Boolean), structuredClone(spec))
    return { w, run, folder: spec.inventory.directory, answers }
  }

const stop =
  (...names: string[]) =>
  (w: Cluster) =>
    names.map(name => Object.assign(w.machines.get(name)!, { runs: false }))

type Data = ReturnType<typeof restorable>

/** A run on a cluster whose simulation follows the data. Each member has a backup. */
const withData =
  (
    run: (w: Data) => Promise<unknown>,
    cause?: (w: Data) => unknown,
    answers?: Scenario['answers'],
    size = 3,
  ) =>
  async (): Promise<Scenario> => {
    const w = restorable(size)
    for (const [at, { name }] of w.cluster.members.entries())
      w.addBackup(name, snapshotOf(at + 1, { clusterId: '1', revision: 3 + at }))
    await cause?.(w)
    return { w: withMemberList(w), run: () => run(w), folder: w.cluster.backup.fetchTo, answers }
  }

/** The savepoint also has the member list. */
const withMemberList = (
  w: Pick<Data, keyof Scenario['w'] | 'listed' | 'learners' | 'named'>,
): Scenario['w'] => ({
  ...w,
  savepoint: () => {
    const [reset, saved] = [
      w.savepoint(),
      structuredClone({ listed: w.listed, learners: w.learners, named: w.named }),
    ]
    return () => {
      reset()
      for (const one of [w.listed, w.learners, w.named]) one.clear()
      for (const [keys, names] of saved.listed) w.listed.set(keys, new Set(names))
      for (const key of ['learners', 'named'] as const) for (const name of saved[key]) w[key].add(name)
    }
  },
})

/** Kills a restore after the members have stopped. */
const interrupt = async (w: Data) => {
  w.onRequest((_, { text }) => assert.ok(!text.includes('exchange_data'), 'interrupted'))
  await assert.rejects(w.restore(['--snapshot', 'latest']))
}

const moving = (answers?: Scenario['answers']) => async (): Promise<Scenario> => {
  const w = beforeMove()
  return { w: withMemberList(w), run: () => w.move([]), folder: w.cluster.backup.fetchTo, answers }
}

/** The second run finds the files of the first. */
const discovering = (setup: Setup) => async (): Promise<Scenario> => {
  const w = unmanaged(setup)
  const { run, folder } = discovery(w)
  return { w, run: () => run().then(run), folder: dirname(folder), answers: { 'output cat ': 'CA 1' } }
}

/** Unmanaged members. `answers` can put them into a state that 17-adopt refuses. */
const adopting = (setup: Setup, answers?: Scenario['answers']) => async (): Promise<Scenario> => {
  const w = unmanaged(setup)
  return { w, run: () => w.run(adopt), folder: temporaryFolder(), answers }
}

/** Runs these checks on etcd1, for states that would end a whole runbook too early. */
const checks = (check: (member: Member, run: Run) => unknown[]): Runbook => ({
  ...status,
  script: async run => {
    const results = await Promise.allSettled(check(await inspectMember(run.members[0]!), run))
    for (const result of results)
      if (result.status === 'rejected' && !(result.reason instanceof Problem)) throw result.reason
    await run.report(
      results
        .flatMap(one => Object.values(one))
        .flat(9)
        .filter(one => one instanceof Problem),
    )
  },
})

const TRY = { 'change ': {} }
const KEYS = { '/conflicts': '0', '/bytes': '9', ...pick('list_keys', '/request-bytes'), ...TRY }
const OLDER = { 'etcd.version': '3.5.33' }

/** Each runbook and mode, in the states that lead to other reads. */
export const SCENARIOS: Record<string, () => Promise<Scenario>> = {
  status: on(status),
  'status without quorum': on(status, '', {
    cause: stop('etcd2', 'etcd3'),
    answers: pick('readlink /proc', 'blocks_member'),
  }),
  'status with many faults': on(status, '', {
    cause: w => w.switchOff('etcd3'),
    edit: { 'backup.schedule': '*:0/5' },
    answers: FAULTS,
  }),
  'status of an old inventory': on(status, '', {
    cause: stop('etcd1', 'etcd2'),
    edit: { 'members.etcd3.address': '10.0.0.33', 'members.etcd2': undefined },
  }),
  'all on empty machines': on(all, '--dry-run --new-cluster', {
    cause: w => ['etcd1', 'etcd2', 'etcd3'].map(w.wipe),
  }),
  'all with new settings': on(all, '', {
    edit: {
      'etcd.config.snapshot-count': 9,
      'etcd.config.log-outputs': ['stderr', '/var/log/etcd/etcd.log'],
      'install.bin': '/opt/bin',
      'firewall.ssh': ['10.0.8.0/24'],
      'backup.copy': 'rsync',
      'haproxy.statsPort': 9000,
    },
    answers: {
      'output ss -Hltnp': 'LISTEN 0 128 0.0.0.0:2380 0.0.0.0:* users:(("etcd",pid=7,fd=3))',
      '/dev/tcp/': '',
    },
  }),
  'all with packages': on(all, '--dry-run', { edit: { 'install.from': 'package' } }),
  'all with an interrupted bootstrap': on(all, '--dry-run --new-cluster', {
    cause: w =>
      ['etcd1', 'etcd2', 'etcd3'].map(w.wipe) &&
      w.write('etcd1', '/var/lib/etcd/etcd1.etcd.bootstrapping', 'demo.bootstrap-1'),
  }),
  '06-tls': async () => {
    const { w, demo } = emptyCluster()
    await w.run([...CHAIN, pki], PLAINTEXT)
    return { w, run: () => w.run(tls, ['--dry-run']), folder: demo.pki.directory }
  },
  '07-haproxy with a new address': on(haproxy, '--dry-run', {
    edit: { 'members.etcd3.address': '10.0.0.33' },
  }),
  '08-backup --now': async () => {
    const w = await running()
    return {
      w,
      run: () => w.run(backup, ['--now']).finally(() => w.backups.splice(0)),
      folder: temporaryFolder(),
    }
  },
  '10-upgrade': on(upgrade, '--dry-run', {
    edit: { 'etcd.version': '3.7.1' },
    answers: pick('has_raft_snapshot'),
  }),
  '10-upgrade --back': on(upgrade, '--dry-run --back', { edit: OLDER }),
  '11-members with a new member': on(members, '--dry-run', {
    edit: { 'members.etcd4.address': '10.0.0.14' },
  }),
  '11-members --replace with its certificates': on(members, '--replace etcd2 --dry-run', {
    cause: w => w.write('etcd2', pair('peer').key, ''),
  }),
  '05-pki with your own certificates': on(pki, '', {
    given: { 'pki.from': 'certs' },
    cause: w => w.wipe('etcd3'),
  }),
  '05-pki with a renewal': on(pki, '', { edit: { 'pki.algorithm': 'ecdsa-p384' } }),
  '12-rotate-certificates': on(rotate, '--dry-run'),
  '13-client-access': on(access, '--clients-updated', {
    edit: { access: { crm: { write: ['/crm/'] }, pg: { patroni: '/service/' } } },
    answers: CLIENTS,
  }),
  '14-maintenance': on(maintenance, '--compare', {
    answers: { 'change etcdctl endpoint hashkv': { stdout: '"hash":1' } },
    cause: w => w.fill(),
  }),
  '14-maintenance --usage': on(maintenance, '--usage'),
  logs: on(logs, '', {
    answers: {
      journal_since: '1800000009\n1800000001.000001 etcd[7]: {"level":"warn","msg":"slow","took":"1s"}',
    },
  }),
  etcdctl: async (): Promise<Scenario> => {
    const scenario = await on(etcdctl)()
    // It passes etcdctl's exit code on to the process, which is here that of the tests.
    const run = (exitCode = process.exitCode) => scenario.run().finally(() => (process.exitCode = exitCode))
    return { ...scenario, run }
  },
  '15-monitoring': on(monitoring, '--dry-run', { edit: { 'monitoring.from': ['10.0.9.1'] } }),
  '18-reboot': on(reboot, '--upgrade --if-needed --limit etcd2', {
    answers: {
      ...pick('pending_upgrades', 'needs_reboot', '/etc/fstab', 'mountpoint -q /srv'),
      boot_id: ({ scripts }: Scenario['w']) => String(scripts.some(one => one.includes('systemctl reboot'))),
      ...TRY,
    },
  }),
  '19-remove': on(remove, '--dry-run', {
    cause: w => w.write('etcd1', '/var/lib/etcd-runbooks/installed/ufw', ''),
    answers: pick("-name '.server", "-name '3.*'"),
  }),
  '09-restore': withData(w => w.restore(['--snapshot', 'latest'])),
  '09-restore with a load balancer': on({
    ...haproxy,
    script: async run => {
      const newCluster = { initialCluster: 'etcd1=https://10.0.0.11:2380' } as NewCluster
      await run.report(await removeOldServers(run as RestoreRun, newCluster))
    },
  }),
  '09-restore resumed': withData(w => w.restore([]), interrupt),
  '09-restore --give-up': withData(w => w.restore(['--give-up']), interrupt),
  '09-restore --from-survivor': withData(
    w => w.restore(['--from-survivor']),
    w => lose(w, 'etcd2', 'etcd3'),
  ),
  '09-restore --from-survivor with a stopped survivor': withData(
    w => w.restore(['--from-survivor', '--without', 'etcd2,etcd3', '--dry-run']),
    w => {
      w.machines.get('etcd1')!.runs = false
      for (const name of ['etcd2', 'etcd3']) w.switchOff(name)
    },
    pick('probe_ports'),
  ),
  '09-restore --from-survivor with two survivors': withData(
    w => w.restore(['--from-survivor']),
    w => {
      lose(w, 'etcd3', 'etcd4', 'etcd5')
      w.survivorRevisions['etcd2'] = 8
    },
    undefined,
    5,
  ),
  '09-restore with another backup.directory': withData(w => w.restore(['--snapshot', 'latest']), undefined, {
    'sed -n s/^DIRECTORY=': '/srv/backups/demo',
    '/srv/backups/demo': JSON.stringify(snapshotOf(9, { clusterId: '1', revision: 9 }).manifest),
  }),
  '09-restore --database': withData(
    w => w.restore(['--all-keys', '--database', 'etcd3:/old/db']),
    w => w.write('etcd3', '/old/db', 'keys'),
    KEYS,
  ),
  '09-restore --keys': withData(w => w.restore(['--keys', '/a/', '--snapshot', 'latest']), undefined, KEYS),
  '09-restore --revision list': withData(w => w.restore(['--keys', '/a/', '--revision', 'list']), undefined, {
    ...pick('list_keys'),
    ...TRY,
  }),
  '09-restore --rehearse': withData(w => w.restore(['--rehearse', '--snapshot', 'latest']), undefined, TRY),
  '11-members without a member': withData(w => w.join(smaller(w))),
  '11-members without a lost member': withData(
    w => w.join(smaller(w)),
    w => w.switchOff('etcd3'),
  ),
  '11-members --replace': withData(
    w => w.join(w.cluster, ['--replace', 'etcd3']),
    w => w.write('etcd3', unitFile, ''),
  ),
  '11-members --replace of the leader': withData(w => w.join(w.cluster, ['--replace', 'etcd1'])),
  '16-move': moving(),
  '16-move --back': async () => {
    const w = await afterMove()
    return { w: withMemberList(w), run: () => w.move(['--back']), folder: w.cluster.backup.fetchTo }
  },
  '16-move without an old cluster': moving({ 'endpoint status': '' }),
  '16-move with other data': moving({ 'etcd2 file /var/lib/etcd/etcd2.etcd/member': FILE }),
  'all.ts without the virtual IP': on(all, '', { edit: { virtualAddress: undefined } }),
  '17-adopt --from': discovering(KUBESPRAY),
  '17-adopt --from with packages and names': discovering(n => ({
    ...withVariables(DEBIAN, { ADVERTISE_CLIENT_URLS: 'http://etcd.example:2379', WAL_DIR: '/srv/wal' })(n),
    size: 1,
  })),
  '17-adopt': adopting(DEBIAN),
  '17-adopt of an etcd without a unit': adopting(DEBIAN, {
    'etcd1 output describe_process': '',
    'etcd1 output readlink /proc': 'net:[1]\n77 net:[1] /usr/bin/etcd 0::/system.slice/ssh.service',
    describe_pid: 'user ann\nbinary /usr/bin/etcd\ncwd /home/ann\nargument etcd\nargument --name=a',
  }),
  '17-adopt after a kill': adopting(DEBIAN, {
    'etcd1 output describe_process': '',
    'etcd1 output member_status': '',
    'etcd1 text /var/lib/etcd/etcd1.etcd.restoring':
      '{"format":1,"again":"17-adopt.ts","stage":"stopping","timestamp":"20261121T100000Z","moves":["/var/lib/etcd/default/member","/var/lib/etcd/etcd1.etcd/member"]}',
  }),
  '17-adopt of members that it refuses': adopting(
    withVariables(KUBESPRAY, { CONFIG_FILE: '/etc/etcd.yml' }),
    REFUSED,
  ),
  'the checks of rare states': on(checks(RARE_CHECKS), '', {
    answers: RARE_ANSWERS,
    edit: {
      'etcd.discovery': 'srv',
      'etcd.discoveryDomain': 'example.com',
      'members.etcd2.address': 'etcd2.example.com',
      firewall: undefined,
      virtualAddress: undefined,
      'backup.elsewhere': { repository: '/srv/restic', passwordFile: 'first.password' },
    },
  }),
  ...NODE_SCENARIOS,
}
