import { relative } from 'node:path'
import { stringify } from 'yaml'
import { apiserverFolder, endpointsOf, ensureClientFolder, prepareClients } from '../lib/clients/folder.ts'
import { queryEndpoint } from '../lib/cluster/endpoint.ts'
import { inspectMember } from '../lib/cluster/state.ts'
import { type Host, reachable } from '../lib/core/host.ts'
import type { Run } from '../lib/core/run.ts'
import { runbook } from '../lib/core/runbook.ts'
import { firstFailure, refused, warning } from '../lib/errors/problem.ts'
import { compareVersions } from '../lib/inventory/releases.ts'
import { day, inspectCertificate } from '../lib/pki/certificate.ts'
import { APISERVER_USER } from '../lib/pki/profiles.ts'
import { casNotLoaded, trustsAnotherCa } from '../lib/pki/trusted-cas.ts'
import { textOf } from '../lib/system/local-files.ts'
import { quote } from '../lib/util/quote.ts'
import { linesOf } from '../lib/util/text.ts'

/** Paths on a control plane node (Kubernetes docs, "PKI certificates and requirements"). The keys are kubeadm's. */
const NODE = {
  caFile: '/etc/kubernetes/pki/etcd/ca.crt',
  certFile: '/etc/kubernetes/pki/apiserver-etcd-client.crt',
  keyFile: '/etc/kubernetes/pki/apiserver-etcd-client.key',
}

/** The oldest external etcd that passes the preflight checks of this kubeadm. */
const KUBEADM = { version: '1.34.3', oldestEtcd: '3.5.24' }

export default runbook(
  import.meta,
  {
    title: 'Kubernetes',
    summary: 'Issue a certificate for kube-apiserver',
    about: `
Issues a client certificate for kube-apiserver, and prints its configuration, ready to paste. This runbook changes no etcd
host and no Kubernetes node. It also works while hosts are down.

The certificate, its key and the CA are written to pki/<cluster>/kubernetes, next to the inventory. Copy them to each control
plane node. With pki.from, the runbook uses your certificate named kube-apiserver-etcd-client.

Run this regularly. It renews the certificate when a third of its lifetime is left, or when its CA or subject changes. It
also repairs a key that other users can read. The previous folder is kept as kubernetes.before-<time>.

Use all members as endpoints, because kube-apiserver fails over automatically. Use the load balancers if the nodes cannot
reach the members, or if member addresses must change without a change in Kubernetes. The certificate works for both.

Other etcd clients also need endpoints, CA, certificate and key. The last table shows them as etcdctl options, with paths on
this machine.`,
    examples: [
      'zx runbooks/16-kubernetes.ts --dry-run  # show what would change',
      'zx runbooks/16-kubernetes.ts            # issue it; print the configuration',
      `zx runbooks/16-kubernetes.ts --json | jq -r 'select(.columns[0]? == "KUBEADM") | .rows[][]'`,
    ],
    readOnly: true,
    takes: ['dry-run', 'confirm', 'wait', 'pki-passphrase-fd'],
    prepare: (cluster, options, prompts) => prepareClients(cluster, [APISERVER_USER], options, prompts),
  },
  async run => {
    const { cluster, hosts, members, check } = run

    await check(
      'Check that the members use TLS and trust the client CA',
      reachable(members).map(usesPlainHttp),
      reachable(hosts).map(host =>
        firstFailure(trustsAnotherCa(host), casNotLoaded(host, 'zx runbooks/all.ts')),
      ),
      cluster.members.map(notChecked),
    )
    await ensureClientFolder(run, apiserverFolder(cluster))

    showFiles(run)
    showConfiguration(run)
    await run.report(tooOldForKubeadm(cluster.etcd.version))
  },
)

/** Asks the running member. For a stopped member, its settings count. */
async function usesPlainHttp(member: Host) {
  const { scheme } = await queryEndpoint(member)
  if (scheme ? scheme === 'https' : (await inspectMember(member)).tlsPhase !== 'plain') return
  return refused(`${member.name} still uses plain HTTP`, {
    because: 'clients are not authenticated, and Kubernetes Secrets would cross the network unencrypted',
    state: 'no certificate was issued',
    next: 'move the cluster to TLS:\nzx runbooks/05-pki.ts && zx runbooks/06-tls.ts',
  })
}

function tooOldForKubeadm(version: string) {
  if (compareVersions(version, KUBEADM.oldestEtcd) >= 0) return
  return warning(
    `kubeadm may refuse etcd ${version}. kubeadm ${KUBEADM.version} needs ${KUBEADM.oldestEtcd} or newer`,
    {
      next: 'if you use kubeadm, upgrade etcd first: see docs/runbooks/10-upgrade.md',
    },
  )
}

function notChecked({ name, unreachable }: Host) {
  return (
    unreachable &&
    warning(
      `${name} can't be reached, so its TLS settings are not checked. It is still listed as an endpoint`,
    )
  )
}

function show({ emit, table }: Run, instruction: string, columns: string[], rows: string[][]) {
  emit({ event: 'note', message: `\n${instruction}:` })
  table({ columns, rows })
}

function showFiles(run: Run) {
  const { ca, certificate, key } = apiserverFolder(run.cluster)
  const local = (path: string) => relative(run.cluster.inventory.directory, path)

  const issued = inspectCertificate(textOf(certificate) ?? '')
  if (issued)
    run.table({
      columns: ['COMMON NAME', 'ORGANIZATION', 'SERIAL', 'VALID UNTIL'],
      rows: [[issued.commonName ?? '', issued.organization ?? '–', issued.serial, day(issued.notAfter)]],
    })
  show(
    run,
    'Copy these files to each control plane node, as root',
    ['FILE HERE', 'ON EACH CONTROL PLANE NODE', 'MODE'],
    [
      [local(ca), NODE.caFile, '0644'],
      [local(certificate), NODE.certFile, '0644'],
      [local(key), NODE.keyFile, '0600'],
    ],
  )
  show(
    run,
    'Restart kube-apiserver, because it reads the CA only at startup',
    ['KUBE-APISERVER AS', 'RESTART AFTER COPYING, ONE NODE AT A TIME'],
    [
      ['static pod', 'crictl stop $(crictl ps -q --name kube-apiserver)'],
      ['systemd unit', 'systemctl restart kube-apiserver'],
    ],
  )
}

function showConfiguration(run: Run) {
  const paste = (instruction: string, heading: string, lines: string[]) =>
    show(
      run,
      instruction,
      [heading],
      lines.map(line => [line]),
    )
  const { members, loadBalancers } = endpointsOf(run.cluster)
  const servers = `--etcd-servers=${members.join(',')}`
  const flags = [
    `--etcd-cafile=${NODE.caFile}`,
    `--etcd-certfile=${NODE.certFile}`,
    `--etcd-keyfile=${NODE.keyFile}`,
    '--etcd-prefix=/registry',
  ]

  paste('Give kube-apiserver these flags', 'KUBE-APISERVER', [servers, ...flags])
  if (loadBalancers.length)
    paste('To use the load balancers, replace the first flag', 'KUBE-APISERVER BY LOAD BALANCER', [
      `--etcd-servers=${loadBalancers.join(',')}`,
    ])
  show(
    run,
    'Set the flags in this place',
    ['INSTALLATION', 'FLAGS ARE IN', 'THEN'],
    [
      ['kubeadm, new', 'the ClusterConfiguration below', 'kubeadm init --config FILE'],
      [
        'kubeadm, existing',
        'the static pod, and the ConfigMap kubeadm-config in kube-system',
        'kubeadm upgrade keeps them',
      ],
      ['static pod', '/etc/kubernetes/manifests/kube-apiserver.yaml, command:', 'the kubelet restarts it'],
      [
        'systemd unit',
        '/etc/systemd/system/kube-apiserver.service, ExecStart=',
        'systemctl daemon-reload; systemctl restart kube-apiserver',
      ],
      ['older packages', '/etc/kubernetes/apiserver', 'systemctl restart kube-apiserver'],
    ],
  )

  const kubeadm = {
    apiVersion: 'kubeadm.k8s.io/v1beta4',
    kind: 'ClusterConfiguration',
    etcd: { external: { endpoints: members, ...NODE } },
  }
  paste(
    'With kubeadm, use this configuration (v1beta3 before Kubernetes 1.31)',
    'KUBEADM',
    linesOf(stringify(kubeadm, { lineWidth: 0 })),
  )
  paste('With older packages, edit /etc/kubernetes/apiserver', 'OLDER PACKAGES', [
    `KUBE_ETCD_SERVERS="${servers}"`,
    '# Keep the current flags in KUBE_API_ARGS, and add:',
    ...linesOf(`KUBE_API_ARGS="${flags.join(' \\\n')}"`),
  ])
  paste('For authentication, add this to the inventory and run 13-client-access', 'INVENTORY', [
    '# kube-apiserver compacts the history, which only root may do.',
    `access: { ${APISERVER_USER}: { all: true } }`,
  ])

  const { ca, certificate, key } = apiserverFolder(run.cluster)
  const options = [
    `--endpoints=${members.join(',')}`,
    `--cacert=${ca}`,
    `--cert=${certificate}`,
    `--key=${key}`,
  ]
  paste('Give other clients these options', 'OTHER CLIENTS', options.map(quote))
}
