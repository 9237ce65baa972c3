import { eventually, shell, type Testbed } from '../testbed.ts'
import { type Entry, machine, type OnHosts, onCluster } from './entry.ts'
import { NOTHING } from './ssh-setup.ts'

const asked = (book: string, ...flags: string[]): Pick<OnHosts, 'arrange' | 'book' | 'flags'> => ({
  arrange: () => undefined,
  book,
  flags,
})
const SSH = ['INPUT', '-p', 'tcp', '--dport', '22', '-j', 'DROP']
const outOfReach: Pick<OnHosts, 'undo'> & { cut: (testbed: Testbed) => Promise<unknown> } = {
  cut: ({ network }) => network('etcd3', 'iptables', '-I', ...SSH),
  undo: ({ network }) => network('etcd3', 'iptables', '-D', ...SSH),
}
const RESTORE = ['--snapshot', 'latest', '--confirm-cluster', 'rel-inputs']

/** Impossible requests that need hosts to be detected. */
export const requests: Entry[] = [
  onCluster(
    '96e',
    'A restore while a member is unreachable',
    'refuse',
    { ...asked('09-restore', ...RESTORE), arrange: outOfReach.cut, undo: outOfReach.undo, exit: 3 },
    'etcd3 (',
    '--without etcd3',
    NOTHING,
  ),
  onCluster(
    '96f',
    'A restore without a member that answers',
    'refuse',
    asked('09-restore', ...RESTORE, '--without', 'etcd3'),
    'etcd3 is reachable, so it must be restored too',
    'remove etcd3 from --without',
  ),
  onCluster(
    '96g',
    'A restore of a member whose data directory is a mount',
    'refuse',
    {
      ...asked('09-restore', ...RESTORE),
      arrange: testbed =>
        shell(testbed, 'etcd2', 'mount --bind /var/lib/etcd/etcd2.etcd /var/lib/etcd/etcd2.etcd'),
      undo: testbed => shell(testbed, 'etcd2', 'umount -l /var/lib/etcd/etcd2.etcd'),
    },
    'The data directory of etcd2 is a mount point, so it cannot be renamed',
    'mount the disk one directory higher',
  ),
  onCluster(
    '96i',
    'A restore from the survivor of a healthy cluster',
    'refuse',
    asked('09-restore', '--from-survivor', '--confirm-cluster', 'rel-inputs'),
    'The cluster still has quorum',
    'zx runbooks/status.ts',
  ),
  onCluster(
    '97o',
    'Another minor version',
    'refuse',
    {
      arrange: ({ inventory }) =>
        inventory(text =>
          text
            .replace(/version: .*/, `version: ${text.includes('version: 3.6.') ? '3.7.1' : '3.6.14'}`)
            .replace(/amd64: \w+/, `amd64: ${'a'.repeat(64)}`),
        ),
    },
    'is another minor version',
  ),
  machine('97p', 'TLS before there is a cluster', 'refuse', asked('06-tls', '--yes'), 'zx runbooks/'),
  machine('97q', 'A cluster before etcd is there', 'refuse', asked('04-cluster', '--yes'), 'zx runbooks/'),
  machine(
    '97r',
    'A load balancer before there is a cluster',
    'refuse',
    asked('07-haproxy', '--yes'),
    'lb1 has no certificate for health checks',
    'then run the same command again',
  ),
  machine('97s', 'Backups before there is a cluster', 'refuse', asked('08-backup', '--yes'), 'zx runbooks/'),
  onCluster(
    '97t',
    'Plain http for a cluster that uses TLS',
    'refuse',
    asked('04-cluster', '--plaintext', '--yes'),
    '--plaintext cannot turn it off',
  ),
  onCluster(
    '97u',
    'A change while another run holds the lock',
    'refuse',
    {
      arrange: async testbed => {
        testbed.change()
        const since = new Date().toISOString()
        const record = `ann@ops-2 is running 04-cluster on rel-inputs since ${since}`
        await shell(
          testbed,
          'etcd1',
          `mkdir -p /run/etcd-runbooks; echo '${record}' >/run/etcd-runbooks/holder; systemd-run -q --unit=other flock /run/etcd-runbooks/lock sleep 600; sleep 0.3`,
        )
      },
      undo: testbed => shell(testbed, 'etcd1', 'systemctl stop other'),
      book: '04-cluster',
      exit: 4,
    },
    'ann@ops-2 is running 04-cluster on rel-inputs since ',
    'Wait with --wait 5m, or try later.',
  ),
  onCluster(
    '97v',
    'A change that would leave no majority',
    'refuse',
    {
      arrange: async testbed => {
        testbed.change()
        await testbed.lab.faults.partition('etcd3')
      },
      undo: async testbed => {
        await testbed.lab.faults.heal('etcd3')
        await eventually(
          'etcd3 is back',
          () => shell(testbed, 'etcd3', '/opt/etcd/bin/etcdctls endpoint health'),
          120,
        )
      },
      book: '04-cluster',
      flags: ['--yes', '--limit', 'etcd1,etcd2'],
    },
    'etcd3 is down, and without etcd',
    'only 1 of 3 members would be left (2 needed)',
  ),
  onCluster(
    '97w',
    'A schedule that systemd does not understand',
    'refuse',
    {
      arrange: ({ inventory }) =>
        inventory(text =>
          text.replace(/^ {4}install:\n/m, '    backup: { schedule: "whenever it suits" }\n$&'),
        ),
      book: '08-backup',
      exit: 1,
    },
    'does not accept `whenever it suits`',
    'man systemd.time',
  ),
  onCluster(
    '97x',
    'The operator interrupts a run',
    'refuse',
    {
      arrange: ({ change }) => change(),
      meanwhile: (_, { child }) => child.kill('SIGINT'),
      book: '04-cluster',
      exit: 130,
    },
    '',
  ),
]
