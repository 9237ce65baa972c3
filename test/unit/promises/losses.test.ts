import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../lib/errors/problem.ts'
import { file, HEADER } from '../../../lib/resources/files.ts'
import preflight from '../../../runbooks/00-preflight.ts'
import settings from '../../../runbooks/04-cluster.ts'
import pki from '../../../runbooks/05-pki.ts'
import haproxy from '../../../runbooks/07-haproxy.ts'
import members from '../../../runbooks/11-members.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import all from '../../../runbooks/all.ts'
import { configFile, haproxyConfig, keepalivedConfig, pair } from '../../../runbooks/etcd/inventory/paths.ts'
import { caPaths, loadCa } from '../../../runbooks/etcd/pki/ca.ts'
import { issue } from '../../../runbooks/etcd/pki/issue.ts'
import { peerSpec } from '../../../runbooks/etcd/pki/profiles.ts'
import { adviceText } from '../../simulation/advice.ts'
import { hasCheckCertificate, inventory, simulateServices } from '../../simulation/load-balancers.ts'
import { runningCluster } from '../../simulation/pki/running-cluster.ts'
import type { simulate } from '../../simulation/simulation.ts'
import { slowTest } from '../../simulation/slow.ts'
import { clusterWith } from './edits/fixture.ts'
import { type Secured, secured } from './fixture.ts'

type World = ReturnType<typeof simulate>

const POSTGRES = 'listen postgres\n    bind *:5000\n    # bind *:5001\n'
const OTHER_IP = 'vrrp_instance db {\n  virtual_ipaddress {\n    10.0.0.99/24 dev eth0\n  }\n}\n'

const balancers = () =>
  simulateServices(inventory(), { ...hasCheckCertificate('lb1'), ...hasCheckCertificate('lb2') })
const textOn = (w: World, address: string, path: string) =>
  w.machines.get(`${address}:22`)!.files.get(path)!.text!

/** The warnings since the last call. */
const warnings = (w: World) =>
  w.events
    .splice(0)
    .flatMap(event => (event.event === 'warning' ? event.message : []))
    .join('\n')

/** The dry run and the real run name the loss, and `command` runs only with --yes. */
const assertAsks = async (
  w: World,
  run: (words: string[]) => Promise<unknown>,
  loss: RegExp,
  command: RegExp,
) => {
  w.closeTerminal()
  w.log.length = w.events.length = 0
  await run(['--dry-run'])
  assert.match(warnings(w), loss)
  await assert.rejects(run([]), { exit: 2 })
  assert.match(warnings(w), loss)
  assert.doesNotMatch(w.log.join('\n'), command)
  await run(['--yes'])
  assert.match(w.log.join('\n'), command)
}

for (const [path, text, loss, key] of [
  [haproxyConfig, POSTGRES, /stop serving postgres \(\*:5000\)$/m, 'loadBalancers'],
  [keepalivedConfig, OTHER_IP, /remove the address 10\.0\.0\.99$/m, 'virtualAddress'],
] as const) {
  const command = new RegExp(`put_file ${path}`)

  test(`an unmanaged ${path} is refused with what it serves, and --adopt asks`, async () => {
    const w = balancers()
    w.write('lb1', path, text)
    await assert.rejects(w.run(haproxy, ['--yes']), ({ details }: Problem) => {
      assert.match(details.because!, loss)
      assert.match(adviceText(details.next), new RegExp(`^leave ${key} out`))
      return details.output === undefined
    })
    await assertAsks(w, words => w.run(haproxy, ['--adopt', ...words]), loss, command)
  })

  test(`a service that was added to a managed ${path} is removed only after a question`, async () => {
    const w = balancers()
    await w.run(haproxy)
    assert.deepEqual(w.asked, [])
    w.write('lb1', path, textOn(w, '10.0.0.21', path) + text)
    await assertAsks(w, words => w.run(haproxy, words), loss, command)
  })
}

test('the --yes of a rotation removes no listener', async () => {
  const { w } = await runningCluster({ loadBalancer: true })
  w.write('lb1', haproxyConfig, `${HEADER}\nfrontend clients\n    bind *:2379\n${POSTGRES}`)
  await assert.rejects(w.run(rotate, ['--yes']), /would also remove postgres \(\*:5000\) from lb1/)
  assert.deepEqual(w.log, [])
})

for (const [path, loss] of [
  ['/etc/systemd/system/etcd-backup.timer', /no longer run the unmanaged etcd-backup.timer/],
  ['/usr/local/bin/etcdctls', /cannot tell which programs need the unmanaged file \/usr/],
] as const)
  test(`--adopt asks before it replaces ${path}`, async () => {
    const w = balancers()
    w.write('etcd1', path, 'unmanaged')
    const run = (words: string[]) =>
      w.run(
        ({ ensure, members }) => ensure('Write', members, () => [file(path, HEADER)]),
        ['--adopt', ...words],
      )
    await assertAsks(w, run, loss, /put_file/)
  })

test('a certificate gains a name without a question, and loses a name only after a question', async () => {
  const { w, demo } = await runningCluster()
  demo.members[0]!.addresses = ['old.example.com']
  await w.run(pki)
  assert.equal(w.asked.length, 0)
  await w.run(rotate)
  assert.match(
    w.asked.splice(0).join('\n'),
    /^All clients reconnect once.* Revoke the replaced certificates\?$/,
  )
  demo.members[0]!.addresses = ['new.example.com']
  await assertAsks(w, words => w.run(pki, words), /^etcd1: .* connect to old\.example\.com$/m, /put_pair/)
})

test('the --yes of a rotation or a change of members removes no name from a certificate', async () => {
  const { w, demo } = await runningCluster()
  demo.members[0]!.addresses = ['old.example.com']
  await w.run(pki)
  demo.members[0]!.addresses = []
  w.log.length = 0
  for (const runbook of [rotate, members])
    await assert.rejects(w.run(runbook, ['--yes']), {
      exit: 5,
      message: /would also remove old\.example\.com/,
    })
  assert.deepEqual(w.log, [])
})

test(
  'a new virtual IP has one question, before the certificates lose the old address',
  slowTest(),
  async () => {
    const { w, inventory } = await clusterWith({ 'virtualAddress.address': '10.0.0.20' })
    w.asked.length = w.log.length = 0
    w.onAsked(() => assert.doesNotMatch(w.log.join(), /put_pair/))
    await w.run(all, [], inventory({ 'virtualAddress.address': '10.0.0.30' }))
    assert.deepEqual(w.asked, ['This run takes away 10.0.0.20. Continue?'])
  },
)

test('a peer certificate keeps the name that the running members allow', async () => {
  const { w, demo } = await runningCluster()
  const spec = { ...peerSpec(demo, demo.members[0]!, []), commonName: 'old peer' }
  const { certificate } = await issue(spec, loadCa(caPaths(demo, 'peer'), new Date()), new Date())
  w.write('etcd1', pair('peer').certificate, certificate)
  const config = textOn(w, '10.0.0.12', configFile)
  w.write('etcd2', configFile, config.replace(/^peer-transport-security:/m, '$&\n  allowed-cn: [old peer]'))
  await assert.rejects(w.run(pki, ['--yes']), /certificate of etcd1 would lack the name “old peer”/)
  assert.deepEqual(w.log, [])
})

test('with allowed-hostname, the first advice keeps that name without 04-cluster', async () => {
  const { w, demo } = await runningCluster()
  const spec = peerSpec(demo, demo.members[0]!, [])
  const withName = { ...spec, sans: [...spec.sans, 'DNS:peers.example' as const] }
  const { certificate } = await issue(withName, loadCa(caPaths(demo, 'peer'), new Date()), new Date())
  w.write('etcd1', pair('peer').certificate, certificate)
  const config = textOn(w, '10.0.0.12', configFile)
  const allowed = '$&\n  allowed-hostname: [peers.example]'
  w.write('etcd2', configFile, config.replace(/^peer-transport-security:/m, allowed))
  const { details } = await w.run(pki, ['--yes']).catch(error => error)
  assert.match(adviceText(details.next), /^add that name to “addresses” of each member/)
})

test('a client CA is named before it is removed', async () => {
  const { w } = await runningCluster()
  await w.run(rotate, ['--ca', 'client'])
  assert.match(warnings(w), /will lose access .* “demo etcd client CA \w+”$/m)
})

test('the question of a restart also covers the metrics URLs that end', slowTest(), async () => {
  const w = await secured(['firewall: nftables', 'monitoring: { from: [10.0.0.5] }'])
  w.asked.length = 0
  // The terminal cuts a plan only if the question follows it.
  w.onAsked(() => w.asked.length > 1 && assert.equal(w.events.at(-1)?.event, 'plan'))
  await w.run(settings, [], { ...w.demo, monitoring: { ...w.demo.monitoring, from: [] } })
  assert.match(warnings(w), /no longer serve metrics at .*http:\/\/10\.0\.0\.11:2381/)
  assert.match(w.asked[0]!, /^This run ends the metrics/)
  assert.equal(w.asked.length, 2)
})

for (const tool of ['nftables', 'ufw'])
  test(`the question about ${tool} names the sources that lose access`, async () => {
    const w = balancers()
    const blocked = async (clients: string) => {
      await w.run(
        preflight,
        ['--limit', 'etcd1'],
        inventory(`hostsFile: false\n    firewall: { tool: ${tool}, clients: [${clients}] }`),
      )
      assert.equal(w.asked.splice(0).length, 1)
      return /will block (.*)/.exec(warnings(w))?.[1]
    }
    assert.equal(await blocked('10.1.0.0/16'), 'every unlisted address on port 2379')
    assert.equal(await blocked('10.0.0.0/8'), undefined)
    assert.equal(await blocked('10.0.0.0/16'), '10.0.0.0/8 on port 2379')
  })

test(
  '--adopt names each setting of an unmanaged etcd.yaml that goes or changes, without its value',
  slowTest(),
  async () => {
    const w = await secured()
    const many = Array.from({ length: 30 }, (_, at) => `own-${at}`)
    const own = ['max-request-bytes', 'auth-token', ...many].map(key => `${key}: 4194304\n`).join('')
    const text = w
      .on('etcd2')
      .files.get(configFile)!
      .text!.replace(/^#.*\n/gm, '')
    w.write('etcd2', configFile, own + text.replace('retention: 1h', 'retention: 72h'), '0640')
    const command = /put_file \/etc\/etcd\/etcd.yaml/
    const named = RegExp(
      `^etcd2: this run removes or changes max-request-bytes, auth-token, ${many.join(', ')} and auto-compaction-retention in /etc/etcd/etcd.yaml$`,
      'm',
    )
    await assertAsks(w, words => w.run(settings, ['--adopt', ...words]), named, command)
    w.write('etcd2', configFile, own + text, '0640')
    await w.run(settings, ['--adopt', '--dry-run', '--verbose']).catch(() => {})
    assert.doesNotMatch(JSON.stringify(w.events), /4194304/)
  },
)

const byHand = (w: Secured, name: string, edit: (text: string) => string) =>
  w.write(
    name,
    configFile,
    edit(
      w
        .on(name)
        .files.get(configFile)!
        .text!.replace(/^#.*\n/gm, ''),
    ),
    '0640',
  )

test('the settings of a stopped member hide none of the running members', async () => {
  const w = await secured()
  byHand(w, 'etcd1', text => `max-request-bytes: 4194304\n${text}`)
  byHand(w, 'etcd2', text => `snapshot-count: 5\n${text.replace('state: new', 'state: existing')}`)
  w.on('etcd2').runs = false
  w.events.length = 0
  await w.run(settings, ['--adopt'])
  assert.match(warnings(w), /etcd2: .* changes snapshot-count in .*etcd1: .* changes max-request-bytes in/s)
})

test('without --adopt, the refusal names a lost address before the other settings', async () => {
  const w = await secured()
  byHand(w, 'etcd1', text => text.replace(/^advertise-client-urls: .*/m, '$&,https://db.example.com:2379'))
  await assert.rejects(w.run(settings), ({ details }: Problem) =>
    /serve at db.example/.test(details.because!),
  )
})

test('the name of a lost setting cannot add words to the warning', async () => {
  const w = await secured()
  byHand(w, 'etcd2', text => `"x; run this": 1\n${text}`)
  await w.run(settings, ['--adopt'])
  assert.match(warnings(w), /removes or changes x\?+run\?this in /)
})
