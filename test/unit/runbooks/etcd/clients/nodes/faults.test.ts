import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { describe, test } from 'node:test'
import { interrupted } from '../../../../../../lib/errors/problem.ts'
import { put } from '../../../../../simulation/machine.ts'
import {
  breakAnyway,
  type ClientMachine,
  isActive,
  rejectNewFiles,
  UNITS,
  writeFile,
} from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE, VIP_FILE } from '../../../../../simulation/patroni.ts'
import { authority } from '../../../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import {
  ACCESS,
  ADDRESSES,
  assertUnharmed,
  type NodeName,
  newSite,
  SETTINGS,
  type Site,
  siteAt,
} from './fixture.ts'

// Nodes that are broken, or that others change too.

const ONE_YEAR = { 'pki.leafDays': 365 }
const CERTIFICATE = '/etc/billing/etcd/billing.crt'
const KEY = '/etc/billing/etcd/billing.key'
const ENVIRONMENT = '/etc/billing/etcd/etcdctl.env'
const hasCertificate = (s: Site, name: NodeName) =>
  s.textOn(name, CERTIFICATE) === s.inFolder('billing', 'billing.crt')

const markFailed = (m: ClientMachine, unit: string) => {
  m.files.delete(`active ${unit}`)
  m.properties = { ...m.properties, [unit]: { ...m.properties![unit], ActiveState: 'failed' } }
}

const edit = (m: ClientMachine, path: string, change: (text: string) => string) => {
  const { text = '', mode, owner, group } = m.files.get(path)!
  writeFile(m, path, change(text), mode, owner, group)
}

const renew = (s: Site) => {
  s.skipDays(300)
  return s.run('05-pki', ONE_YEAR)
}
const failToRenew = async (s: Site) => {
  s.skipDays(300)
  return (await s.fails('05-pki', ONE_YEAR)).text
}

describe('A broken node', () => {
  test('keeps its new files, does not stop a renewal, and is named at the end', async () => {
    const s = await siteAt()
    breakAnyway(s.on('app1'))
    assert.match(await failToRenew(s), /app1 keeps the change/)
    assert.ok(hasCertificate(s, 'app1') && hasCertificate(s, 'app2'))
  })

  test('does not stop the others after a kill during its delivery', slowTest(), async () => {
    const broken = async () => {
      const s = await siteAt()
      breakAnyway(s.on('app1'))
      rmSync(s.local('access/billing/billing.crt'))
      return s
    }
    const whole = await broken()
    await whole.fails(ACCESS)
    const at = whole.w.log.findIndex(line => line.includes('restart billing'))
    const s = await broken()
    await s.kill(at, ACCESS)
    await s.fails(ACCESS)
    assert.ok(hasCertificate(s, 'app2'))
  })

  test('shows its own cause next to that of another node', async () => {
    const s = await siteAt()
    breakAnyway(s.on('app1'))
    s.on('pg2').isFull = true
    assert.match(await failToRenew(s), /app1 .*: the program fails\n.*pg2: no space is left/)
  })

  test('that has crashed does not keep a healthy node on a revoked certificate', async () => {
    const s = await siteAt()
    markFailed(s.on('app2'), UNITS.billing)
    breakAnyway(s.on('app2'))
    s.revoke('billing')
    await s.run(ACCESS)
    assert.ok(hasCertificate(s, 'app1'))
    assert.match(
      JSON.stringify(s.w.events),
      /billing.service on 10.0.0.44 has its new files. It had failed before/,
    )
  })

  test('does not keep the other kube-apiservers on a revoked certificate', async () => {
    const s = newSite({
      'etcd.version': SETTINGS['etcd.version'],
      members: SETTINGS['members'],
      'access.production': { kubernetes: true, nodes: [ADDRESSES.app1, ADDRESSES.app2] },
    })
    await s.run('all')
    breakAnyway(s.on('app2'))
    s.revoke('production')
    assert.match((await s.fails(ACCESS)).text, /app2/)
    assert.equal(
      s.textOn('app1', '/etc/kubernetes/pki/apiserver-etcd-client.crt'),
      s.inFolder('production', 'production.crt'),
    )
  })

  test('whose stop has left its unit as failed stays stopped', async () => {
    const s = await siteAt()
    markFailed(s.on('app1'), UNITS.billing)
    await renew(s)
    assert.ok(hasCertificate(s, 'app1') && !isActive(s.on('app1'), UNITS.billing))
  })
})

describe('A rollback', () => {
  test("keeps the operator's later edit of patroni.yml", async () => {
    const s = await siteAt()
    rejectNewFiles(s.on('pg2'))
    await failToRenew(s)
    edit(s.on('pg2'), PATRONI_FILE, text => `${text}tags:\n  nofailover: true\n`)
    rejectNewFiles(s.on('pg2'))
    assert.match((await s.fails('05-pki', ONE_YEAR)).text, /pg2 is rolled back/)
    assert.match(s.textOn('pg2', PATRONI_FILE)!, /nofailover/)
  })

  test('never brings back a certificate that etcd refuses', async () => {
    const s = await siteAt()
    s.turnOff('app1')
    s.revoke('billing')
    await s.fails(ACCESS)
    s.w.off.clear()
    rejectNewFiles(s.on('app1'))
    assert.match((await s.fails(ACCESS)).text, /app1 keeps the change/)
    assert.ok(hasCertificate(s, 'app1'))
  })

  test('follows if a restarted Patroni does not reach etcd', async () => {
    const s = await siteAt()
    s.dropEndpoint()
    const { lease } = s.on('pg2').patroni
    s.w.forge((_, query, honest) =>
      query.includes('get --prefix --limit') && typeof honest === 'string'
        ? honest.replaceAll(`"lease":${s.on('pg2').patroni.lease}}`, `"lease":${lease}}`)
        : honest,
    )
    assert.match((await s.fails(ACCESS)).text, /pg2 did not accept.*pg1 unchanged/s)
  })
})

test('One Ctrl-C in a rolling restart ends the pause of the run', async t => {
  const s = await siteAt()
  s.patroni.state.version = '4.0.7'
  const { run } = s.w
  t.after(() => Object.assign(s.w, { run }))
  const checkpoint = (after: string) => {
    if (s.w.log.some(line => line.includes('restart etcd.service')))
      throw interrupted(`Stopped after ${after}`)
  }
  s.w.run = (what, words, inventory) => run(what, words, inventory, checkpoint)
  await s.fails('04-cluster', { 'etcd.config.snapshot-count': 9 })
  assert.equal(s.patroni.isPaused(), false)
})

describe('A client keeps the endpoints of another etcd', () => {
  for (const [title, url, openHosts] of [
    ['on another port of a member', 'https://10.0.0.11:12379', { '10.0.0.11': '10.0.0.11' }],
    ['that does not answer at this moment', 'https://production.example.com:2379', {}],
  ] as const)
    test(title, async () => {
      const s = await siteAt()
      writeFile(s.on('app1'), ENVIRONMENT, `ETCDCTL_ENDPOINTS=${url}\n`)
      s.on('app1').openHosts = openHosts
      assert.match((await s.fails(ACCESS)).text, /billing on app1 uses another etcd/)
      assert.ok(s.textOn('app1', ENVIRONMENT)!.includes(url))
    })

  test('if the probe cannot run', async () => {
    const s = await siteAt()
    writeFile(s.on('app1'), ENVIRONMENT, 'ETCDCTL_ENDPOINTS=https://10.0.7.1:2379\n')
    s.w.failReads((_, script) => script.includes('addresses_if_open'))
    await s.fails(`${ACCESS} --adopt`)
    assert.match(s.textOn('app1', ENVIRONMENT)!, /10\.0\.7\.1/)
  })
})

test('No run replaces a CA file with a CA that the cluster has never used', async () => {
  const s = await siteAt()
  const foreign = (await authority()).facts.pem
  edit(s.on('app1'), '/etc/billing/etcd/ca.crt', text => text + foreign)
  assert.match((await s.fails(ACCESS)).text, /another use on app1\n.*a CA that this cluster has never used/)
  assert.ok(s.textOn('app1', '/etc/billing/etcd/ca.crt')!.includes(foreign))
})

test('A vip-manager of an unknown type is reported', async () => {
  const s = await siteAt()
  edit(s.on('pg2'), VIP_FILE, text => text.replace('etcd3', 'etcd4'))
  assert.match((await s.findings()).join(), /node-undeliverable: .*pg2.*unknown dcs-type/)
})

test('a node gets no key below a directory of another user than its client', async () => {
  const s = await siteAt()
  const before = s.textOn('app1', KEY)
  put(s.on('app1'), '/etc/billing', ['0755', 'deploy', 'deploy'], { type: 'directory' })
  const { text } = await s.fails(`${ACCESS} --revoke billing --now`)
  assert.match(text, /deploy could read \S+\/billing\.key on \S+, but the client runs as billing/)
  assert.equal(s.textOn('app1', KEY), before)
})

describe('Next to a playbook,', () => {
  /** Autobase gives the directory to postgres, and writes the endpoints as one text. */
  const runPlaybook = (s: Site) => {
    for (const m of [s.on('pg1'), s.on('pg2')]) {
      put(m, '/etc/patroni', ['0750', 'postgres', 'postgres'], { type: 'directory' })
      const hosts = 'hosts: 10.0.0.13:2379,10.0.0.11:2379,10.0.0.12:2379'
      const text = m.files.get(PATRONI_FILE)!.text!.replace(/hosts: .*/, hosts)
      writeFile(m, PATRONI_FILE, text, '0640', 'postgres', 'postgres')
    }
    s.w.forge((_, query, honest) =>
      query.includes('unsafe_parts') && query.includes('/etc/patroni') ? '/etc/patroni' : honest,
    )
  }

  test('the same values in another form need no change', async () => {
    const s = await siteAt()
    runPlaybook(s)
    assert.deepEqual([await s.run(ACCESS), await s.findings()], [0, []])
  })

  test('a renewal writes as the owner of the directory, edits no settings and restarts no Patroni', async () => {
    const s = await siteAt()
    runPlaybook(s)
    const settings = s.textOn('pg1', PATRONI_FILE)
    await renew(s)
    const writes = s.w.log.filter(line => /put_file.* \/etc\/patroni/.test(line))
    assert.ok(writes.length && writes.every(line => line.includes('put_file_as postgres')), writes.join('\n'))
    assert.deepEqual(
      [s.textOn('pg1', PATRONI_FILE), s.actions().filter(one => /patroni|txn/.test(one))],
      [settings, []],
    )
    assertUnharmed(s)
  })
})
