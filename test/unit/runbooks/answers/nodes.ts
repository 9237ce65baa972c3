import { rmSync } from 'node:fs'
import type { Settings } from '../../../reliability/features/world.ts'
import { addPod, type PodMachine } from '../../simulation/kubelet.ts'
import { addApiserver, writeFile } from '../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../simulation/patroni.ts'
import { ACCESS, type Site, siteAt } from '../nodes/fixture.ts'
import type { Scenario } from './replay.ts'

// The scenarios in which the nodes of clients answer.

const on = (command: string, cause: (s: Site) => unknown, edit?: Settings) => async (): Promise<Scenario> => {
  const s = await siteAt()
  await cause(s)
  return { w: { ...s.w, savepoint: s.savepointOfHosts }, run: () => s.run(command, edit), folder: s.folder }
}

export const NODE_SCENARIOS = {
  'a delivery to Patroni and to a plain client': on(ACCESS, s => {
    s.on('app1').files.delete('/etc/billing/etcd/ca.crt')
    s.dropEndpoint()
    // The endpoint of a former member.
    writeFile(
      s.on('pg1'),
      PATRONI_FILE,
      s.textOn('pg1', PATRONI_FILE)!.replace(/hosts: .*/, 'hosts: 10.0.7.1'),
    )
  }),
  'status after a playbook has set Patroni up': on('status', s =>
    s.on('pg2').files.delete('/var/lib/etcd-runbooks/nodes/demo/pg/etcd3.sha256'),
  ),
  'a delivery to kube-apiserver': on(
    ACCESS,
    ({ w }) => addApiserver(w.machines.get('10.0.0.45:22')!, ['10.0.0.11', '10.0.0.12', '10.0.0.13']),
    { 'access.billing': '/billing/', 'access.k8s': { kubernetes: true, nodes: ['10.0.0.45'] } },
  ),
  'a delivery to a static pod': on(
    ACCESS,
    ({ w }) => {
      const m = w.machines.get('10.0.0.45:22') as PodMachine
      addApiserver(m, [])
      addPod(m, manifest => manifest.replace(',https://10.0.0.13:2379', ''))
      m.pod.configuration = m.pod.configuration!.replace('10.0.0.13', '10.0.0.99')
    },
    { 'access.k8s': { kubernetes: true, nodes: ['10.0.0.45'] } },
  ),
  'a delivery to a node without Kubernetes': on(ACCESS, () => {}, {
    'access.k8s': { kubernetes: true, nodes: ['10.0.0.45'] },
  }),
  'a delivery to a client that is not installed': on(ACCESS, () => {}, {
    'access.web': { write: '/web/', nodes: ['10.0.0.45'], directory: '/etc/web', owner: 'web' },
  }),
  '12-rotate-certificates without the keys of the CAs': on('12-rotate-certificates --ca', s =>
    ['client-ca.key', 'client-ca.crt', 'peer-ca.key', 'peer-ca.crt'].map(name => rmSync(s.local(name))),
  ),
  'status with nodes': on('status', s => s.dropEndpoint()),
  '09-restore with the nodes of Patroni': on('09-restore --snapshot latest --confirm-cluster demo', s =>
    s.backUp(),
  ),
}
