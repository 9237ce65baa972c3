import { HEADER } from '../../../../../../lib/resources/files.ts'
import { markAsLeft } from '../../../../../../runbooks/etcd/cluster/former-members.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import type { GuardName } from '../../../../../../runbooks/etcd/launcher/guards.ts'
import { inspectCertificate } from '../../../../../../runbooks/etcd/pki/certificate.ts'
import { encodeCrl } from '../../../../../../runbooks/etcd/pki/crl.ts'
import { formatRecord } from '../../../../../../runbooks/etcd/pki/local-record.ts'
import { put } from '../../../../../simulation/machine.ts'
import { edited, type Secured, withEtcd } from '../../../../promises/fixture.ts'

/** Brings a healthy cluster into the state. Returns the operator's inventory, if that is a part of the state. */
type State = [name: string, refusal: RegExp, cause: (w: Secured) => unknown]

export const ALL = ['etcd1', 'etcd2', 'etcd3']
const dataOf = (name: string) => `/var/lib/etcd/${name}.etcd`

export const stop = (w: Secured, names = ALL) => {
  for (const name of names) w.on(name).runs = false
}
export const removeFiles = (w: Secured, name: string, ...directories: string[]) => {
  const { files } = w.on(name)
  for (const path of files.keys())
    if (directories.some(directory => paths.isInDirectory(path, directory))) files.delete(path)
}
export const loseData = (w: Secured, names: string[]) => {
  stop(w, names)
  for (const name of names) removeFiles(w, name, dataOf(name), '/srv/wal')
}
export const leave = async (w: Secured, names: string[]) => {
  loseData(w, names)
  await w.run(({ members, change }) =>
    change(
      'Leave',
      members.filter(({ name }) => names.includes(name)),
      host => host.change`${markAsLeft(host)}`,
    ),
  )
}
/** The members `on` refuse the certificate of this member or load balancer. */
export const revoke = (w: Secured, name: string, on = ALL.filter(other => other !== name)) => {
  const { files } = ALL.includes(name) ? w.on(name) : w.machines.get(w.demo.loadBalancers[0]!.machine)!
  const { text } = files.get('/etc/etcd/ssl/peer/tls.crt') ?? files.get('/etc/haproxy/etcd/check/tls.crt')!
  const list = encodeCrl([inspectCertificate(text!)!.serial]).toString('latin1')
  for (const member of on) w.write(member, paths.revokedFile, list)
}
export const unmount = (w: Secured, name: string, path: string) =>
  w.write(name, '/etc/fstab', `# disks\nUUID=1 / ext4 defaults 0 1\nLABEL=more\t${path}\text4 nofail 0 2\n`)
export const withoutLast = ({ demo }: Secured): ClusterSpec => ({
  ...demo,
  members: demo.members.slice(0, -1),
})
/** A colleague adds a client, so the operator's pki/ is old. Returns the line that it lacks. */
export const addClient = (w: Secured) => {
  const line = formatRecord([{ kind: 'client', name: 'crm', serial: '0123456789ABCDEF' }])
  w.on('etcd1').files.get(paths.certificateRecord.member)!.text += line
  return line
}
/** The answer of a serving member to status. */
export const endpointStatus = ({ etcd: { version } }: ClusterSpec, clusterId = '7') =>
  `https\n${JSON.stringify([{ Status: { header: { cluster_id: clusterId, member_id: '1' }, version, leader: '1' } }])}`
const interrupt = (w: Secured, again: string) =>
  w.write(
    'etcd2',
    `${dataOf('etcd2')}.restoring`,
    JSON.stringify({ format: 1, again, stage: 'stopping', timestamp: '20261121T100000Z' }),
  )

/** For each guard, the states that it must refuse. */
export const STATES: Record<GuardName, State[]> = {
  'broken-coreutils': [
    [
      'an install without -T',
      /cannot use the coreutils of etcd2/,
      w => {
        w.answers['etcd2 output broken_tools'] = 'install'
      },
    ],
  ],
  'planted-file': [
    [
      'a marker file of the etcd user',
      /restored on etcd1 belongs to etcd/,
      w => {
        w.write('etcd1', `${dataOf('etcd1')}.restored`, '{}')
        w.on('etcd1').files.get(`${dataOf('etcd1')}.restored`)!.owner = 'etcd'
      },
    ],
  ],
  'unfinished-run': [
    ['an interrupted restore', /09-restore is not finished on etcd2/, w => interrupt(w, '09-restore.ts')],
    ['an interrupted join', /11-members is not finished on etcd2/, w => interrupt(w, '11-members.ts')],
  ],
  'former-member': [
    ['one machine that left', /^etcd3 left the cluster demo on 20.* UTC/, w => leave(w, ['etcd3'])],
    ['machines that all left', /^etcd1, etcd2, etcd3 left the cluster demo/, w => leave(w, ALL)],
    [
      'a machine that was revoked while it was off',
      /^etcd3 left the cluster demo .*10.0.0.13 are revoked/,
      w => {
        stop(w, ['etcd3'])
        revoke(w, 'etcd3')
      },
    ],
    ['a revoked load balancer', /^lb1 left the cluster demo .*10.0.0.21 are revoked/, w => revoke(w, 'lb1')],
  ],
  'unfinished-move': [
    [
      'a move without quorum',
      /The move is not finished/,
      w => {
        w.write('etcd1', paths.moveMarker, `${HEADER}\n9\n`)
        stop(w, ['etcd2', 'etcd3'])
      },
    ],
  ],
  'unmounted-data': [
    ['a late disk for the write-ahead log', '/srv/wal'],
    ['a late disk for the data', '/var/lib/etcd'],
  ].map(([name, path]) => [
    name!,
    /A data disk in .etc.fstab is not mounted on etcd3/,
    w => {
      stop(w, ['etcd3'])
      removeFiles(w, 'etcd3', path!)
      unmount(w, 'etcd3', path!)
    },
  ]),
  'unmounted-disk': [
    ['a missing disk for binaries', /Nothing is mounted on .opt of etcd1/, w => unmount(w, 'etcd1', '/opt')],
    [
      'a missing disk on a load balancer',
      /Nothing is mounted on .etc.haproxy of lb1/,
      w => unmount(w, 'lb1', '/etc/haproxy'),
    ],
    [
      'a write-ahead log below a missing mount',
      /but etcd has its files there/,
      w => unmount(w, 'etcd2', '/srv/wal'),
    ],
  ],
  'unmanaged-etcd': [
    [
      'the data of another etcd',
      /etcd3: .var.lib.etcd.default holds the data of another etcd/,
      w => {
        loseData(w, ['etcd3'])
        w.answers['etcd3 output find_etcd_data'] = 'other /var/lib/etcd/default'
      },
    ],
    [
      'a hand-made etcd at the managed paths',
      /etcd3: these runbooks did not set up etcd.service/,
      w => {
        for (const path of [paths.unitFile, paths.configFile]) w.write('etcd3', path, '# By hand.')
      },
    ],
  ],
  'removed-cluster': [
    [
      'a removed cluster',
      /The cluster demo was removed from etcd1, etcd2, etcd3/,
      w => {
        loseData(w, ALL)
        for (const name of ALL) {
          removeFiles(w, name, paths.unitFile, paths.etcdDirectory)
          w.answers[`${name} output ignore_missing ls -d ${dataOf(name)}.removed-`] = 'found'
          put(w.on(name), paths.backupDirectory(w.demo), ['0700'], { type: 'directory' })
        }
      },
    ],
  ],
  'other-cluster': [
    [
      'another cluster name',
      /etcd1 was set up as a member of demo, not of shop/,
      ({ demo }) => withEtcd({ ...demo, name: 'shop' }, { token: 'shop' }),
    ],
  ],
  'split-cluster': [
    [
      'a split cluster',
      /The members belong to (2 )?different clusters/,
      ({ answers, demo }) => {
        const list = {
          header: { cluster_id: '8' },
          members: [{ ID: '9', name: 'etcd3', peerURLs: ['https://10.0.0.13:2380'] }],
        }
        answers['etcd3 output query_endpoint'] = endpointStatus(demo, '8')
        answers['etcd3 output member_status'] =
          `id 9\nversion ${demo.etcd.version}\nhasLeader 1\nisLeader 1\n${JSON.stringify(list)}`
      },
    ],
  ],
  'other-members': [
    ['a member that the inventory lacks', /has a member etcd3 that the inventory does not list/, withoutLast],
    [
      'such a member, while the listed members are stopped',
      /has a member etcd3 \(10.0.0.13\) that the inventory does not list/,
      w => {
        stop(w, ['etcd1', 'etcd2'])
        w.answers['etcd1 output probe_ports 10.0.0.13/2380'] = '10.0.0.13/2380 open'
        return withoutLast(w)
      },
    ],
    [
      'a stopped majority that the inventory lacks',
      /has the members etcd2 \(10.0.0.12\) and etcd3 \(10.0.0.13\) that the inventory does not list/,
      w => {
        stop(w)
        return { ...w.demo, members: w.demo.members.slice(0, 1) }
      },
    ],
    [
      'a load balancer that serves other members than the empty listed machines',
      /has a member etcd3 \(10.0.0.13\) that the inventory does not list/,
      w => {
        loseData(w, ['etcd1', 'etcd2'])
        w.answers['lb1 output probe_ports 10.0.0.13/2379'] = '10.0.0.13/2379 open'
        return withoutLast(w)
      },
    ],
    [
      'a member that has got another machine',
      /another address for etcd3/,
      w => {
        const old = { ...w.demo.members[2]!, address: '10.0.0.3', peerAddress: '10.0.0.3' }
        w.answers['etcd3 output member_status'] = ''
        return { ...w.demo, members: w.demo.members.with(2, old) }
      },
    ],
  ],
  'newer-data': [
    [
      'an older version',
      /etcd1 runs etcd 3.6.* another minor/,
      ({ demo }) => withEtcd(demo, { version: '3.5.33' }),
    ],
    [
      'an older version for stopped members',
      /etcd1 has the data of etcd 3.6.* another minor/,
      w => {
        stop(w)
        return withEtcd(w.demo, { version: '3.5.33' })
      },
    ],
  ],
  'pending-upgrade': [
    [
      'a newer version',
      /etcd1 runs etcd 3.6.*; 3.7.1 is another minor/,
      ({ demo }) => withEtcd(demo, { version: '3.7.1' }),
    ],
    [
      'a newer version for stopped members',
      /etcd1 has the data of etcd 3.6.*; 3.7.1 is another minor/,
      w => {
        stop(w)
        return withEtcd(w.demo, { version: '3.7.1' })
      },
    ],
  ],
  'old-pki': [['a pki/ that lacks a client', /pki.demo is older than the cluster/, addClient]],
  'unsafe-directory': [
    [
      'a directory for binaries that all users can change',
      /other than root can change .opt on etcd2/,
      w => {
        w.write('etcd2', '/opt', '', '0777')
        w.on('etcd2').files.get('/opt')!.type = 'directory'
      },
    ],
  ],
  'unrelated-change': [
    [
      'a new setting and a new load balancer port',
      /would also (restart the members for snapshot-count|cut off the clients at 10.0.0.21:2379)|lb1 does not listen at/,
      ({ demo }) => ({ ...edited(demo), haproxy: { ...demo.haproxy, port: 2479 } }),
    ],
  ],
  'refused-etcdctl': [
    [
      'an empty admin certificate',
      /etcd2 runs, but .* failed to find any PEM data/,
      w => w.write('etcd2', paths.pair('client').certificate, ''),
    ],
  ],
}
