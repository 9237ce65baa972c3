import { isDeepStrictEqual } from 'node:util'
import { allNodes, type HostSpec, ipAddressesOf, nodeSpecs, patroniPrefix } from '../cluster.ts'
import { UNIT } from '../paths.ts'
import type { Check } from './reporter.ts'

/** A run keeps one ssh process for each of them. */
const MAX_NODES = 200

const FOR_OTHER_PROGRAMS = ['directory', 'owner', 'unit', 'check'] as const

const keys: Check = ({ access = {} }, { keyError }) => {
  for (const [name, client] of Object.entries(access)) {
    const refuse = (key: string, message: string) =>
      keyError(`access.${name}.${key} ${message}`, `access.${name}.${key}`)
    const program = client.patroni ? 'Patroni' : client.kubernetes && 'kube-apiserver'
    const given = FOR_OTHER_PROGRAMS.filter(key => client[key] !== undefined)
    if (client.scope && !client.patroni)
      refuse(
        'scope',
        'has no effect without `patroni`. Add Patroni’s namespace, such as `patroni: /service/`',
      )
    else if (!client.nodes) {
      const [key] = [...given, ...(client.ssh ? ['ssh'] : [])]
      if (key) refuse(key, 'has no effect without `nodes`. Add the addresses of the client’s machines')
    } else if (client.apisix)
      refuse('nodes', 'does not work with APISIX, whose settings no run edits. Remove it')
    else if (program && given[0])
      refuse(given[0], `has no effect: runs find that from the process of ${program}. Remove it`)
    else if (!program && !client.directory)
      refuse('nodes', 'needs `directory`, such as /etc/billing/etcd. Add it')
    else if (client.unit === UNIT)
      refuse('unit', 'is the unit of etcd, which a delivery must not restart. Write the unit of the client')
  }
}

const machines: Check = (cluster, { error }) => {
  const { access = {}, firewall } = cluster
  const count = allNodes(cluster).length
  if (count > MAX_NODES) return error(`access has ${count} nodes. The limit is ${MAX_NODES}`, 'access')
  const logins = new Map<string, HostSpec['ssh']>()
  const owners = new Map<string, string>()
  for (const [name, client] of Object.entries(access))
    for (const node of nodeSpecs(cluster, client)) {
      const refuse = (message: string) =>
        error(`access.${name}: ${node.name} ${message}`, `access.${name}.nodes`)
      const place = `${node.machine} ${client.patroni ? `patroni ${patroniPrefix(client)}` : (client.directory ?? 'kubernetes')}`
      const [owner, login = node.ssh] = [owners.get(place), logins.get(node.machine)]
      if (owner === name) refuse('is listed twice')
      else if (node.address === cluster.virtualAddress?.address)
        refuse('is the virtual IP, which moves between machines. Write the address of each machine')
      else if (owner)
        refuse(
          client.patroni
            ? `is also a node of ${owner}, which has the same keys. Give each client its own \`scope\``
            : `is also a node of ${owner}, which would get the same files. Keep it for one of them`,
        )
      else if (!isDeepStrictEqual(login, node.ssh))
        refuse('is also a node of another client. Give both the same `ssh`')
      else if (firewall.tool !== 'off' && firewall.clients && !ipAddressesOf(node).length)
        refuse('is a DNS name, but firewall rules need IP addresses. Write its IP address')
      owners.set(place, name)
      logins.set(node.machine, node.ssh)
    }
}

/** Finds conflicts in the nodes of the clients. */
export const NODE_CHECKS = [keys, machines]
