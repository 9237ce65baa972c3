import type { Problem } from '../../lib/errors/problem.ts'
import { HEADER } from '../../lib/resources/files.ts'
import type { ClusterSpec, HostSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { balancerSsl, configFile, keepalivedConfig, unitFile } from '../../runbooks/etcd/inventory/paths.ts'
import { fakeCluster } from './fake-hosts.ts'
import { loaded } from './inventory.ts'
import { type Model, type More, simulate } from './simulation.ts'
import { unitOn } from './system.ts'

/** Three members and two load balancers, with more YAML. */
export const inventory = (more = 'virtualAddress: 10.0.0.20'): ClusterSpec =>
  loaded(`clusters:
  demo:
    members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 }
    loadBalancers: { lb1: 10.0.0.21, lb2: 10.0.0.22 }
    ${more}`)[0]!

/** Answers by the start of their query, such as `lb1 text /etc/hosts`. A function is called for each query. */
export type Answers = Record<string, unknown>

const answerTo = (answers: Answers, { name }: HostSpec, query: string) => {
  const answer = Object.entries(answers).findLast(([start]) => `${name} ${query}`.startsWith(start))?.[1]
  return answer instanceof Function ? answer() : answer
}

/** A cluster with fixed answers. A problem under `lb1 login` makes lb1 unreachable. */
export const answering = (answers: Answers, spec = inventory()) =>
  fakeCluster(
    spec,
    host =>
      (answers[`${host.name} login`] as Problem) ??
      (query => answerTo({ [`${host.name} unit`]: {}, ...answers }, host, query)),
  )

export const hasCheckCertificate = (name: string) => ({
  [`${name} text ${balancerSsl.ca}`]: 'CA',
  [`${name} text ${balancerSsl.pairDirectory}`]: 'certificate',
  [`${name} file ${balancerSsl.check}`]: { type: 'file', size: 9 },
})
export const withoutTls = (name: string) => ({
  [`${name} text ${configFile}`]: `${HEADER}\nlisten-client-urls: http://10.0.0.11:2379\nlisten-peer-urls: http://10.0.0.11:2380\n`,
  [`${name} text ${unitFile}`]: `${HEADER}\n[Service]\nExecStart=/opt/etcd/etcd --config-file /etc/etcd/etcd.yaml\n`,
})
export const hasKeepalived = (name: string) => ({
  [`${name} text ${keepalivedConfig}`]: `${HEADER}\n        10.0.0.20/32 dev eth0\n`,
})
export const holdsVirtualIp = (name: string) => ({
  [`${name} output ip -o addr`]: `2: eth0 inet 10.0.0.2${name.at(-1)}/24\n2: eth0 inet 10.0.0.20/32`,
})

const NO_EFFECT = [
  ...['systemctl reload', 'systemctl reload-or-restart', 'systemd-run', 'sh', 'cp', 'haproxy_command'],
  ...['wait_for_new_worker', 'wait_ready', 'until_vrrp_settles', 'require_not_rolled_back'],
  'kill_old_workers',
]

const SERVICES: Model = {
  functions: Object.fromEntries(NO_EFFECT.map(name => [name, () => {}])),
  query: (host, query, m) => {
    if (query.startsWith('output ip -o addr show')) return `2: eth0 inet ${host.address}/24`
    if (m.files.has(`package ${/rpm -q (\S+)/.exec(query)?.[1]}`)) return 'installed'
    const unit = /^unit (.*)/.exec(query)?.[1]
    return unit && { ...unitOn(m, unit), PrivateMounts: 'no' }
  },
}

/** A simulation with packages, and with other units than etcd. `answers` come first, and may change between runs. */
export const simulateServices = (spec: ClusterSpec, answers: Answers = {}, more: More = {}) =>
  simulate(
    spec,
    { ...more, query: (host, query) => answerTo(answers, host, query) ?? more.query?.(host, query) },
    SERVICES,
  )
