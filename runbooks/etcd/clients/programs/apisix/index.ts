import { warning } from '../../../../../lib/errors/problem.ts'
import { INSTALL, inDirectory, thenRestart } from '../../installed-files.ts'
import { findPrefixes, startingWith } from '../../search.ts'
import { clientAt, lockedOutWithoutFolder, type Namespace, wrongNamespace } from '../namespace.ts'
import type { Program } from '../program.ts'

const NAMESPACE: Namespace = {
  key: 'apisix',
  title: 'APISIX',
  file: 'config.yaml',
  harm: 'a node that restarts with another prefix has no routes',
  prefixesIn: startingWith(/^\/apisix\/|^.*\/(?=plugin_metadata\/)/),
  namespacesOf: prefix => [prefix],
}

export const apisix: Program = {
  templates: ['config.yaml'],
  places: folder => inDirectory(folder, '/usr/local/apisix/conf/etcd', 'nobody'),
  handOut: ({ ca, certificate, endpointsIn }) =>
    thenRestart('APISIX on one node at a time', [
      (ca || certificate) && INSTALL,
      endpointsIn('config.yaml') && 'Copy deployment.etcd.host from config.yaml to each node.',
    ]),
  wrongFolder: (run, folder) => wrongNamespace(run, folder, NAMESPACE),
  find: async member => {
    const { prefixes } = await findPrefixes(member, NAMESPACE.prefixesIn)
    const clients = prefixes.map(prefix => clientAt(member.cluster, NAMESPACE, prefix))
    const remainingSteps = (isNew: boolean) =>
      clients.map(
        client =>
          lockedOutWithoutFolder(client) ??
          (isNew &&
            warning(`${client.name} cannot read or change routes until it has its password`, {
              next: `On each node, follow the README.md in ${client.paths}. Then restart APISIX there.`,
            })),
      )
    return { clients, remainingSteps }
  },
}
