import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DECLINED } from '../../../../../../../lib/cli/prompts.ts'
import { interrupted } from '../../../../../../../lib/errors/problem.ts'
import { KUBELET, MANIFEST } from '../../../../../../simulation/kubelet.ts'
import { rejectNewFiles, writeFile } from '../../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, SWAP } from '../../nodes/fixture.ts'
import {
  atKubespraysPaths,
  CERTIFICATE,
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
} from './pods.ts'

describe('A static pod', () => {
  test('that has its files needs no change', slowTest(), async () => {
    const s = await withPods()
    assert.equal(await s.run(ACCESS), 0)
    await s.run('status').catch(() => {})
    assert.doesNotMatch(JSON.stringify(s.w.events), /kubeadm-outdated|node-/)
  })

  test(
    'that keeps crashing gets its files at the paths of its manifest, and its back-off ends',
    slowTest(),
    async () => {
      const s = await withPods(atKubespraysPaths)
      Object.assign(podOn(s, 'app1'), { started: undefined, isStuck: true })
      await s.run(ACCESS)
      assert.ok(hasCertificate(s, 'app1', '/etc/ssl/etcd/ssl/apiserver-etcd-client.crt'))
      assert.deepEqual(s.actions(/^\S+(?=: systemctl restart kubelet)/), [ADDRESSES.app1])
    },
  )

  for (const read of ['manifests_with_etcd', 'has_kubernetes'])
    test(`gets no files at other paths if ${read} fails`, async () => {
      const s = await withPods(atKubespraysPaths)
      podOn(s, 'app1').started = undefined
      if (read === 'has_kubernetes') s.on('app1').files.delete(MANIFEST)
      s.w.failReads((_, script) => script.startsWith(read))
      renew(s)
      assert.match((await s.fails(ACCESS)).text, /Cannot read/)
      assert.doesNotMatch(s.w.log.join('\n'), /^10\.0\.0\.41/m)
    })

  test('keeps its manifest after a no, and the run continues', async () => {
    const s = await withPods(withoutMember)
    s.w.onAsked(() => {
      throw interrupted('Stopped: the answer was no.', { kind: DECLINED })
    })
    const { exit, text } = await s.fails(ACCESS)
    assert.deepEqual([exit, restarted(s)], [5, []])
    assert.match(text, /needs other flags/)
  })

  test('that mounts single files keeps them, and gets its flags printed', async () => {
    const s = await withPods(manifest => manifest.replace(/(?<=ath: )\/etc\/ca-certificates/g, CERTIFICATE))
    assert.match(
      (await s.fails(ACCESS)).text,
      /--etcd-certfile does not name a file in a directory that it mounts/,
    )
  })

  test('is not stopped while no kubelet would start it', async () => {
    const s = await withPods()
    s.on('app1').files.delete(`active ${KUBELET}`)
    writeFile(s.on('app1'), '/etc/kubernetes/pki/etcd/ca.crt', 'old')
    assert.match((await s.fails(ACCESS)).text, /The kubelet does not run on app1/)
    assert.deepEqual(restarted(s), [])
  })

  test('with a copy of its manifest gets its certificates, but no edit', slowTest(), async () => {
    const s = await withPods(withoutMember)
    writeFile(s.on('app1'), `${MANIFEST}.bak`, s.textOn('app1', MANIFEST)!)
    renew(s)
    assert.match((await s.fails(ACCESS)).text, /move \S+\.bak out of the kubelet's directory/)
    assert.deepEqual([hasCertificate(s, 'app1'), restarted(s)], [true, [ADDRESSES.app2]])
    writeFile(s.on('app1'), `${MANIFEST}.bak`, atKubespraysPaths(s.textOn('app1', MANIFEST)!))
    assert.match((await s.fails(ACCESS)).text, /the kubelet starts each of .*\.bak/)
  })

  test('that is the last one gets a new certificate, although its edit must wait', async () => {
    const s = await withPods(withoutMember)
    s.turnOff('app2')
    s.revoke('production')
    assert.match((await s.fails(ACCESS)).text, /app1 has the last kube-apiserver that is ready/)
    assert.deepEqual([hasCertificate(s, 'app1'), restarted(s)], [true, []])
  })

  test('keeps a load balancer that the inventory does not know', async () => {
    const s = await withPods(manifest => manifest.replace(OLD, 'https://lb.example.com:2379'))
    assert.match((await s.fails(ACCESS)).text, /app1 needs other flags/)
    assert.deepEqual(restarted(s), [])
  })

  test(
    'with --etcd-servers-overrides is refused before any change, unless they name this cluster',
    slowTest(),
    async () => {
      const overrides = (url: string) => (manifest: string) =>
        manifest.replace('    - --secure-port', `    - --etcd-servers-overrides=/events#${url}\n$&`)
      let s = await withPods(overrides(`${OLD};https://10.0.7.1:2379`))
      renew(s)
      assert.match((await s.fails(ACCESS)).text, /app1 also uses another etcd, in --etcd-servers-overrides/)
      assert.doesNotMatch(s.w.log.join('\n'), /^10\.0\.0\.4/m)
      s = await withPods(overrides(`${OLD};https://10.0.0.11:2379`))
      assert.equal(await s.run(ACCESS), 0)
      assert.match(
        (await s.fails('11-members', SWAP)).text,
        /overrides of kube-apiserver on app1 has a former member/,
      )
      assert.ok(podOn(s, 'app1').started!.includes(NEW))
    },
  )
})

test('A node without Kubernetes gets its files where kubespray needs them', async () => {
  const s = await withPods()
  const { text } = await s.fails(ACCESS, withNodes(ADDRESSES.app1, ADDRESSES.app2, ADDRESSES.pg1))
  assert.match(text, /does not run on pg1.*kubespray/s)
  assert.ok(hasCertificate(s, 'pg1', '/etc/ssl/etcd/ssl/production.crt'))
  assert.ok(![...s.on('pg1').files.keys()].some(path => path.startsWith('/etc/kubernetes')))
})

describe('A new member', () => {
  test(
    'reaches each manifest and the ConfigMap before the old member leaves, and nothing else changes',
    slowTest(),
    async () => {
      const s = await withPods(
        manifest => `# was: --etcd-servers=${/--etcd-servers=(.*)/.exec(manifest)![1]}\n${manifest}`,
      )
      const [manifest, configuration] = [s.textOn('app1', MANIFEST)!, podOn(s, 'app1').configuration!]
      await s.run('11-members --dry-run', SWAP)
      assert.match(
        JSON.stringify(s.w.events),
        /set --etcd-servers=[^"]*10\.0\.0\.14.*ConfigMap kubeadm-config/,
      )

      await s.run('11-members', SWAP)
      assert.deepEqual(s.actions(/^\S+(?=: stop_program)|patch_kubernetes|member remove/), [
        ...[ADDRESSES.app1, ADDRESSES.app2, 'patch_kubernetes', 'member remove'],
      ])
      assert.equal(
        s.w.asked.filter(question => /Change --etcd-servers in its manifest/.test(question)).length,
        1,
      )
      for (const name of NODES)
        assert.equal(podOn(s, name).started, manifest.replace(/(?<=- --etcd-servers=.*)13:2379/, '14:2379'))
      assert.equal(podOn(s, 'app1').configuration, configuration.replace(OLD, NEW))
      assert.deepEqual(
        [...s.on('app1').files.keys()].filter(path => path.includes('manifests')),
        [MANIFEST],
      )
      assert.doesNotMatch(s.w.log.join(), /keep_before \S*manifests/)
    },
  )

  test('for each old member needs no confirmation about the clients', slowTest(), async () => {
    const s = await withPods()
    const members = { etcd4: '10.0.0.14', etcd5: '10.0.0.15' }
    await s.run('11-members', { members: { etcd3: '10.0.0.13', ...members } })
    await s.run('11-members', { members: { ...members, etcd6: '10.0.0.16' } })
    assert.doesNotMatch(podOn(s, 'app2').started!, /10\.0\.0\.1[123]/)
  })

  test('changes no pod that has all current members in another order', async () => {
    const s = await withPods(manifest => manifest.replace(/(--etcd-servers=)(.*?),(.*)/, '$1$3,$2'))
    assert.deepEqual([await s.run(ACCESS), restarted(s)], [0, []])
  })

  test('is rolled back on a pod that fails with it', slowTest(), async () => {
    const s = await withPods()
    const manifest = s.textOn('app1', MANIFEST)
    rejectNewFiles(s.on('app1'))
    assert.match((await s.fails('11-members', SWAP)).text, /app1 is rolled back and healthy; app2 unchanged/)
    for (const name of NODES) assert.equal(podOn(s, name).started, manifest)
    assert.ok(podOn(s, 'app1').configuration!.includes(OLD))
  })

  test('names the variable of kubespray', slowTest(), async () => {
    const s = await withPods(atKubespraysPaths)
    await s.run('11-members', SWAP)
    assert.match(JSON.stringify(s.w.events), /etcd_access_addresses: [^"]*10\.0\.0\.14:2379/)
  })
})

describe('The ConfigMap kubeadm-config', () => {
  test('with a former member fails status, until a run has corrected it', async () => {
    const s = await withPods()
    const pod = podOn(s, 'app1')
    pod.configuration = pod.configuration!.replace(OLD, NEW)
    assert.ok((await kinds(s)).includes('fail kubeadm-outdated'))
    assert.doesNotMatch(JSON.stringify(s.w.events), /kubectl/)
    await s.run(ACCESS)
    assert.ok(!(await kinds(s)).includes('fail kubeadm-outdated'))
  })

  test('that refuses the patch has its answer in the error', async () => {
    const s = await withPods()
    podOn(s, 'app1').configuration = podOn(s, 'app1').configuration!.replace(OLD, NEW)
    Object.assign(podOn(s, 'app1'), { refusal: 'returned error: 403' })
    Object.assign(podOn(s, 'app2'), podOn(s, 'app1'))
    const { details } = await s.run(ACCESS).catch(error => error)
    assert.match(details.output, /403/)
  })

  test('gets its httpEndpoints too, and an old etcd-servers in extraArgs is reported', async () => {
    const s = await withPods()
    const pod = podOn(s, 'app1')
    pod.configuration = pod
      .configuration!.replace('    keyFile', `    httpEndpoints: [${NEW}]\n$&`)
      .replace('apiServer: {}', `apiServer: { extraArgs: [{ name: etcd-servers, value: "${OLD}" }] }`)
    assert.match((await s.fails(ACCESS)).text, /remove any etcd-servers from extraArgs/)
    assert.ok(!pod.configuration!.includes(NEW))
  })

  test('is corrected after a restore', async () => {
    const s = await withPods()
    await s.backUp()
    const pod = podOn(s, 'app1')
    pod.configuration = pod.configuration!.replace(OLD, NEW)
    await s.run('09-restore --snapshot latest --confirm-cluster demo')
    assert.ok(podOn(s, 'app1').configuration!.includes(OLD))
  })

  test(
    'that cannot be read or has no external etcd delays no delivery, and the run prints the step',
    slowTest(),
    async () => {
      for (const configuration of [undefined, 'etcd: { local: {} }']) {
        const s = await withPods()
        for (const name of NODES) podOn(s, name).configuration = configuration
        renew(s)
        assert.match((await s.fails(ACCESS)).text, /kubectl -n kube-system edit configmap kubeadm-config/)
        assert.ok(hasCertificate(s, 'app2') && (await kinds(s)).includes('fail kubeadm-outdated'))
      }
    },
  )
})

test(
  'A nightly job delivers the certificates, and keeps a manifest that needs an answer',
  slowTest(),
  async () => {
    const s = await withPods(withoutMember)
    renew(s)
    s.w.closeTerminal()
    assert.match((await s.fails('05-pki')).text, /app1 needs other flags.*With --yes/s)
    assert.deepEqual([hasCertificate(s, 'app1'), restarted(s)], [true, []])
    await s.run('05-pki --yes')
    assert.deepEqual(restarted(s), [ADDRESSES.app1, ADDRESSES.app2])
  },
)
