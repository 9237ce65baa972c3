import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { which } from 'zx'
import { linesAfter } from '../../../lib/util/text.ts'
import { existing } from '../../lab/state.ts'
import { labOf, program } from '../lab.ts'
import { eventually } from '../testbed.ts'
import type { Client, Program } from './client.ts'
import { type Api, namesIn, startInformer } from './kubernetes-api.ts'
import { startControlPlane } from './kubernetes-control-plane.ts'

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps'
const PODS = '/api/v1/namespaces/default/pods'
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments'
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager'
/** Seconds. A new kube-controller-manager first waits until the old lease has expired. */
const RECOVERY_TIMEOUT = 120

const HOW_TO_INSTALL = `kube-apiserver and kube-controller-manager must be in /usr/local/bin. To get them from conda-forge:
micromamba create -y -p ~/kubernetes -c conda-forge kubernetes-server
ln -s ~/kubernetes/bin/kube* /usr/local/bin/`

const until = <T>(what: string, look: () => Promise<T | false>) => eventually(what, look, RECOVERY_TIMEOUT)

/** Creates one ConfigMap after the other, so a single slow request counts as a pause. The returned function stops it. */
const startWriter = (api: Api, signal: AbortSignal) => {
  const result = { acknowledged: [] as string[], longestPauseMs: 0, errors: 0 }
  let isStopped = false
  const repeat = async () => {
    let lastWrite = Date.now()
    while (!isStopped && !signal.aborted) {
      const name = randomUUID()
      const isWritten = await api
        .create(CONFIG_MAPS, { metadata: { name } })
        .catch(error => console.log(`    Kubernetes: ${error.message.trim()}`))
      result.longestPauseMs = Math.max(result.longestPauseMs, Date.now() - lastWrite)
      if (isWritten) {
        result.acknowledged.push(name)
        lastWrite = Date.now()
      } else result.errors++
      await sleep(100)
    }
    return result
  }
  const ended = repeat()
  return () => {
    isStopped = true
    return ended
  }
}

/** Waits until kube-controller-manager has renewed its lease, and has created and deleted the Pod of a Deployment. */
const untilControllersWork = async (api: Api) => {
  const since = Date.now()
  await until('kube-apiserver is ready', api.ready)
  await until('the lease is renewed', async () => Date.parse((await api.get(LEASE)).spec.renewTime) > since)

  const name = `probe-${since}`
  const template = { metadata: { labels: { name } }, spec: { containers: [{ name, image: 'none' }] } }
  const pods = async () => (await api.get(`${PODS}?labelSelector=name=${name}`)).items.length
  await api.create(DEPLOYMENTS, {
    metadata: { name },
    spec: { selector: { matchLabels: { name } }, template },
  })
  await until('a Deployment gets its Pod', async () => (await pods()) === 1)
  await api.remove(`${DEPLOYMENTS}/${name}`)
  await until('the Pod is deleted with its Deployment', async () => (await pods()) === 0)
}

const configMapsInEtcd = async (lab: string) => {
  const prefix = '/registry/configmaps/default/'
  // During a move, no host has the wrapper etcdctls yet.
  const script = 'cd /opt/etcd/bin; [ -e etcdctls ] || exec ./etcdctl "$@"; exec ./etcdctls "$@"'
  const get = ['sh', '-c', script, 'sh', 'get', '--prefix', '--keys-only', prefix]
  // Some of these hosts have not joined yet, or have left.
  const hosts = existing(lab).hosts.filter(({ kind }) => kind === 'member')
  return linesAfter(await Promise.any(hosts.map(({ name }) => labOf(lab).on(name, get))), prefix)
}

const mustContain = (names: string[], wanted: string[], fault: string) => {
  const present = new Set(names)
  const missing = wanted.filter(name => !present.has(name))
  if (missing.length) throw new Error(`${missing.length} ConfigMaps are ${fault}, such as ${missing[0]}`)
}

const untilSameAsEtcd = (what: string, read: () => string[] | Promise<string[]>, stored: string[]) =>
  until(`${what} matches etcd`, async () => {
    const names = await read()
    mustContain(names, stored, 'only in etcd')
    mustContain(stored, names, 'not in etcd')
    return true
  })

const start = async (lab: string, folder: string): Promise<Client> => {
  const version = (await program('kube-apiserver', ['--version'])).trim()
  const controlPlane = await startControlPlane(folder)
  const { api, lostLeases } = controlPlane
  const stopped = new AbortController()
  const watched = startInformer(api, CONFIG_MAPS, stopped.signal)
  const cached = async () => namesIn(await api.get(`${CONFIG_MAPS}?resourceVersion=0`))

  const untilWorking = () =>
    untilControllersWork(api).catch(error => {
      throw new Error(`${error.message}\n${controlPlane.lastLines()}`)
    })
  const stop = () => {
    stopped.abort()
    return controlPlane.stop()
  }
  const measure: Client['measure'] = async () => {
    const lostBefore = lostLeases()
    const stopWriter = startWriter(api, stopped.signal)
    return async ({ restored }) => {
      await untilWorking().finally(stopWriter)
      const { acknowledged, ...impact } = await stopWriter()
      const stored = await configMapsInEtcd(lab)
      if (!restored) mustContain(stored, acknowledged, 'acknowledged but lost')
      await untilSameAsEtcd('the cache of kube-apiserver', cached, stored)
      await untilSameAsEtcd('the informer', watched, stored)
      return { demotions: lostLeases() - lostBefore, ...impact }
    }
  }

  await untilWorking().catch(async error => {
    await stop()
    throw error
  })
  return { version, measure, stop, update: next => controlPlane.restartApiserver(next).then(untilWorking) }
}

const isInstalled = (name: string) => which.sync(name, { nothrow: true }) !== null

/** A control plane without nodes, on this machine. A demotion is a lost lease of kube-controller-manager. */
export const kubernetes: Program = {
  name: 'Kubernetes',
  user: 'production',
  access: '{ kubernetes: true }',
  missing: () =>
    ['kube-apiserver', 'kube-controller-manager'].every(isInstalled) ? undefined : HOW_TO_INSTALL,
  start,
}
