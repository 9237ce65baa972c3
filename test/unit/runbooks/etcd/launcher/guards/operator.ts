import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { adviceLines } from '../../../../../../lib/errors/advice.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { LOCAL_RECORD, localRecord } from '../../../../../../runbooks/etcd/pki/local-record.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { withCopiedFolders } from '../../../../../simulation/circles.ts'
import { rename } from '../../../../../simulation/data-functions.ts'
import { siteOf } from '../../../../../simulation/disasters/disaster.ts'
import type { Fault, Site } from '../../../../../simulation/disasters/follow-next.ts'
import { withRaft } from '../../../../../simulation/disasters/hosts.ts'
import { type Answers, simulateServices } from '../../../../../simulation/load-balancers.ts'
import { freshCluster } from './fixture.ts'

/** The cluster of `freshCluster`, with elections and data. Its members have 11 writes, and its fetched backup has 10. */
export const clusterWithRaft = async () => {
  const template = await freshCluster()
  const { copied } = withCopiedFolders(template.demo)
  // The model of raft has no users.
  const demo = { ...copied, etcd: { ...template.demo.etcd }, authentication: false }
  const answers: Answers = {}
  const hosts = withRaft(demo, template.machines, more => simulateServices(demo, answers, more))
  for (const node of hosts.nodes) {
    hosts.store(node, { writes: 11 })
  }
  const { machines } = hosts.simulation
  const on = (name: string) =>
    machines.get([...demo.members, ...demo.loadBalancers].find(host => host.name === name)!.machine)!
  return { ...hosts.simulation, hosts, demo, answers, on, before: structuredClone(machines) }
}
export type World = Awaited<ReturnType<typeof clusterWithRaft>>

/** Runs a printed command on a host. Commands that only read do nothing. */
const runOnHost = (w: World, name: string, command: string) => {
  const m = w.on(name)
  const words = (pattern: RegExp) => pattern.exec(command.replaceAll("'", ''))?.[1]?.split(' ') ?? []
  if (command.includes('systemctl stop etcd')) m.runs = false
  if (command.includes('systemctl start etcd')) m.runs = true
  for (const path of words(/ rm (.+)/)) m.files.delete(path)
  for (const path of words(/ chmod go-w (.+)/)) m.files.get(path)!.mode = '0755'
  const [from, to] = words(/ mv (?:-\w+ )?(.+)/)
  if (from) rename(m, from, to!)
  if (from?.endsWith('/member')) delete w.answers[`${name} output find_etcd_data`]
  for (const mountPoint of words(/ mount (.+)/)) {
    m.files.delete('/etc/fstab')
    const [machine] = [...w.machines].find(([, other]) => other === m)!
    for (const [path, file] of w.before.get(machine)!.files)
      if (paths.isInDirectory(path, mountPoint) && !m.files.has(path)) m.files.set(path, file)
  }
}

/** An operator who runs the runbooks, and who also does the advised work by hand. */
export const operatorOf = (w: World, inventory?: ClusterSpec): Site => {
  // 00-preflight needs an operating system.
  const site = siteOf(w.hosts, inventory, ['00'])
  let hasPulled = false
  const state = () => `${hasPulled} ${w.demo.etcd.version} ${Object.keys(w.answers)} ${site.state()}`

  /** Runs the first group of commands that changes a host, unless a runbook comes first. */
  const runCommands = ({ next }: Fault) => {
    const before = state()
    const done: string[] = []
    for (const line of adviceLines(next)) {
      if ('runbook' in line ? !line.args.includes('URL') : 'text' in line && state() !== before) break
      if (!('host' in line)) continue
      runOnHost(w, line.host!, line.command)
      done.push(line.command)
    }
    return state() === before ? undefined : done.join('; ')
  }

  const followSentence = ({ message, next }: Fault) => {
    const advice = adviceText(next)
    if (advice.includes('correct the cluster name')) return site.update!()
    if (advice.includes('put a new machine under its name')) {
      for (const node of w.hosts.nodes) node.away = undefined
      return 'put new machines in the inventory'
    }
    if (advice.startsWith('switch to GNU coreutils')) {
      delete w.answers[`${message.split(' ').at(-1)} output broken_tools`]
      return 'switch to GNU coreutils'
    }
    const [edit, version] = /^(?:To keep this version, )?set etcd.version to ([\d.]+) /.exec(advice) ?? []
    if (version) {
      w.demo.etcd.version = version
      return edit
    }
    const [removal, edited, key] = /^edit \S+ on (\w+): remove ([\w-]+)/.exec(advice) ?? []
    if (edited) {
      const lines = w.on(edited).files.get(paths.configFile)!.text!.split('\n')
      w.write(edited, paths.configFile, lines.filter(line => !line.startsWith(key!)).join('\n'))
      return removal
    }
    const [line, host] = /Remove the line for \S+ from \/etc\/fstab on (\w+)/.exec(advice) ?? []
    if (host && w.on(host).files.delete('/etc/fstab')) return line
    if (!message.includes('is older than the cluster')) return
    for (const { disk } of w.hosts.nodes)
      appendFileSync(
        join(w.demo.pki.directory, LOCAL_RECORD),
        disk.files.get(paths.certificateRecord.member)?.text ?? '',
      )
    if (localRecord(w.demo).some(({ name }) => name === 'crm'))
      Object.assign(w.demo, { access: { crm: { write: ['/crm/'] } }, authentication: false })
    hasPulled = true
    return 'update the inventory and pki/'
  }

  return {
    ...site,
    state,
    run: async (runbook, words) => {
      const error = await site.run(runbook, words)
      const advice = adviceText(error?.next)
      if (!inventory && advice.includes('give the inventory the values of the members')) {
        w.demo.etcd.config = error!.message.includes('max-txn-ops') ? { 'max-txn-ops': 5 } : {}
        return site.run(runbook, words)
      }
      return advice.includes('add --adopt') ? site.run(runbook, [...words, '--adopt']) : error
    },
    repair: async finding => (await site.repair(finding)) ?? followSentence(finding) ?? runCommands(finding),
  }
}
