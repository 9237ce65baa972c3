import { dirname, join } from 'node:path'
import { commandLine } from '../../../lib/util/quote.ts'
import { program } from '../lab.ts'
import { mustRun } from '../run.ts'
import { eventually, shell, type Testbed } from '../testbed.ts'
import { type Entry, type OnHosts, onCluster } from './entry.ts'
import { beside } from './ssh-setup.ts'

/** Edits the lab's inventory, and changes no host. */
const text = (pattern: RegExp, by: string): Pick<OnHosts, 'arrange'> => ({
  arrange: ({ inventory }) => inventory(found => found.replace(pattern, by)),
})
const DATA = '/var/lib/etcd/etcd3.etcd'
const serves = (testbed: Testbed, host: string) =>
  eventually(`${host} serves`, () =>
    testbed.inside(
      host,
      '/opt/etcd/bin/etcdctls',
      '--endpoints=https://127.0.0.1:2379',
      'endpoint',
      'health',
    ),
  )

/** Gives etcd3 the data of a separate single-member cluster. */
const ofAnother = (testbed: Testbed) =>
  shell(
    testbed,
    'etcd3',
    `systemctl stop etcd; mv ${DATA} ${DATA}.kept; cp /etc/etcd/etcd.yaml /root/kept.yaml
     sed -E 's/^(initial-cluster:).*(etcd3=[^,"]*).*/\\1 \\2/; s/^(initial-cluster-token:).*/\\1 another/' /root/kept.yaml >/etc/etcd/etcd.yaml
     install -d -o etcd -g etcd -m 700 ${DATA}; touch ${DATA}.bootstrapping; systemctl start etcd; rm ${DATA}.bootstrapping
     cp /root/kept.yaml /etc/etcd/etcd.yaml; systemctl restart etcd`,
  )
const ownAgain = (testbed: Testbed) =>
  shell(
    testbed,
    'etcd3',
    `systemctl stop etcd; rm -rf ${DATA}; mv ${DATA}.kept ${DATA}; rm /root/kept.yaml; systemctl start etcd`,
  )

/** Faults of a running cluster. */
export const clusters: Entry[] = [
  onCluster(
    '39',
    'The cluster has a member that is not in the inventory',
    'refuse',
    text(/^ {6}etcd3: .*\n/m, ''),
    'The cluster has a member etcd3 that the inventory does not list',
    'zx runbooks/11-members.ts',
  ),
  onCluster(
    '40',
    'The cluster was renamed',
    'refuse',
    text(/^ {2}rel-inputs:/m, '  other:'),
    'etcd1 was set up as a member of rel-inputs, not of other',
    'correct the cluster name',
    'etcd.token: rel-inputs',
  ),
  onCluster(
    '48',
    'A host loses its power in the middle of a run',
    'refuse',
    {
      arrange: ({ change }) => change(),
      meanwhile: ({ lab }) => lab.faults.off('etcd2'),
      undo: async testbed => {
        await testbed.lab.faults.boot('etcd2')
        await serves(testbed, 'etcd2')
      },
      book: '04-cluster',
      exit: 3,
    },
    'etcd2',
  ),
  onCluster(
    '73c',
    'A member has the data of another cluster',
    'refuse',
    {
      arrange: async testbed => {
        await ofAnother(testbed)
        await serves(testbed, 'etcd3')
      },
      undo: async testbed => {
        await ownAgain(testbed)
        await serves(testbed, 'etcd3')
      },
    },
    'The members belong to different clusters',
    'etcd3',
  ),
  onCluster(
    '74',
    'The data of a member that the cluster has removed',
    'refuse',
    {
      arrange: async testbed => {
        await shell(testbed, 'etcd3', 'systemctl stop etcd')
        await shell(
          testbed,
          'etcd1',
          "/opt/etcd/bin/etcdctls member remove $(/opt/etcd/bin/etcdctls member list | sed -n 's/,.* etcd3,.*//p')",
        )
      },
      undo: async testbed => {
        await mustRun(testbed.lab, '11-members', ['--yes', '--confirm-cluster', testbed.lab.name])
        await serves(testbed, 'etcd3')
      },
    },
    'etcd3 is not a member of the cluster that the inventory describes',
    'rename its data and add it as an empty member',
  ),
  onCluster(
    '82c',
    'A drop-in that gives etcd few open files',
    'warn',
    {
      arrange: testbed =>
        shell(
          testbed,
          'etcd2',
          'mkdir /etc/systemd/system/etcd.service.d; printf "[Service]\\nLimitNOFILE=1024\\n" >/etc/systemd/system/etcd.service.d/files.conf; systemctl daemon-reload',
        ),
      undo: testbed =>
        shell(testbed, 'etcd2', 'rm -r /etc/systemd/system/etcd.service.d; systemctl daemon-reload'),
    },
    'etcd2: etcd can open only 1024 files',
    'systemctl cat etcd.service',
  ),
  onCluster(
    '82d',
    'A drop-in that overrides ExecStart',
    'refuse',
    {
      arrange: testbed =>
        shell(
          testbed,
          'etcd2',
          'mkdir /etc/systemd/system/etcd.service.d; printf "[Service]\\nExecStart=\\nExecStart=/bin/false\\n" >/etc/systemd/system/etcd.service.d/start.conf; systemctl daemon-reload',
        ),
      undo: testbed =>
        shell(testbed, 'etcd2', 'rm -r /etc/systemd/system/etcd.service.d; systemctl daemon-reload'),
    },
    'etcd2 has conflicting settings in /etc/systemd/system/etcd.service.d/start.conf',
  ),
  onCluster(
    '84',
    'The package manager is locked, but no package is needed',
    'accept',
    {
      arrange: testbed =>
        shell(
          testbed,
          'lb1',
          `systemd-run -q --unit=upgrade perl -e ${commandLine(['use Fcntl; open F, "+>>/var/lib/dpkg/lock-frontend"; fcntl F, F_SETLK, pack("s s l! l! i", F_WRLCK, 0, 0, 0, 0) or die; sleep 600'])}`,
        ),
      undo: testbed => shell(testbed, 'lb1', 'systemctl stop upgrade'),
    },
    '',
  ),
  onCluster(
    '90',
    'A CA that the hosts do not trust',
    'refuse',
    {
      arrange: ({ inventory }) =>
        inventory(found => found.replace(/^ {4}install:\n/m, '    pki: { directory: elsewhere }\n$&')),
    },
    'copy the directory from the machine that last changed this cluster',
  ),
  onCluster(
    '93',
    'An old copy of the PKI folder, with only the CAs',
    'accept',
    {
      arrange: async testbed => {
        const copy = beside(testbed, 'pki')
        await program('rm', ['-rf', copy])
        await program('mkdir', [copy])
        await program('cp', ['-a', join(dirname(testbed.lab.inventory), 'pki', testbed.lab.name), copy])
        testbed.inventory(found => found.replace(/^ {4}install:\n/m, `    pki: { directory: ${copy} }\n$&`))
      },
    },
    '',
  ),
]
