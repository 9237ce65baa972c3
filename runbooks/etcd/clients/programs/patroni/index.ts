import { INSTALL } from '../../installed-files.ts'
import { wrongNamespace } from '../namespace.ts'
import type { Program } from '../program.ts'
import { findForAuth, inOtherNamespace } from './authentication.ts'
import { RESTART_VIP_MANAGER } from './commands.ts'
import { awaitDatabases, brokenDatabases, recordDatabases } from './databases.ts'
import { findings, missedNodes } from './findings.ts'
import { layout, places } from './layout.ts'
import { endPauses, pauseBeforeEnd } from './pause.ts'
import { cutOffRisk, rebootEffects, rebootRisk } from './reboot.ts'
import { restore } from './restore.ts'
import { NAMESPACE } from './search.ts'
import { stillNeeded } from './split.ts'
import { demotionRisk, pauseBeforeStop } from './stop.ts'
import { unusableVipManager } from './virtual-ip.ts'
import { restartAfterOutage } from './watchers.ts'

const SEE_RESTART = 'follow “Restart Patroni” in docs/patroni.md'

/** Patroni, with the programs that watch its keys: vip-manager and confd. */
export const patroni: Program = {
  templates: ['patroni.yml', 'autobase.yml', 'vip-manager.env'],
  places,
  // Patroni reads its TLS files for each connection. A reload applies neither their paths nor its endpoints (patroni/dcs/etcd.py).
  handOut: ({ ca, certificate, endpointsIn }) => [
    (ca || certificate) &&
      `${INSTALL} Patroni loads them without a restart. If their paths are new, ${SEE_RESTART}.`,
    endpointsIn('patroni.yml') && [
      'Copy etcd3.hosts from patroni.yml to each node. Patroni finds new members automatically.',
      `Only if it cannot reach etcd, ${SEE_RESTART}.`,
      'After a restore, restart it only in the order of “Restore under Patroni” in docs/patroni.md.',
    ],
    (ca || certificate || endpointsIn('patroni.yml')) && [
      'If vip-manager or confd uses this folder, give it the same change, and restart it. Otherwise it can miss a later failover:',
      RESTART_VIP_MANAGER,
    ],
  ],
  howToRestart: `Pause Patroni before its restart, or PostgreSQL stops: ${SEE_RESTART}.`,
  afterNewPassword: [
    'vip-manager and confd miss each switchover until they have this password too, and have restarted:',
    RESTART_VIP_MANAGER,
  ],
  wrongFolder: (run, folder) => wrongNamespace(run, folder, NAMESPACE),
  stillNeeded,
  layout,
  afterDelivery: (_, nodes) => unusableVipManager(nodes),
  process: 'patroni',
  hasOneConnection: true,
  missedNodes,
  stopRisk: (state, { allowDowntime, ...stop }) => demotionRisk(state, allowDowntime, stop),
  beforeStop: pauseBeforeStop,
  rebootRisk,
  cutOffRisk,
  rebootEffects,
  beforeReboot: recordDatabases,
  afterReboot: awaitDatabases,
  beforeEnd: pauseBeforeEnd,
  find: findForAuth,
  finish: async run => {
    try {
      await endPauses(run)
    } finally {
      await restartAfterOutage(run)
    }
  },
  restore,
  findings: (state, nodes) => [findings(state, nodes), brokenDatabases(state)],
  remarks: inOtherNamespace,
}
