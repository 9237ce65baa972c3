import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { clientFolders } from '../../../../runbooks/etcd/clients/access.ts'
import { readRecord } from '../../../../runbooks/etcd/clients/nodes/record.ts'
import { recordedChange } from '../../../../runbooks/etcd/clients/plan/change.ts'
import { template } from '../../../../runbooks/etcd/config/template.ts'
import { inventoryOf } from '../../../../runbooks/tasks/20-jobs/installed.ts'
import { needs } from '../../../simulation/needs.ts'
import { call, sandbox } from '../../../simulation/sandbox.ts'
import { RELEASES_WITH_NODES, storedBy } from './releases.ts'

// test/stored/record-nodes.sh shows what each release has done to its node.

const DIRECTORY = '/home/billing/etcd'

test('a release has recorded its nodes', () => assert.ok(RELEASES_WITH_NODES.length))

for (const archive of RELEASES_WITH_NODES) {
  test(`pki/ of ${archive} has its node and its unfinished revocation`, needs('xz'), async t => {
    const w = storedBy(archive, t)
    const [folder] = clientFolders(w.cluster)
    assert.equal(recordedChange(folder!), 'revoke')
    await w.run(async ({ cluster }) => {
      const address = folder!.access.nodes![0]
      assert.deepEqual(await readRecord(cluster), [
        { user: 'billing', address, isRetired: false, isUnreached: false, isOnMembers: true },
      ])
    })
  })

  test(`etcdctl.env of ${archive} is unchanged, so no client restarts for it`, needs('xz'), t => {
    const { cluster, read } = storedBy(archive, t)
    const endpoints = cluster.members.map(({ address }) => `https://${address}:2379`).join()
    const values = { user: 'billing', username: 'billing', passwordFile: `${DIRECTORY}/password` }
    assert.equal(
      template('clients/service/etcdctl.env', { ...values, endpoints, directory: DIRECTORY }),
      read(`hosts/delivered${DIRECTORY}/etcdctl.env`),
    )
  })

  test(`the killed delivery of ${archive} can be rolled back`, needs('xz', 'root', 'runuser'), async t => {
    const { folder, read } = storedBy(archive, t)
    const box = sandbox(t, { '/var/lib/etcd-runbooks/kept': 'kept' })
    const [kept, directory] = [box.at('kept/client-stored-billing'), box.at(DIRECTORY)]
    // The user daemon stands for billing, and the sandbox for the root directory.
    execSync(
      `cp -a var/lib/etcd-runbooks/kept home ${box.directory}; chown -R daemon: ${box.at('home')}
      mkdir -p ${kept}${box.directory}; mv ${kept}/home ${kept}${box.directory}`,
      { cwd: `${folder}/hosts/killed` },
    )
    const shared = readFileSync(`${kept}/.shared`, 'utf8')
    writeFileSync(`${kept}/.shared`, shared.replace(/^billing /gm, `daemon ${box.directory}`))
    chmodSync(box.directory, 0o755)
    const areOld = () =>
      ['billing.crt', 'billing.key'].map(
        name => readFileSync(`${directory}/${name}`, 'utf8') === read(`hosts/delivered${DIRECTORY}/${name}`),
      )
    assert.deepEqual(areOld(), [false, false])
    assert.deepEqual(await box.run([call(['roll_back', 'client-stored-billing'])]), { code: 0, stderr: '' })
    assert.deepEqual(areOld(), [true, true])
  })

  test(`each file of the jobs of ${archive} names its inventory`, needs('xz'), t => {
    const { read } = storedBy(archive, t)
    const paths = read('hosts/jobs.list').match(/\/\S+/g)!
    assert.deepEqual(
      paths.map(path => inventoryOf(read(`hosts/jobs${path}`))),
      Array(8).fill('/srv/etcd/hosts.yaml'),
    )
  })
}
