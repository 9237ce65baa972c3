import type { GuardName } from '../../../../../../runbooks/etcd/launcher/guards.ts'

// The commands that may pass a guard. Every other command must be refused.
// These lists are written by hand, so that a wider exception fails table.test.ts.

export const PASS_EVERY_GUARD = [
  '05-pki --fetch',
  '05-pki --accept-record',
  '08-backup --now',
  '09-restore --snapshot list',
  '14-maintenance --usage',
  '17-adopt --from',
  '21-diagnose',
  'etcdctl',
  'logs',
  'status',
]

/** In each state of the guard. A runbook without an option stands for all its options. */
export const PASS_GUARD: Record<GuardName, string[]> = {
  'broken-coreutils': ['11-members --replace'],
  'planted-file': ['11-members --replace'],
  'unfinished-run': ['11-members --replace'],
  'former-member': ['11-members --replace', '16-move --back'],
  'unfinished-move': ['08-backup', '16-move'],
  'unmounted-data': ['11-members --replace'],
  'unmounted-disk': ['11-members --replace', '16-move --back'],
  'unmanaged-etcd': ['17-adopt'],
  'removed-cluster': [
    '04-cluster --new-cluster',
    '09-restore --set-up',
    '16-move',
    '17-adopt',
    'all --new-cluster',
  ],
  'other-cluster': [],
  'split-cluster': ['09-restore', '11-members --replace'],
  'other-members': [
    '11-members --replace',
    '09-restore --keys',
    '09-restore --all-keys',
    '09-restore --give-up',
    '16-move',
    '17-adopt',
  ],
  'newer-data': ['11-members --replace', '09-restore', '10-upgrade --back', '16-move --back'],
  'pending-upgrade': ['11-members --replace', '09-restore', '10-upgrade', '16-move --back'],
  'old-pki': ['11-members --replace', '09-restore', '16-move --back'],
  'unsafe-directory': ['11-members --replace'],
  'unrelated-change': ['11-members --replace', 'all'],
  'refused-etcdctl': ['11-members --replace', '09-restore --give-up', '17-adopt', '19-remove --skip-backup'],
}

/** More commands for a guard that refuses while every member is healthy. */
export const PASS_WHILE_HEALTHY: Partial<Record<GuardName, string[]>> = {
  'former-member': ['11-members', '16-move'],
  'other-members': ['11-members'],
}

/** More commands for single states, by their names in states.ts. */
export const PASS_IN_STATE: Record<string, string[]> = {
  'an interrupted restore': ['09-restore'],
  'an interrupted join': ['11-members'],
  'one machine that left': ['11-members', '16-move'],
  'a machine that was revoked while it was off': ['11-members'],
  'machines that all left': ['16-move', '19-remove --skip-backup'],
  'a removed cluster': ['19-remove'],
  'a member that the inventory lacks': ['11-members'],
  'a member that has got another machine': ['11-members'],
  'a newer version for stopped members': ['01-install', '02-unit', '03-datadir', '05-pki'],
  // These runbooks apply neither edit, or the edit is their job.
  'a new setting and a new load balancer port': [
    ...[
      '00-preflight',
      '01-install',
      '02-unit',
      '03-datadir',
      '04-cluster',
      '05-pki',
      '06-tls',
      '07-haproxy',
    ],
    ...['08-backup', '09-restore', '13-client-access', '14-maintenance', '16-move', '17-adopt'],
    ...['19-remove', 'own'],
  ],
  'an empty admin certificate': ['05-pki', '12-rotate-certificates', 'all'],
}
