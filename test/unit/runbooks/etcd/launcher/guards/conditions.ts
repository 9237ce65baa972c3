import { rmSync } from 'node:fs'
import { mock } from 'node:test'
import { HEADER, sha256 } from '../../../../../../lib/resources/files.ts'
import rotate from '../../../../../../runbooks/12-rotate-certificates.ts'
import remove from '../../../../../../runbooks/19-remove.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import {
  asRetired,
  caEntry,
  localRecord,
  writeLocalRecord,
} from '../../../../../../runbooks/etcd/pki/local-record.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { rename } from '../../../../../simulation/data-functions.ts'
import { withoutTls } from '../../../../../simulation/load-balancers.ts'
import { authority, DAY } from '../../../../../simulation/pki/fixtures.ts'
import { running } from '../../../../../simulation/removal.ts'
import type { Hosts } from '../../../../../simulation/simulation.ts'
import { writable } from '../../../../../simulation/writable.ts'
import { edited, type Secured, smaller, withEtcd } from '../../../../promises/fixture.ts'
import { restorable } from '../../../09-restore/restorable.ts'
import { afterMove } from '../../../16-move/fixture.ts'
import { freshCluster } from './fixture.ts'
import { ALL, addClient, removeFiles, STATES, stop } from './states.ts'

type Row = {
  claim: string
  /** A state that a guard refuses without the exception. `run` replaces the plain run of the runbook. */
  given: () => Promise<{ w: Hosts; inventory: ClusterSpec; run?: () => Promise<unknown> }>
  words?: string[]
  /** Each pattern must match a changed file or a command to etcd. Everything else on all hosts must stay unchanged. */
  changesOnly: RegExp[]
  thenRefuses?: RegExp
}

type Cause = (w: Secured) => unknown

/** A healthy cluster after these causes, or states of states.ts. The last inventory that a cause returns is used. */
const after =
  (...causes: (Cause | string)[]) =>
  async () => {
    const w = await freshCluster()
    let inventory = w.demo
    for (const cause of causes) {
      const named = Object.values(STATES)
        .flat()
        .find(([name]) => name === cause)
      const result = await (named?.[2] ?? (cause as Cause))(w)
      if (Object(result).members) inventory = result as ClusterSpec
    }
    return { w, inventory }
  }

const newSetting: Cause = w => edited(w.demo)
const newVersionAndSetting: Cause = w => edited(withEtcd(w.demo, { version: '3.7.1' }))
const oneStopped: Cause = w => stop(w, ['etcd3'])
const newMachine: Cause = w => w.wipe('etcd3')
const BAD_CERTIFICATE = 'an empty admin certificate'

const etcdctlFails =
  (name: string, error: string): Cause =>
  w => {
    w.answers[`${name} output etcdctl_error`] = error
  }
const noEtcdctl: Cause = w => {
  removeFiles(w, 'etcd1', paths.binary(w.demo, 'etcdctl'))
  etcdctlFails('etcd1', 'there is no etcdctl on this host')(w)
}
const passwordWithoutTls: Cause = w => {
  Object.assign(w.answers, withoutTls('etcd2'))
  etcdctlFails('etcd2', 'Error: etcdserver: user name is empty')(w)
}
const trustsOldCa: Cause = async w => {
  const { certificate: pem } = await authority()
  writeLocalRecord(writable(w.demo), [...localRecord(w.demo), asRetired(caEntry('client', pem))])
  for (const name of ALL) {
    const file = w.on(name).files.get(paths.clientCaFile)!
    file.text += pem.replaceAll('\r', '')
    file.sha256 = sha256(file.text!)
  }
}

const losesPeerCa: Cause = w => {
  for (const end of ['crt', 'key']) rmSync(`${w.demo.pki.directory}/peer-ca.${end}`)
}

const stoppedByRestore: Cause = w => {
  stop(w)
  const newCluster = {
    sha256: 'a'.repeat(64),
    token: 'a',
    bump: 1,
    initialCluster: 'etcd1=https://10.0.0.11:2380',
  }
  const marker = {
    format: 1,
    again: '09-restore.ts',
    stage: 'exchanged',
    timestamp: '20261121T100000Z',
    newCluster,
  }
  for (const host of w.demo.members)
    w.write(host.name, paths.operationMarker(w.demo, host), JSON.stringify(marker))
}
const STILL_REFUSED: Row = {
  claim: 'good certificates allow nothing',
  given: after(stoppedByRestore),
  changesOnly: [],
  thenRefuses: /09-restore is not finished/,
}

const RECORDS = /^etcd\d \S+member-serials$/
const NEW_ADMIN_CERTIFICATE = [/^etcd2 .etc.etcd.ssl.client\//, RECORDS]
const FREES_SPACE = [/ compact$/, / defrag$/, / disarm$/, / .run.etcd-runbooks.defragmented$/]

/** By the runbook and the text of the condition. */
export const ROWS: Record<string, Row[]> = {
  '01-install without quorum': [
    {
      claim: 'it adds a release, and leaves the installed release and the units',
      given: after(stop, newMachine, addClient, newVersionAndSetting),
      changesOnly: [/ .opt.etcd.(3\.7\.1|bin)/, /^etcd3 .(opt.etcd$|etc.profile)/],
    },
  ],
  '01-install if etcdctl fails because of a missing binary': [
    {
      claim: 'it leaves an interrupted restore as it is',
      given: after(noEtcdctl, 'an interrupted restore', newSetting),
      changesOnly: [/^etcd1 .opt.etcd.3\.6\.\d+.etcdctl$/],
    },
    {
      claim: 'a fault outside --limit allows nothing',
      given: after(noEtcdctl, newVersionAndSetting),
      words: ['--limit', 'etcd2'],
      changesOnly: [],
      thenRefuses: /another minor version/,
    },
  ],
  '02-unit without quorum': [
    {
      claim: 'only the new machine gets the new version',
      given: after(stop, newMachine, addClient, newVersionAndSetting),
      changesOnly: [/^etcd3 \S+etcd.service$/, /^etcd3 (user|group|.etc.etcd$)/],
    },
  ],
  '03-datadir without quorum': [
    {
      claim: 'only the new machine gets directories',
      given: after(stop, newMachine, addClient, newVersionAndSetting),
      changesOnly: [/^etcd3 (user|group|.etc.tmpfiles.d|.var.lib.etcd|.srv.wal)/],
    },
  ],
  '04-cluster while a member with data is stopped': [
    ...(
      [
        ['a pki/ that lacks a client', /is older than the cluster/],
        ['a write-ahead log below a missing mount', /but etcd has its files there/],
        ['a directory for binaries that all users can change', /other than root can change/],
        ['an install without -T', /cannot use the coreutils/],
        [BAD_CERTIFICATE, /etcd2 runs, but/],
      ] as const
    ).map(([state, thenRefuses]) => ({
      claim: `with ${state}, it starts that member and changes no other`,
      given: after(state, oneStopped, newSetting),
      changesOnly: [/^etcd3 start etcd$/, /^etcd3 \S+etcd.yaml$/],
      thenRefuses,
    })),
    {
      claim: 'a stopped member outside --limit allows nothing',
      given: after(addClient, oneStopped, newSetting),
      words: ['--limit', 'etcd2'],
      changesOnly: [],
      thenRefuses: /is older than the cluster/,
    },
  ],
  '04-cluster if etcdctl fails because of the settings': [
    {
      claim: 'it restarts the members with the settings',
      given: after(etcdctlFails('etcd2', 'connect: connection refused'), newSetting),
      changesOnly: [/ restart etcd$/, /etcd.yaml$/],
    },
  ],
  '05-pki without quorum': [
    {
      claim: 'only the new machine gets certificates',
      given: after(stop, newMachine, newVersionAndSetting),
      changesOnly: [/^etcd3 (user|group|.etc.etcd($|.ssl))/, RECORDS],
    },
  ],
  '05-pki in an unfinished restore or with different data, if a TLS file is unusable': [
    {
      claim: 'it reissues that certificate, and starts no member',
      given: after(stoppedByRestore, w => w.write('etcd2', paths.pair('peer').certificate, '')),
      changesOnly: [/^etcd2 .etc.etcd.ssl.peer\//, RECORDS],
    },
    {
      claim: 'a damaged marker file counts as a restore',
      given: after(stop, w => {
        w.write('etcd1', paths.operationMarker(w.demo, w.demo.members[0]!), '\0')
        w.write('etcd2', paths.pair('peer').certificate, '')
      }),
      changesOnly: [/^etcd2 .etc.etcd.ssl.peer\//, RECORDS],
    },
    STILL_REFUSED,
  ],
  '05-pki if etcdctl fails because of a certificate': [
    {
      claim: 'it reissues that certificate, and leaves an interrupted restore as it is',
      given: after(BAD_CERTIFICATE, 'an interrupted restore', newVersionAndSetting),
      changesOnly: NEW_ADMIN_CERTIFICATE,
    },
    {
      claim: 'it restarts no member to remove an old CA',
      given: after(BAD_CERTIFICATE, 'an interrupted restore', trustsOldCa),
      changesOnly: NEW_ADMIN_CERTIFICATE,
      thenRefuses: /09-restore is not finished/,
    },
  ],
  '09-restore if etcdctl fails because of deleted settings': [
    {
      claim: 'it writes these settings, and replaces the data',
      given: async () => {
        const w = restorable()
        w.machines.get('etcd2')!.files.delete(paths.configFile)
        return { w, inventory: w.cluster }
      },
      words: ['--snapshot', snapshotOf(7).path],
      changesOnly: [
        / (stop|start|enabled) etcd/,
        / disarm$/,
        / .var.lib.etcd/,
        /^etcd2 .etc.etcd/,
        /^etcd2 .usr.local.bin.etcdctls/,
      ],
    },
  ],
  '09-restore in a split cluster or an unfinished restore, if the inventory lists every member': [
    {
      claim: 'it replaces the data, and leaves the settings, the units and the certificates',
      given: async () => {
        const w = restorable(4)
        for (const name of ['etcd3', 'etcd4']) {
          w.write(name, `/var/lib/etcd/${name}.etcd/member`, 'other')
          w.named.add(`other ${name}`)
        }
        w.listed.set('old', new Set(['etcd1', 'etcd2'])).set('other', new Set(['etcd3', 'etcd4']))
        return { w, inventory: edited(w.cluster) }
      },
      words: ['--snapshot', snapshotOf(7).path],
      changesOnly: [/ (stop|start|enabled) etcd/, / disarm$/, / .var.lib.etcd\//],
    },
  ],
  '11-members with quorum, unless a load balancer has left': [
    {
      claim: 'it removes the unlisted member, and leaves the other members',
      given: async () => {
        const w = restorable()
        return { w, inventory: smaller(w), run: () => w.join(smaller(w)) }
      },
      changesOnly: [/^etcd1 member remove$/, /^etcd3 (stop|enabled|paused|.var.lib.etcd)/],
    },
  ],
  '12-rotate-certificates if etcdctl fails because of a certificate, unless `--ca` replaces a valid CA': [
    {
      claim: 'it reissues and revokes the certificates, and leaves the CAs and the processes',
      given: after(BAD_CERTIFICATE, newSetting),
      changesOnly: [
        /^etcd\d .etc.etcd.ssl.(client|server|peer)\//,
        /^etcd\d \S+(revoked\.crl|connections-closed)$/,
        RECORDS,
        /^lb1 .etc.haproxy.(etcd.(check|serials)|haproxy.cfg)/,
      ],
    },
    {
      claim: 'it starts no rotation of a CA',
      given: after(BAD_CERTIFICATE),
      words: ['--ca', 'peer'],
      changesOnly: [],
      thenRefuses: /etcd2 runs, but/,
    },
  ],
  '12-rotate-certificates if `--ca` replaces a CA that `pki/` has recorded, but lacks': [
    {
      claim: 'it replaces that CA and its certificates, and leaves the settings',
      given: after(losesPeerCa, newSetting),
      words: ['--ca', 'peer'],
      changesOnly: [/^etcd\d .etc.etcd.ssl.(peer\/|peer-ca)/, / restart etcd$/, RECORDS],
    },
    {
      claim: 'a directory that also lacks a client allows nothing',
      given: after('a pki/ that lacks a client', losesPeerCa),
      words: ['--ca', 'peer'],
      changesOnly: [],
      thenRefuses: /is older than the cluster/,
    },
  ],
  '12-rotate-certificates in an unfinished restore, if a CA has expired': [
    {
      claim: 'it replaces the CAs and the certificates, and starts no member',
      given: async () => {
        const { w, inventory } = await after(stoppedByRestore)()
        w.answers['lb1 output haproxy_backends'] = ALL.map(name => `${name} DOWN`).join('\n')
        const run = () => {
          mock.timers.enable({ apis: ['Date'], now: Date.now() + (inventory.pki.caDays + 1) * DAY })
          return w.run(rotate).finally(() => mock.timers.reset())
        }
        return { w, inventory, run }
      },
      changesOnly: [/^etcd\d .etc.etcd.ssl\//, /^lb1 .etc.haproxy\//],
    },
    STILL_REFUSED,
  ],
  '14-maintenance during a NOSPACE alarm': [
    {
      claim: 'it frees space, and stops no member',
      given: after(w => w.fill(), addClient, 'a write-ahead log below a missing mount', newVersionAndSetting),
      changesOnly: FREES_SPACE,
    },
    {
      claim: 'it pauses no member to compare the data',
      given: after(
        w => w.fill(),
        w => w.crash('etcd3'),
        'a member that the inventory lacks',
      ),
      words: ['--compare'],
      changesOnly: FREES_SPACE,
      thenRefuses: /has a member etcd3/,
    },
  ],
  '16-move unless a listed machine is revoked': [
    {
      claim: 'it adds the machines again, and leaves the old member',
      given: async () => {
        const w = await afterMove()
        await w.move(['--back', '--clients-updated'])
        return { w, inventory: w.inventory, run: () => w.move([]) }
      },
      changesOnly: [
        /^etcd[234] (member (add|promote)|st(op|art) etcd|enabled|paused|.var.lib.etcd|.etc.etcd)/,
      ],
    },
  ],
  '19-remove once no member has data': [
    {
      claim: 'it changes nothing after a finished removal',
      given: async () => {
        const w = await running()
        await w.run(remove)
        return { w, inventory: w.demo }
      },
      changesOnly: [],
    },
  ],
  '19-remove without quorum': [
    {
      claim: 'it leaves the renamed data and the backups of machines that left',
      given: async () => {
        const w = await running()
        for (const { name, machine } of w.demo.members) {
          const m = w.machines.get(machine)!
          m.runs = false
          rename(m, `/var/lib/etcd/${name}.etcd`, `/var/lib/etcd/${name}.etcd.before-1`)
          w.write(name, `${paths.backupDirectory(w.demo)}/1.db`, 'keys')
          w.write(name, paths.leftMarker, `${HEADER}\n${name} left demo on 2026-11-21 10:00 UTC\n`)
        }
        return { w, inventory: w.demo }
      },
      words: ['--skip-backup'],
      changesOnly: [/ (stop etcd|enabled|.etc\/|.opt.etcd|.var.lib.etcd-runbooks)/],
    },
  ],
  'all if etcdctl fails only because of a missing binary, the settings, or a certificate that 05-pki issues':
    [
      {
        claim: 'it reissues that certificate',
        given: after(BAD_CERTIFICATE),
        changesOnly: NEW_ADMIN_CERTIFICATE,
      },
      {
        claim: 'it restarts no member whose etcdctl it cannot repair',
        given: after(noEtcdctl, passwordWithoutTls, newSetting),
        changesOnly: [],
        thenRefuses: /etcd1 runs, but there is no etcdctl/,
      },
    ],
}
