import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../../../lib/resources/files.ts'
import { readStatus } from '../../../../../../runbooks/etcd/health/status/status.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { manifestAt } from '../../../../../simulation/backups.ts'
import { patroniAnswer } from '../../../../../simulation/patroni-keys.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { CLIENTS } from '../../clients/programs.ts'
import {
  answerer,
  clusterWith,
  config,
  DOWN,
  demo,
  type Hosts,
  NO_SSH,
  NOW,
  type Overrides,
  onAllMembers,
  statusWith,
} from './fixture.ts'

const DAY = 86_400_000

/** All findings but the missing backup, as `level kind: message → next`. */
const findings = async (hosts: Hosts) =>
  (await statusWith(hosts)).findings
    .filter(({ kind }) => kind !== 'no-backup')
    .map(({ level, kind, message, next }) => `${level} ${kind}: ${message} → ${adviceText(next)}`)

test('a wrong clock comes before the missing leader that it causes', async () => {
  const [clock, effect] = await findings({ etcd3: { skew: -242 * DAY, status: { leaderId: '0' } } })
  assert.match(clock!, /^fail clock: etcd3: its clock differs by -242 days.*timedatectl set-ntp true/s)
  assert.match(effect!, /^fail no-leader: etcd3/)
})

test('a small offset, and a wrong clock on this machine, are one warning each', async () => {
  assert.match(String(await findings({ lb1: { skew: 2000 } })), /^warn clock: lb1: .* \+2.0 s/)
  const local = await findings({ ...onAllMembers({ skew: DAY }), lb1: { skew: DAY } })
  assert.equal(local.length, 1)
  assert.match(local[0]!, /^warn local-clock: This machine's clock differs by -1.0 days/)
})

test('a disk that would be missing after a reboot is a warning', async () => {
  const found = await findings({ etcd2: { outputs: { manual_mounts: '/var/lib/etcd' } } })
  assert.match(String(found), /^warn mount: etcd2: \/var\/lib\/etcd is mounted, but is not in \/etc\/fstab/)
})

test('a directory of another user is one finding', async () => {
  const found = await findings({ etcd2: { files: { '/opt': { type: 'directory', owner: 'alice' } } } })
  assert.deepEqual(
    found.map(line => line.split(':')[0]),
    ['warn unsafe-path'],
  )
})

test('a backup with a time in the future is a finding, and hides no missed backups', async () => {
  const manifests = [2 * DAY, -3 * DAY].map(ms =>
    manifestAt('10:00', { at: new Date(NOW.getTime() + ms).toISOString() }),
  )
  const outputs = { '.json': manifests.map(manifest => JSON.stringify(manifest)).join('\n') }
  const status = await statusWith({ etcd3: { outputs } })
  assert.equal(status.members[2]!.backup?.ageSeconds, 3 * 86_400)
  assert.deepEqual(
    status.findings.map(({ kind }) => kind),
    ['future-backup', 'old-backup'],
  )
  assert.match(adviceText(status.findings[0]!.next), /08-backup.ts --now.* rm (\S+)\.db \1\.json/s)
})

test('a member with another address in its settings is sent to 11-members', async () => {
  const settings = `${HEADER}\n${config()}advertise-client-urls: https://10.0.9.9:2379\n`
  const texts = { [paths.configFile]: settings }
  assert.match(
    String(await findings({ etcd2: { texts } })),
    /^warn new-address: etcd2 .*10.0.0.12.*11-members.ts$/,
  )
  assert.match(String(await findings({ etcd2: { ...DOWN, texts } })), /^fail new-address: .*11-members.ts$/)

  // Next to different data, 11-members would choose a side.
  const split = String(await findings({ etcd2: { texts, status: { clusterId: '8' } } }))
  assert.match(split, /You must choose/)
  assert.doesNotMatch(split, /new-address/)
})

test('a full database comes before a host that is off, and its command leaves that host out', async () => {
  const full = { status: { errors: ['memberID:2 alarm:NOSPACE '] } }
  const [first] = await findings({ etcd1: full, etcd2: full, etcd3: NO_SSH })
  assert.match(first!, /^fail alarm-nospace.*14-maintenance.ts --without etcd3$/)
})

const patroni = (values: Record<string, object>): Overrides => {
  const entries = Object.entries({ initialize: {}, config: {}, ...values })
  const keys = Object.fromEntries(entries.map(([key, value]) => [`/service/main/${key}`, value]))
  return {
    outputs: {
      client_keys: patroniAnswer(keys, 'client_keys'),
      patroni_values: patroniAnswer(keys, 'patroni_values /service/main/ etcdctl'),
    },
  }
}

test('a Patroni that cannot be read is a warning', async () => {
  const outputs = { ...patroni({}).outputs, patroni_values: '' }
  assert.match((await findings({ etcd1: { outputs } })).join(), /^warn patroni-unread: .*\/service\/main\//)
})

test('a paused and an outdated Patroni are warnings', async () => {
  assert.deepEqual(await findings({ etcd1: patroni({ 'members/pg1': { version: '4.1.1' } }) }), [])
  const found = await findings({
    etcd1: patroni({ config: { pause: true }, 'members/pg1': { version: '3.0.2' } }),
  })
  assert.match(
    found[0]!,
    /^warn patroni-paused: .*no automatic failover.*every node and a leader.*patronictl resume --wait$/s,
  )
  assert.match(found[1]!, /^warn patroni-outdated: Patroni 3.0.2 \(\/service\/main\/\)/)
})

test('status fails while etcd keeps refusing a program of a cluster with Patroni', async () => {
  const kinds = async (refusals: string) => {
    const spec = { ...demo, access: { pg: CLIENTS['pg-main']! } }
    const status = await statusWith(onAllMembers({ outputs: { refused_requests: refusals } }), spec)
    return status.findings.map(({ level, kind }) => `${level} ${kind}`)
  }
  assert.ok((await kinds('5')).includes('fail locked-out'))
  assert.ok(!(await kinds('1')).includes('fail locked-out'))
})

test('a service that a runbook can start again has that runbook in its advice', async () => {
  const failed = { LoadState: 'loaded', Result: 'exit-code' }
  const found = await findings({
    lb1: { units: { 'haproxy.service': {} } },
    etcd2: { units: { [paths.backupService]: failed } },
  })
  assert.match(found[0]!, /^fail balancer-down.*07-haproxy.ts$/s)
  assert.match(found[1]!, /^warn backup-failed.*08-backup.ts --now --limit etcd2$/s)
})

test('CA files count as loaded after the clock was corrected, unless they changed after the start', async () => {
  const now = Date.now() / 1000
  const startedWithOldClock = 1000
  const needsRestart = async (modified: number) => {
    const { members } = await statusWith({
      etcd2: {
        texts: { [paths.configFile]: config(`trusted-ca-file: ${paths.clientCaFile}`) },
        files: { [paths.startedLink]: { modified: startedWithOldClock }, [paths.clientCaFile]: { modified } },
        outputs: { start_time: String(now - 600) },
      },
    })
    return members[1]!.pendingRestart
  }
  assert.equal(await needsRestart(now - 86_400), false)
  assert.equal(await needsRestart(now - 60), true)
  assert.equal(await needsRestart(startedWithOldClock + 60), true)
})

test('a full disk with only the settings is a warning', async () => {
  const etcd2 = {
    texts: { '/proc/mounts': '/dev/sda / ext4 rw\n/dev/sdb /var ext4 rw' },
    outputs: { free_space: 'Avail\n9999999 0 0 /var\n9999999 0 0 /var\n9999999 0 0 /var\n0 0 0 /' },
  }
  assert.match(String(await findings({ etcd2 })), /^warn mount: etcd2: 0 B free for the settings.*df -h \//s)
})

test('a pending peer port is one warning, and not a new address', async () => {
  const spec = { ...demo, etcd: { ...demo.etcd, peerPort: 2390 } }
  const kinds = (await statusWith({}, spec)).findings.map(({ kind }) => kind)
  assert.deepEqual(kinds, ['new-port', 'no-backup'])
})

test('the firewall between the members and an empty replacement is not a finding', async () => {
  const blocks = (...last: number[]) => ({
    outputs: { probe_ports: last.map(n => `10.0.0.${n}/2380 filtered`).join('\n') },
  })
  const kindsAt = async (address: string) => {
    const members = demo.members.with(2, { ...demo.members[2]!, address, peerAddress: address })
    const etcd3 = { ...DOWN, ...blocks(11, 12), files: { '/var/lib/etcd/etcd3.etcd/member': undefined! } }
    const status = await statusWith({ etcd1: blocks(13), etcd2: blocks(13), etcd3 }, { ...demo, members })
    return status.findings.map(({ kind }) => kind).join()
  }
  assert.match(await kindsAt('10.0.0.13'), /peer-disconnected/)
  assert.doesNotMatch(await kindsAt('10.0.0.14'), /peer-disconnected/)
})

test('without a leader, the first advice is to wait, and all members share it', async () => {
  const [first, , third] = await findings(onAllMembers({ status: { leaderId: '0' }, list: false }))
  assert.match(first!, /^fail no-leader: [^→]*→ after a network fault, wait two minutes/)
  assert.equal(third!.split('→')[1], first!.split('→')[1])
})

test(
  'a cluster that was set back comes before the start of a member, which may have newer data',
  slowTest(),
  async () => {
    const outputs = { '.json': JSON.stringify(manifestAt('08:00', { clusterId: '7', revision: 99 })) }
    const honest = answerer(demo.members[0]!) as (query: string) => unknown
    const etcd1 = {
      outputs: {
        member_status: `${honest('output member_status')}\nrevision 42`,
        'get health': '{"header":{"revision":42}}',
      },
    }
    const [first, second] = (await statusWith({ etcd1, etcd3: { ...DOWN, outputs } })).findings
    assert.deepEqual([first!.kind, second!.kind], ['cluster-set-back', 'member-down'])
    assert.match(adviceText(first!.next), /^Stop the clients.*\netcd3 may have newer data.*--snapshot/s)

    const adviceWith = async (etcd2: Hosts[string]) => {
      const { findings } = await statusWith({ etcd1, etcd2, etcd3: { outputs } })
      return adviceText(findings.find(({ kind }) => kind === 'cluster-set-back')!.next)
    }
    assert.match(await adviceWith(NO_SSH), /etcd2 may have newer data/)
    assert.doesNotMatch(await adviceWith({}), /newer data/)
  },
)

test('a full log disk is a finding like a full data disk', async () => {
  const spec = { ...demo, etcd: { ...demo.etcd, walBase: '/wal' } }
  const diskAt = async (percent: number) => {
    const cluster = await clusterWith({}, spec)
    const { output } = cluster.members[1]!
    cluster.members[1]!.output = async script =>
      JSON.stringify(script).includes('df -Pk') && JSON.stringify(script).includes('/wal/')
        ? `/dev/sdb 100 99 1 ${percent}% /wal`
        : output(script)
    const { findings } = await readStatus(cluster, undefined, NOW)
    const found = findings.find(({ kind }) => kind === 'disk')
    return found && `${found.level}: ${found.message} → ${adviceText(found.next)}`
  }
  assert.equal(await diskAt(89), undefined)
  assert.match((await diskAt(90))!, /^warn: /)
  assert.match((await diskAt(99))!, /^fail: .*etcd's WAL on etcd2 is 99 % full.*df -h \/wal\b/s)
})
