// 11-members.ts --replace: gives a damaged member new data from the other members.
//
// By hand, for etcd2:
//   on etcd2: systemctl stop etcd, and rename its data directory
//   etcdctl member remove OLD_ID
//   add etcd2 again, as the header of 11-members.ts shows

import { stopIf } from '../../../lib/errors/problem.ts'
import { except, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { partOf, type Run } from '../../../lib/steps/run.ts'
import { recheck, waitFor } from '../../../lib/steps/wait.ts'
import install from '../../01-install.ts'
import unit from '../../02-unit.ts'
import datadir, { createDataDirectories } from '../../03-datadir.ts'
import { memberSettings } from '../../04-cluster.ts'
import pki from '../../05-pki.ts'
import { protectClients } from '../../etcd/clients/programs/index.ts'
import { remindToStartUnits } from '../../etcd/cluster/dependent-units.ts'
import { isOutsider } from '../../etcd/cluster/identity.ts'
import { type Marker, timestampFor } from '../../etcd/cluster/marker.ts'
import { inspectMember, inspectMembers } from '../../etcd/cluster/state.ts'
import { REPLACING } from '../../etcd/cluster/unfinished-operation.ts'
import { drain } from '../../etcd/network/drain.ts'
import { recordCertificateSerials } from '../../etcd/pki/serial-record.ts'
import { updatePeerUrls } from '../../etcd/service/peer-urls.ts'
import { etcdService, transferLeadership } from '../../etcd/service/restart.ts'
import { confirmSetAside } from '../../etcd/service/set-aside.ts'
import { planRevocation, retireLostCertificates, revokeReplaced } from './certificates.ts'
import { emptyDataDirectory, finishJoin, joinCluster } from './join-steps.ts'
import { inJoinOrder } from './joining.ts'
import {
  canResumeJoin,
  effectsOf,
  needsCertificates,
  resetMachine,
  restoreTools,
  useRunningSettings,
} from './replace.ts'
import { cannotReplace, checkReplacement, harmOfReplacement } from './replace-checks.ts'

/** --replace restarts no other member, so pending edits and unfinished work elsewhere cannot block it. */
export async function replaceMembers(run: Run, hosts: Host[]) {
  const { cluster, options, include } = run

  // 1. Check the other members, and ask.
  await useRunningSettings(run, hosts)
  await checkReplacement(run, hosts)
  await remindToStartUnits(hosts)
  const issuesCertificates = await needsCertificates(run, hosts)
  const revoked = await planRevocation(run, hosts, issuesCertificates)
  const resuming = await hostsWhere(await inspectMembers(hosts), canResumeJoin)
  await confirmSetAside(run, except(hosts, resuming), {
    question: await effectsOf(hosts, revoked.length > 0),
  })
  await updatePeerUrls({ ...run, members: except(run.members, hosts) })
  await retireLostCertificates(run, hosts, revoked)

  // 2. Stop etcd and rename the data. The stop of a leader can cause an election, so the check waits.
  const hasMajority = () => stopIf(waitFor(cluster, () => cannotReplace(hosts), 10))
  for (const host of hosts) {
    if (await canResumeJoin(await inspectMember(host))) continue
    const marker: Marker = {
      format: 1,
      again: REPLACING,
      stage: 'stopping',
      timestamp: timestampFor(options),
    }
    await resetMachine(run, host, marker, async () => {
      await hasMajority()
      // A later refusal would leave the first member stopped.
      if (host === hosts[0]) await recheck(cluster, () => harmOfReplacement(run, hosts))
    })
    await emptyDataDirectory(run, host, marker, async () => {
      await protectClients(run, [host])
      await hasMajority()
      await drain(cluster, host)
      if (isOutsider(await inspectMember(host))) return
      // The etcdctl of this member may be broken. etcd also transfers leadership when it stops.
      await transferLeadership(host).catch(hasMajority)
    })
  }

  // 3. Repair the machine.
  await include(install, undefined, hosts)
  await include(unit, undefined, hosts)
  await include(partOf(datadir, createDataDirectories), undefined, hosts)
  if (issuesCertificates) {
    await include(pki, undefined, hosts)
    await recordCertificateSerials(run)
  }

  // 4. Join. The final settings differ only in keys for the first start, so etcd does not restart.
  for (const host of inJoinOrder(await inspectMembers(hosts))) {
    await joinCluster(run, host)
    if (!options.dryRun)
      await run.rolling(`Write the final settings of ${host.name}`, [host], memberSettings, etcdService(run))
    await finishJoin(run, host)
  }

  // 5. Revoke the certificates that the machine has lost.
  await revokeReplaced(run, hosts, revoked)
  await restoreTools(run, hosts)
}
