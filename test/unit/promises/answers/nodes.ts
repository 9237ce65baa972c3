import { rmSync, writeFileSync } from 'node:fs'
import { warning } from '../../../../lib/errors/problem.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { readNodes } from '../../../../runbooks/etcd/clients/nodes/delivery.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import type { Settings } from '../../../simulation/features/world.ts'
import { addPod, type PodMachine } from '../../../simulation/kubelet.ts'
import { addApiserver, crashUnit, failUnit, UNITS, writeFile } from '../../../simulation/nodes.ts'
import { PATRONI_FILE, VIP_FILE } from '../../../simulation/patroni.ts'
import { ACCESS, SETTINGS, type Site, siteAt } from '../../runbooks/etcd/clients/nodes/fixture.ts'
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
  'a delivery to a static pod that does not answer': async (): Promise<Scenario> => {
    const addOne = ({ w }: Site) => {
      const m = w.machines.get('10.0.0.45:22') as PodMachine
      addApiserver(m, [])
      addPod(m)
    }
    const scenario = on(`${ACCESS} --dry-run`, addOne, {
      'access.k8s': { kubernetes: true, nodes: ['10.0.0.45'] },
    })
    return { ...(await scenario()), answers: { readyz_status: '000' } }
  },
  'a delivery to a node without Kubernetes': on(ACCESS, () => {}, {
    'access.k8s': { kubernetes: true, nodes: ['10.0.0.45'] },
  }),
  'a delivery to a client that is not installed': on(ACCESS, () => {}, {
    'access.web': { write: '/web/', nodes: ['10.0.0.45'], directory: '/etc/web', owner: 'web' },
  }),
  '12-rotate-certificates without the keys of the CAs': on('12-rotate-certificates --ca', s =>
    ['client-ca.key', 'client-ca.crt', 'peer-ca.key', 'peer-ca.crt'].map(name => rmSync(s.local(name))),
  ),
  'a delivery without an owner': on(
    ACCESS,
    s => {
      crashUnit(s.on('app1'), UNITS.billing, { isUp: true })
      s.on('app1').properties![UNITS.billing]!['User'] = '1000'
      writeFile(s.on('app2'), '/etc/billing/etcd/billing.key', 'old', '0600', 'UNKNOWN', 'UNKNOWN')
    },
    { 'access.billing': { ...(SETTINGS['access.billing'] as object), owner: undefined } },
  ),
  'the checks of broken clients': async (): Promise<Scenario> => {
    const s = await siteAt()
    crashUnit(s.on('app1'), UNITS.billing, { isUp: true })
    failUnit(s.on('app2'))
    const reportFaults = async ({ cluster, report }: Run) => {
      for (const { faults } of await readNodes(cluster, undefined, { runsChecks: true }))
        await report(faults.map(({ message, details }) => warning(message, details)))
    }
    const run = () => s.w.run(reportFaults, [], forRun(s.inventory(SETTINGS)))
    return { w: { ...s.w, savepoint: s.savepointOfHosts }, run, folder: s.folder }
  },
  'a folder with an endpoint that the inventory lacks': on(ACCESS, s =>
    writeFileSync(s.local('access/billing/etcdctl.env'), 'export ETCDCTL_ENDPOINTS=https://10.0.0.20:2379\n'),
  ),
  'status with a failed vip-manager that no run has seen': on('status', s => {
    const m = s.on('pg2')
    writeFile(m, VIP_FILE, s.textOn('pg2', VIP_FILE)!.replace(/VIP_HOST=.*/, 'VIP_IP=10.0.0.250'), '0640')
    m.files.delete('/var/lib/etcd-runbooks/nodes/demo/pg/programs.json')
    failUnit(m, UNITS.vipManager)
  }),
  'status with nodes': on('status', s => s.dropEndpoint()),
  '09-restore with the nodes of Patroni': on('09-restore --snapshot latest --confirm-cluster demo', s =>
    s.backUp(),
  ),
}
