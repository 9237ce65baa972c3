import assert from 'node:assert/strict'
import { minorNumber } from '../../../../runbooks/etcd/inventory/releases.ts'
import { labVersion } from '../../../lab/releases.ts'
import { sample } from '../../../simulation/random.ts'
import { mustRun, outputOf, runToEnd } from '../../run.ts'
import { putMegabytes, shell, type Testbed } from '../../testbed.ts'
import type { Disaster } from './disaster.ts'
import {
  blockedSsh,
  changedValue,
  corruptDatabase,
  corruptWal,
  cutOff,
  deletedData,
  ETCDCTL,
  etcdctl,
  type Fault,
  hungDisk,
  lostDisk,
  poweredOff,
  setBack,
  whileDown,
} from './faults.ts'

const WRONG_URL = '--peer-urls=https://127.0.0.1:23800'

const everywhere = (fault: Fault) => ({ etcd1: fault, etcd2: fault, etcd3: fault })

const expectSetupRefused = async ({ lab }: Testbed) => {
  const result = await runToEnd('all', lab.inventory, ['--yes'])
  assert.ok(
    result.exit === 1 || result.exit === 5,
    `all.ts exited with code ${result.exit}: ${outputOf(result)}`,
  )
}

const configure = (testbed: Testbed, setting: string) => {
  testbed.settings(`config: { ${setting} }`)
  return mustRun(testbed.lab, '04-cluster')
}

const idOf = (member: string) => `$(${ETCDCTL} member list | grep ', ${member},' | cut -d, -f1)`
const makeEtcd1Leader = (testbed: Testbed) => etcdctl(testbed, `move-leader ${idOf('etcd1')}`)

/** Accidents that take the data of members. */
export const dataLosses: Disaster[] = [
  {
    id: 'one disk lost',
    title: 'A member starts with an empty disk, and the operator runs all.ts',
    faults: { etcd2: lostDisk },
    afterwards: expectSetupRefused,
  },
  {
    id: 'two disks lost',
    title: 'Two of three disks are lost',
    faults: { etcd1: lostDisk, etcd2: lostDisk },
  },
  {
    id: 'survivor off',
    title: 'Two disks are lost, the third machine is off, and the operator creates the data directories',
    faults: { etcd1: lostDisk, etcd2: lostDisk, etcd3: poweredOff },
    afterwards: ({ lab }) => runToEnd('03-datadir', lab.inventory, ['--yes', '--limit', 'etcd1,etcd2']),
  },
  {
    id: 'survivor cut off',
    title: 'Two disks are lost, the third member is cut off, and the operator runs all.ts',
    faults: { etcd1: lostDisk, etcd2: lostDisk, etcd3: cutOff },
    afterwards: expectSetupRefused,
  },
  {
    id: 'all disks lost',
    title: 'Only a backup is left, and the operator runs all.ts',
    faults: everywhere(lostDisk),
    afterwards: expectSetupRefused,
    losesNewKeys: true,
  },
  {
    id: 'data deleted',
    title: 'The data directory of a running member is deleted',
    faults: { etcd2: deletedData },
  },
  {
    id: 'all logs corrupt',
    title: 'All write-ahead logs are corrupt, and the databases are intact',
    faults: everywhere(corruptWal),
  },
  {
    id: 'one set back',
    title: 'A follower starts with an older copy of its data',
    prepare: makeEtcd1Leader,
    faults: { etcd2: setBack },
  },
  {
    id: 'two set back',
    title: 'Two members start with older copies of their data, and elect a leader',
    prepare: testbed => shell(testbed, 'etcd3', 'systemctl stop etcd'),
    faults: { etcd1: setBack, etcd2: setBack },
    afterwards: async testbed => {
      // Each restart of the leader raises the term. With a higher term, etcd3 could win and repair the others.
      for (let round = 0; round < 4; round++)
        await shell(testbed, await testbed.leader(), 'systemctl restart etcd')
      await shell(testbed, 'etcd3', 'systemctl start etcd --no-block')
    },
    finding: /^different-data/,
  },
  {
    id: 'stale backup',
    title: 'All disks are lost, and the last backup is from a member that was cut off',
    prepare: async testbed => {
      const backUp = (host: string) => shell(testbed, host, 'systemctl start etcd-backup')
      await makeEtcd1Leader(testbed)
      await etcdctl(testbed, 'put /keys/new-1 stale')
      await testbed.lab.faults.cut('etcd3')
      await etcdctl(testbed, 'put /keys/new-1 value-1')
      await backUp('etcd1')
      // A member without quorum may refuse the backup.
      await backUp('etcd3').catch(() => {})
      await testbed.lab.faults.heal('etcd3')
    },
    faults: everywhere(lostDisk),
  },
]

/** Accidents with the network, the member list and the content of the database. */
export const outages: Disaster[] = [
  { id: 'ssh blocked', title: 'A member serves, but ssh does not reach it', faults: { etcd2: blockedSsh } },
  { id: 'all cut off', title: 'No member can connect to another member', faults: everywhere(cutOff) },
  {
    id: 'one machine back',
    title: 'Only one of three machines boots after a power cut',
    faults: { etcd2: poweredOff, etcd3: poweredOff },
    afterwards: ({ lab }) => lab.faults.cycle('etcd1'),
  },
  {
    id: 'leftover learner',
    title: 'A disk is lost while the member list has a learner that never started',
    prepare: testbed => etcdctl(testbed, `member add leftover --learner ${WRONG_URL}`),
    faults: { etcd3: lostDisk },
  },
  {
    id: 'wrong peer URL',
    title: 'A member loses its disk, and is added again with a wrong URL',
    faults: { etcd3: lostDisk },
    afterwards: async testbed => {
      await etcdctl(testbed, `member remove ${idOf('etcd3')}`)
      await etcdctl(testbed, `member add etcd3 ${WRONG_URL}`)
    },
    finding: /^unstarted-member/,
  },
  {
    id: 'silent corruption',
    title: 'Values change in the database file of one member',
    faults: { etcd3: changedValue },
    finding: /^different-data: .*etcd1, etcd2 .* or etcd3 /,
  },
  {
    id: 'corruption alarm',
    title: 'The periodic corruption check raises an alarm',
    prepare: async testbed => {
      const prefix = minorNumber(labVersion()) < 6 ? 'experimental-' : ''
      await configure(testbed, `${prefix}corrupt-check-time: 3000000000`)
      await makeEtcd1Leader(testbed)
    },
    faults: { etcd3: changedValue },
    finding: /^alarm-corrupt: .*etcd3/,
  },
  {
    id: 'split cluster',
    title: 'A snapshot is restored by hand on one member',
    prepare: async testbed => {
      const url = `https://${testbed.address('etcd3')}:2380`
      await shell(testbed, 'etcd3', `${ETCDCTL} snapshot save /root/snapshot.db`)
      await whileDown(`rm -r "$data"
        /opt/etcd/bin/etcdutl snapshot restore /root/snapshot.db --data-dir "$data" --name etcd3 \\
          --initial-cluster etcd3=${url} --initial-advertise-peer-urls ${url}
        chown -R etcd: "$data"`)(testbed, 'etcd3')
    },
    finding: /^split-clusters/,
  },
  {
    id: 'over quota',
    title: 'The database is over its quota, and almost all of its content is then deleted',
    prepare: async testbed => {
      await configure(testbed, 'quota-backend-bytes: 5000000')
      await putMegabytes(testbed, 20)
      await etcdctl(testbed, 'del --prefix /filler')
    },
    finding: /^alarm-nospace/,
  },
]

/** Needs a lab with `--disks file`. */
export const diskHangs: Disaster = {
  id: 'hung disk',
  title: 'The disk of a follower hangs',
  prepare: makeEtcd1Leader,
  faults: { etcd2: hungDisk },
}

/** Needs a lab with one member. */
export const singleMemberLosesQuorum: Disaster = {
  id: 'single member',
  title: 'A second member is added with a wrong URL, so the only member loses quorum',
  prepare: testbed => etcdctl(testbed, `member add typo ${WRONG_URL}`),
  finding: /waits for a member/,
}

const DATA_FAULTS = [lostDisk, corruptWal, corruptDatabase]
const PAIRS = DATA_FAULTS.flatMap((first, at) =>
  [...DATA_FAULTS.slice(at + 1), deletedData, cutOff, poweredOff].flatMap(
    (second): Record<string, Fault>[] => [
      { etcd1: first, etcd2: second },
      { etcd3: first, etcd1: second },
    ],
  ),
)

/** Faults on two members. The third member keeps all keys. */
export const randomPairs = (seed: number): Disaster[] =>
  sample(PAIRS, 3, seed).map((faults, at) => ({
    id: `random pair ${at + 1}`,
    title: Object.entries(faults)
      .map(([host, { name }]) => `${host}: ${name}`)
      .join(', '),
    faults,
  }))
