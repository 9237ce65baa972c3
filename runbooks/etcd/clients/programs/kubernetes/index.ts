import { command } from '../../../../../lib/util/quote.ts'
import { clientFolders, folderPaths, hasNodes } from '../../access.ts'
import { INSTALL } from '../../installed-files.ts'
import { findPrefixes, startingWith } from '../../search.ts'
import type { Program } from '../program.ts'
import { endpointLists, PLACES } from './apiserver.ts'
import { copiedManifest, secondKubernetes, tooOldForKubeadm } from './checks.ts'
import { askToEditManifests, outdatedConfigMap, updateConfigMap } from './kubeadm.ts'
import { layout } from './layout.ts'
import { restartOutage } from './restart.ts'

/** The values of --etcd-prefix among these keys, such as `/registry/`. */
export const kubernetesPrefixes = startingWith(/^.*\/(?=namespaces\/(default|kube-system)$)/)

export const kubernetes: Program = {
  templates: [
    'kube-apiserver.flags',
    'kube-apiserver.sed',
    'apiserver.env',
    'kubeadm.yaml',
    'k0s.yaml',
    'kubespray.yml',
  ],
  places: () => PLACES,
  handOut: ({ ca, certificate, endpointsIn }) => {
    const [members, loadBalancers] = [endpointsIn('kube-apiserver.flags'), endpointsIn('README.md')]
    return [
      (ca || certificate) && INSTALL,
      members &&
        'Replace --etcd-servers on each node, as README.md shows. With kubespray, apply the new kubespray.yml.',
      loadBalancers && 'If kube-apiserver uses the load balancers, set --etcd-servers as README.md shows.',
      (ca || members || loadBalancers) && [
        'Restart kube-apiserver on one node at a time. For a static pod:',
        command('crictl stop $(crictl ps -q --name kube-apiserver)'),
      ],
      (members || loadBalancers) && [
        'With kubeadm, also change etcd.external.endpoints, or an upgrade restores the old endpoints:',
        command('kubectl -n kube-system edit configmap kubeadm-config'),
      ],
    ]
  },
  wrongClients: secondKubernetes,
  layout,
  endpointLists,
  restartOutage,
  askToEdit: askToEditManifests,
  afterDelivery: updateConfigMap,
  process: 'kube-apiserver',
  alwaysConnected: 'kube-apiserver',
  find: async member => {
    const { prefixes } = await findPrefixes(member, kubernetesPrefixes)
    const folders = clientFolders(member.cluster).filter(({ access }) => access.kubernetes)
    const paths = folderPaths(member.cluster, folders).join(' or ')
    const accessLine = 'kubernetes: { kubernetes: true }'
    return {
      clients: prefixes.map(prefix => ({ name: `Kubernetes (${prefix})`, folders, accessLine })),
      unprepared:
        prefixes.length && !folders.every(hasNodes)
          ? {
              need: `kube-apiserver needs the certificate in ${paths}`,
              because:
                'a certificate with another name loses access, and etcd does not report which certificate a client uses',
              next: `follow the README.md in ${paths} on each control plane node.`,
            }
          : undefined,
    }
  },
  findings: async (_, readNodes) => {
    const nodes = (await readNodes()).filter(({ folder }) => folder.access.kubernetes)
    const clients = Map.groupBy(nodes, ({ folder }) => folder.user).values()
    return [nodes.map(copiedManifest), clients.map(own => outdatedConfigMap(own)).toArray()]
  },
  remarks: ({ cluster }) => tooOldForKubeadm(cluster),
}
