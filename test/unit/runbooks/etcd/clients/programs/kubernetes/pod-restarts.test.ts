import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { addPod, MANIFEST } from '../../../../../../simulation/kubelet.ts'
import { put } from '../../../../../../simulation/machine.ts'
import { writeFile } from '../../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, newSite, SETTINGS, SWAP } from '../../nodes/fixture.ts'
import {
  hasCertificate,
  kinds,
  NEW,
  NODES,
  OLD,
  podOn,
  renew,
  restarted,
  withNodes,
  withoutMember,
  withPods,
  withServers,
} from './pods.ts'

const STEPS = /(?<=: )(stop_program \S+ \d+|wait_steady|systemctl restart kubelet)/
const OWN = 'https://etcd.corp.example:2379'

describe('The restart of a pod', () => {
  test(
    'leaves the signal to the kubelet, and the next node waits for the load balancers',
    slowTest(),
    async () => {
      const s = await withPods(withoutMember)
      await s.run(ACCESS)
      const turn = ['stop_program kube-apiserver 25', 'wait_steady']
      assert.deepEqual(s.actions(STEPS), [...turn, ...turn])
    },
  )

  test(
    'restarts a kubelet that has never reached the API, and no dead node waits for another',
    slowTest(),
    async () => {
      const s = await withPods(withoutMember)
      for (const name of NODES) Object.assign(podOn(s, name), { started: undefined, isStuck: true })
      await s.run(ACCESS)
      const turn = ['stop_program kube-apiserver 3', 'systemctl restart kubelet']
      assert.deepEqual(s.actions(STEPS), [...turn, ...turn, 'wait_steady'])
    },
  )

  test('names the restart of the kubelet in a plan that edits no manifest', slowTest(), async () => {
    const s = await withPods()
    Object.assign(podOn(s, 'app1'), { started: undefined, isStuck: true })
    renew(s)
    await s.run(`${ACCESS} --dry-run`)
    assert.match(JSON.stringify(s.w.events), /The kubelet on 10.0.0.41 restarts if/)
  })

  for (const [age, expected] of [
    ['86400', []],
    ['15', [ADDRESSES.app1, ADDRESSES.app2]],
  ] as const)
    test(
      `${expected.length ? 'follows' : 'does not follow'} a renewal if /readyz is silent ${age} s after the start`,
      slowTest(),
      async () => {
        const s = await withPods()
        s.w.forge((_, query, honest) =>
          query.includes('readyz_status') ? '000' : query.includes('seconds_since_start') ? age : honest,
        )
        renew(s)
        await s.run('05-pki --yes').catch(() => {})
        assert.deepEqual([restarted(s), hasCertificate(s, 'app1')], [expected, true])
      },
    )

  test('of the only node is named as an outage in each question', slowTest(), async () => {
    const { 'etcd.version': version, members } = SETTINGS
    const s = newSite({ 'etcd.version': version, members, ...withNodes(ADDRESSES.app1) })
    await s.run('all')
    addPod(s.on('app1'), withoutMember)
    for (const command of [ACCESS, '12-rotate-certificates --ca client']) {
      s.w.asked.length = 0
      await s.run(command)
      assert.match(s.w.asked[0]!, /only kube-apiserver, so the API of Kubernetes is down/)
      assert.deepEqual([restarted(s), s.actions(/wait_steady/)], [[ADDRESSES.app1], []])
    }
  })

  test(
    'that is the last one is refused by the dry run, and named by the question of a revocation',
    slowTest(),
    async () => {
      const s = await withPods()
      writeFile(s.on('app1'), '/etc/kubernetes/pki/etcd/ca.crt', 'old')
      s.turnOff('app2')
      assert.match((await s.fails(`${ACCESS} --dry-run`)).text, /app1 has the last kube-apiserver/)
      s.w.asked.length = 0
      await s.fails(`${ACCESS} --revoke production`)
      assert.match(s.w.asked.join(), /10\.0\.0\.41/)
    },
  )

  test('is refused if the run cannot find the process that is ready', slowTest(), async () => {
    const s = await withPods(withoutMember)
    s.w.forge((_, query, honest) => (query.includes('describe_programs kube-apiserver') ? '' : honest))
    assert.match((await s.fails(ACCESS)).text, /its process is not in a cgroup of the kubelet's pods/)
    assert.deepEqual(restarted(s), [])
  })
})

describe('A manifest', () => {
  test("below kubespray's owner is edited by root, as are the certificates", slowTest(), async () => {
    const s = await withPods(withoutMember)
    for (const path of ['/etc/kubernetes', '/etc/kubernetes/manifests'])
      put(s.on('app1'), path, ['0755', 'kube'], { type: 'directory' })
    renew(s)
    await s.run(ACCESS)
    const { owner, mode } = s.on('app1').files.get(MANIFEST)!
    assert.deepEqual([owner, mode, hasCertificate(s, 'app1')], ['root', '0600', true])
    assert.ok(podOn(s, 'app1').started!.includes(OLD))

    put(s.on('app1'), '/etc/kubernetes/pki', ['0755', 'billing'], { type: 'directory' })
    assert.match((await s.fails(ACCESS)).text, /billing could read/)
  })

  test(
    'that the process does not have fails status, until a run has restarted the pod',
    slowTest(),
    async () => {
      const s = await withPods()
      podOn(s, 'app1').started = withoutMember(podOn(s, 'app1').started!)
      assert.ok((await kinds(s)).includes('fail node-outdated'))
      await s.run(ACCESS)
      assert.deepEqual(
        [restarted(s), podOn(s, 'app1').started],
        [[ADDRESSES.app1], s.textOn('app1', MANIFEST)],
      )
    },
  )

  test('with a copy fails status, and the advice moves the copy', slowTest(), async () => {
    const s = await withPods()
    const copy = MANIFEST.replace('.yaml', '.bak')
    const manifest = s.textOn('app1', MANIFEST)!
    s.on('app1').files.delete(MANIFEST)
    writeFile(s.on('app1'), copy, withoutMember(manifest))
    writeFile(s.on('app1'), MANIFEST, manifest)
    assert.ok((await kinds(s)).includes('fail manifest-copy'))
    podOn(s, 'app1').started = s.textOn('app1', copy)
    assert.match(
      (await s.fails(ACCESS)).text,
      /runs with other flags for etcd.*mv --backup=numbered \S+\.bak \/root/s,
    )
  })

  test('that starts and ends with --- is edited', slowTest(), async () => {
    const s = await withPods(manifest => `# A comment\n---\n${withoutMember(manifest)}---\n`)
    await s.run(ACCESS)
    assert.match(podOn(s, 'app1').started!, /^# A comment.*10\.0\.0\.13.*---\n$/s)
  })

  test(
    'with --etcd-servers twice is read whole, and the advice does not offer --yes',
    slowTest(),
    async () => {
      const twice = (first: string) => (manifest: string) =>
        manifest.replace('    - --etcd-servers', `    - --etcd-servers=${first}\n$&`)
      let s = await withPods(manifest => twice(OLD)(withoutMember(manifest)))
      assert.equal(await s.run(ACCESS), 0)
      s = await withPods(manifest => twice('https://10.0.0.11:2379')(withoutMember(manifest)))
      const { text } = await s.fails(ACCESS)
      assert.match(text, /--etcd-servers more than once/)
      assert.doesNotMatch(text, /--yes/)
    },
  )
})

describe("A team's own endpoint", () => {
  test('stays in the manifest and in the ConfigMap, and the nightly renewal passes', slowTest(), async () => {
    const s = await withPods(withServers(OWN))
    for (const name of NODES) s.on(name).openHosts = { 'etcd.corp.example': '10.0.0.11' }
    const configuration = podOn(s, 'app1').configuration!.replace(/( {4}- https.*\n)+/, `    - ${OWN}\n`)
    podOn(s, 'app1').configuration = configuration
    renew(s)
    await s.run('05-pki --yes')
    assert.deepEqual([restarted(s), podOn(s, 'app1').configuration], [[], configuration])
    assert.doesNotMatch((await kinds(s)).join(), /node-|kubeadm/)
  })

  test('stays next to the new members', slowTest(), async () => {
    const s = await withPods(withServers(OWN, OLD))
    for (const name of NODES) s.on(name).openHosts = { 'etcd.corp.example': '10.0.0.11' }
    podOn(s, 'app1').configuration = podOn(s, 'app1').configuration!.replace('https://10.0.0.11:2379', OWN)
    await s.run('11-members', SWAP)
    for (const text of [podOn(s, 'app1').started!, podOn(s, 'app1').configuration!])
      assert.deepEqual(
        [OWN, OLD, NEW].map(one => text.includes(one)),
        [true, false, true],
      )
  })
})

test('A node with k3s gets no files, and the refusal names its entry', slowTest(), async () => {
  const s = await withPods()
  s.on('pg1').properties = { 'k3s.service': { LoadState: 'loaded' } }
  const { text } = await s.fails(ACCESS, withNodes(ADDRESSES.app1, ADDRESSES.app2, ADDRESSES.pg1))
  assert.match(text, /pg1 runs k3s.*production: \{ all: true, nodes: .*unit: k3s.service \}/s)
  assert.doesNotMatch(s.w.log.join('\n'), /^10\.0\.0\.42/m)
})
