import { rmSync } from 'node:fs'
import { addPod, type PodMachine } from '../../../../../../simulation/kubelet.ts'
import type { ClientMachine } from '../../../../../../simulation/nodes.ts'
import { ADDRESSES, type NodeName, newSite, SETTINGS, type Site } from '../../nodes/fixture.ts'

// Three members, and kube-apiserver as a static pod on two nodes.

export const NODES = ['app1', 'app2'] as const
export const CERTIFICATE = '/etc/kubernetes/pki/apiserver-etcd-client.crt'
export const [OLD, NEW] = ['https://10.0.0.13:2379', 'https://10.0.0.14:2379']
export const withNodes = (...nodes: string[]) => ({ 'access.production': { kubernetes: true, nodes } })

const setUp = async () => {
  const { 'etcd.version': version, members } = SETTINGS
  const site = newSite({ 'etcd.version': version, members, ...withNodes(ADDRESSES.app1, ADDRESSES.app2) })
  await site.run('all')
  return { site, reset: site.savepoint() }
}
let shared: ReturnType<typeof setUp> | undefined

/** Two static pods that have their files. */
export const withPods = async (edit?: (manifest: string) => string) => {
  shared ??= setUp()
  const { site, reset } = await shared
  reset()
  site.w.failReads(() => false)
  site.w.onAsked(() => {})
  // Each pod is connected to each of its endpoints.
  site.w.forge(({ address }, query, honest) =>
    query.startsWith('output connected')
      ? NODES.flatMap(name =>
          podOn(site, name).started?.includes(`//${address}:`) ? `${ADDRESSES[name]}:40000` : [],
        ).join('\n')
      : honest,
  )
  for (const name of NODES) addPod(site.on(name), edit)
  return site
}

export const podOn = (s: Site, name: NodeName) => (s.on(name) as ClientMachine as PodMachine).pod
export const restarted = (s: Site) => s.actions(/^\S+(?=: stop_program)/)
export const hasCertificate = (s: Site, name: NodeName, path = CERTIFICATE) =>
  s.textOn(name, path) === s.inFolder('production', 'production.crt')
export const renew = (s: Site) => rmSync(s.local('access/production/production.crt'))
export const withoutMember = (manifest: string) => manifest.replace(`,${OLD}`, '')
export const atKubespraysPaths = (manifest: string) =>
  manifest
    .replace(/(?<=--etcd-\w+file=)\/etc\/kubernetes\/pki(\/etcd)?/g, '/etc/ssl/etcd/ssl')
    .replaceAll('/etc/ca-certificates', '/etc/ssl/etcd/ssl')

/** The findings of status, as `fail kubeadm-outdated`. */
export const kinds = async (s: Site) => {
  await s.run('status').catch(() => {})
  return s.w.events
    .find(event => event.event === 'status')!
    .findings.map(({ level, kind }) => `${level} ${kind}`)
}

export const withFlag = (flag: string) => (manifest: string) =>
  manifest.replace('    - --secure-port', `    - ${flag}\n$&`)
export const withServers =
  (...servers: string[]) =>
  (manifest: string) =>
    manifest.replace(/(?<=--etcd-servers=).*/, servers.join())
