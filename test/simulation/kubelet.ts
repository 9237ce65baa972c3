import { readFileSync } from 'node:fs'
import { holds, type Machine, type ShellFunctions } from './machine.ts'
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
    /** The kubelet starts no pod until its restart: it has never reached the API, or is in a back-off. */
    isStuck?: boolean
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

const commandIn = (manifest: string) => manifest.match(/(?<=^ {4}- )(kube-apiserver|--.*)$/gm)!

const startPod = (machine: Machine) => {
  const m = machine as PodMachine
  m.pod.started = isActive(m, KUBELET) && !m.pod.isStuck ? m.files.get(MANIFEST)!.text : undefined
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
    return started ? ['process 900 root root', ...commandIn(started)].join('\nargument ') : ''
  if (script.startsWith('newer_than_process 900')) return ''
  if (script.startsWith('seconds_since_start 900')) return '86400'
  if (script.includes('readyz_status') && !started) return '000'
  if (script.startsWith('kubernetes_api') && started && configuration)
    return `${JSON.stringify({ metadata: { resourceVersion: '7' }, data: { ClusterConfiguration: configuration } })}\n200`
}

export const POD_FUNCTIONS: ShellFunctions = {
  stop_program: startPod,
  starts_within: m => holds((m as PodMachine).pod.started),
  [`systemctl restart ${KUBELET}`]: m => {
    ;(m as PodMachine).pod.isStuck = false
    startPod(m)
  },
  wait_steady: () => {},
  patch_kubernetes: (m, _, __, patch) => {
    const { pod } = m as PodMachine
    if (!pod.refusal) pod.configuration = JSON.parse(patch).data.ClusterConfiguration
    return pod.refusal
  },
}
