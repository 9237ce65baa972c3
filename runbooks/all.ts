import { acceptsWrites } from '../lib/etcd/writes.ts'
import { showMembers } from '../lib/health/status.ts'
import { check, runbook } from '../lib/run/runbook.ts'
import preflight from './00-preflight.ts'
import install from './01-install.ts'
import unit from './02-unit.ts'
import datadir from './03-datadir.ts'
import cluster from './04-cluster.ts'
import pki from './05-pki.ts'
import tls from './06-tls.ts'
import haproxy from './07-haproxy.ts'
import backup from './08-backup.ts'

export const all = runbook(import.meta, {
  title: 'Everything, in order',
  about: `
From machines that ssh reaches to a cluster that is secure, balanced and backed up: 00, 01, 02, 03, 05, 04, 06, 07 and
08 over one connection per machine. On what is there already it changes nothing. On a running cluster without TLS it
asks before it migrates it. It exits with code 1 if the cluster does not accept writes at the end.`,
  wholeCluster: true,
  takes: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
  options: { 'new-cluster': 'bootstrap an empty cluster after all data was lost; asks for the cluster name' },
  closing: showMembers,
  next: ['zx runbooks/status.ts', 'etcdctl member list   # on a member', 'docs/onboarding.md'],
  examples: ['zx runbooks/all.ts', 'zx runbooks/all.ts --dry-run', 'zx runbooks/all.ts --cluster all --yes'],
  // Certificates come before the first start, so that no plaintext port ever opens.
  chain: own => [
    preflight,
    install,
    unit,
    datadir,
    pki,
    cluster,
    tls,
    haproxy,
    backup,
    { ...own, title: 'Health' },
  ],
  steps: ({ cluster }) => [check('Check that the cluster accepts writes', [cluster], acceptsWrites)],
})
