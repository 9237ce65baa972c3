import { readFileSync } from 'node:fs'
import type { Machine, ShellFunctions } from './machine.ts'
import { addProgram, type ClientMachine, isActive, UNITS, writeFile } from './nodes.ts'

// kube-apiserver as a static pod. kubeadm 1.34.3 has written the files in the folder kubeadm.

export const MANIFEST = '/etc/kubernetes/manifests/kube-apiserver.yaml'
export const KUBELET = 'kubelet.service'

export type PodMachine = ClientMachine & {
  pod: {
    /** The manifest of the running process. Undefined in CrashLoopBackOff. */
    started?: string
    /** Each node shows the same ConfigMap, so only the first node has one. */
    configuration?: string
    refusal?: string
  }
}

const ofKubeadm = (name: string) => readFileSync(new URL(`kubeadm/${name}.yaml`, import.meta.url), 'utf8')

/** Replaces the unit of `addApiserver`. */
export const addPod = (m: ClientMachine, edit = (manifest: string) => manifest) => {
  const manifest = edit(ofKubeadm('kube-apiserver'))
  m.files.delete(`active ${UNITS.apiserver}`)
  writeFile(m, MANIFEST, manifest, '0600')
  addProgram(m, KUBELET, { name: 'kubelet', user: 'root', command: ['/usr/bin/kubelet'] })
  Object.assign(m, { pod: { started: manifest, configuration: ofKubeadm('ClusterConfiguration') } })
}

/** The output of a script that reads a control plane node. */
export const podOutput = (machine: Machine, script: string): string | undefined => {
  const m = machine as PodMachine
  if (script.startsWith('manifests_with_etcd'))
    return [...m.files.keys()].filter(path => /^\/etc\/kubernetes\/manifests\/[^.]/.test(path)).join('\n')
  if (script.startsWith('has_kubernetes')) return m.programs ? '' : undefined
  if (!m.pod) return
  const { started, configuration } = m.pod
  if (script.startsWith('describe_programs kube-apiserver'))
    return started ? 'process 900 root root\nargument kube-apiserver' : ''
  if (script.startsWith('newer_than_process 900')) return ''
  if (script.includes('readyz_status') && !started) return '000'
  if (script.startsWith('kubernetes_api') && started && configuration)
    return `${JSON.stringify({ metadata: { resourceVersion: '7' }, data: { ClusterConfiguration: configuration } })}\n200`
}

export const POD_FUNCTIONS: ShellFunctions = {
  stop_program: m => {
    ;(m as PodMachine).pod.started = isActive(m, KUBELET) ? m.files.get(MANIFEST)!.text : undefined
  },
  patch_kubernetes: (m, _, __, patch) => {
    const { pod } = m as PodMachine
    if (!pod.refusal) pod.configuration = JSON.parse(patch).data.ClusterConfiguration
    return pod.refusal
  },
}
