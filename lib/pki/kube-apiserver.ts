import { join, relative } from 'node:path'
import { stringify } from 'yaml'
import { type Action, type Told, table } from '../hosts/actions.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { quote } from '../show/commands.ts'
import { linesOf } from '../show/text.ts'
import { day, inspectCertificate } from './certificate.ts'
import { endpointsOf, folderActions, owner, requireIssuer } from './client-folder.ts'
import type { Asker, Options } from './keys.ts'
import { textOf } from './local-files.ts'
import { APISERVER_USER, apiserver } from './profiles.ts'

/** On the operator's machine: the folder and the three files in it, which are handed over together. */
export const filesFor = (cluster: Cluster) => {
  const folder = join(cluster.pki.directory, 'kubernetes')
  return {
    folder,
    ca: join(folder, 'etcd-ca.crt'),
    certificate: join(folder, 'apiserver-etcd-client.crt'),
    key: join(folder, 'apiserver-etcd-client.key'),
  }
}

const apiserverOf = (cluster: Cluster) => owner(cluster, APISERVER_USER, apiserver)

/** @throws usage where its certificate can neither be issued nor handed on, before any host is contacted */
export const requireCertificate = (cluster: Cluster, options: Options, asking: Asker): Promise<void> =>
  requireIssuer(cluster, options, asking, [apiserverOf(cluster)])

/** What is due in the folder on the operator's machine. */
export const certificateActions = (cluster: Cluster): Action[] =>
  folderActions(cluster, filesFor(cluster), apiserverOf(cluster))

/** What the certificate in the folder says. */
export const certificateShown = (cluster: Cluster): Told[] => {
  const found = inspectCertificate(textOf(filesFor(cluster).certificate) ?? '')
  if (!found) return []
  const row = [found.commonName ?? '', found.organization ?? '–', found.serial, day(found.notAfter)]
  return [table(['COMMON NAME', 'ORGANIZATION', 'SERIAL', 'VALID UNTIL'], [row])]
}

/** Where a control plane node has its files (Kubernetes docs, "PKI certificates and requirements"). */
const NODE = {
  ca: '/etc/kubernetes/pki/etcd/ca.crt',
  certificate: '/etc/kubernetes/pki/apiserver-etcd-client.crt',
  key: '/etc/kubernetes/pki/apiserver-etcd-client.key',
}
/** What kube-apiserver keeps its objects under unless told otherwise. */
const PREFIX = '/registry'

const PLACES = [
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
]

/** Everything to copy and to paste, so that a kube-apiserver becomes a client of this cluster: what to do, and a table. */
export const instructions = (cluster: Cluster): [title: string, shown: Told][] => {
  const { members: endpoints, balancers } = endpointsOf(cluster)
  // kube-apiserver itself goes on with another endpoint when one fails.
  const servers = `--etcd-servers=${endpoints.join(',')}`
  const others = [
    `--etcd-cafile=${NODE.ca}`,
    `--etcd-certfile=${NODE.certificate}`,
    `--etcd-keyfile=${NODE.key}`,
    `--etcd-prefix=${PREFIX}`,
  ]
  // kubeadm reference, ExternalEtcd.
  const kubeadm = {
    apiVersion: 'kubeadm.k8s.io/v1beta4',
    kind: 'ClusterConfiguration',
    etcd: {
      external: { endpoints, caFile: NODE.ca, certFile: NODE.certificate, keyFile: NODE.key },
    },
  }
  const { ca, certificate, key } = filesFor(cluster)
  const copied = [
    [ca, NODE.ca, '0644'],
    [certificate, NODE.certificate, '0644'],
    [key, NODE.key, '0600'],
  ].map(([path, ...there]) => [relative(cluster.inventory.directory, path!), ...there])
  // kube-apiserver's unit of older packages passes them on; folded as systemd.exec(5) reads them under EnvironmentFile=.
  const variables = `KUBE_ETCD_SERVERS="${servers}"
# Keep what KUBE_API_ARGS says already, and add:
KUBE_API_ARGS="${others.join(' \\\n')}"`
  const balanced = `--etcd-servers=${balancers.join(',')}`
  // etcdctl's options, whose names most other clients share.
  const options = [`--endpoints=${endpoints}`, `--cacert=${ca}`, `--cert=${certificate}`, `--key=${key}`]
  const pages: [title: string, columns: string[], rows: string[][] | string][] = [
    [
      'Copy these files to each control plane node, as root',
      ['FILE HERE', 'ON EACH CONTROL PLANE NODE', 'MODE'],
      copied,
    ],
    [
      'Restart kube-apiserver: it reads the CA only at startup',
      ['KUBE-APISERVER AS', 'RESTART AFTER COPYING, ONE NODE AT A TIME'],
      [
        ['static pod', 'crictl stop $(crictl ps -q --name kube-apiserver)'],
        ['systemd unit', 'systemctl restart kube-apiserver'],
      ],
    ],
    ['Give kube-apiserver these flags', ['KUBE-APISERVER'], [servers, ...others].join('\n')],
    [
      'Or, by the load balancers, this for the first one',
      ['KUBE-APISERVER BY LOAD BALANCER'],
      balancers.length ? balanced : [],
    ],
    ['See where the flags go', ['KUBE-APISERVER BY', 'ITS FLAGS ARE IN', 'AND THEN'], PLACES],
    [
      'Or give kubeadm this (before Kubernetes 1.31: v1beta3)',
      ['KUBEADM'],
      stringify(kubeadm, { lineWidth: 0 }),
    ],
    ['Or, with older packages, put this into /etc/kubernetes/apiserver', ['OLDER PACKAGES'], variables],
    [
      'For authentication name it in the inventory, and run 13-client-access',
      ['INVENTORY'],
      `# It compacts, which only root may.\naccess: { ${APISERVER_USER}: { all: true } }`,
    ],
    ['Give any other client these options', ['OTHER CLIENTS'], options.map(quote).join('\n')],
  ]
  return pages.flatMap(([title, columns, found]) => {
    // A line is a row of its own, which no window folds where it has no blanks.
    const rows = typeof found === 'string' ? linesOf(found).map(line => [line]) : found
    return rows.length ? [[title, table(columns, rows)]] : []
  })
}
