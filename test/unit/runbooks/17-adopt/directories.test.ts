import assert from 'node:assert/strict'
import { test } from 'node:test'
import adopt from '../../../../runbooks/17-adopt.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import { planOf } from '../../../simulation/plan.ts'
import { DEBIAN, discovery, unmanaged, withUnit, withVariables } from './fixture.ts'

/** Three members with this data directory. The `owned` directories belong to etcd, unless `attributes` differ. */
const withData = (data: string, owned: string[], attributes = {}) => {
  const w = unmanaged(withVariables(DEBIAN, { DATA_DIR: data }))
  for (const { files } of w.machines.values())
    for (const path of owned)
      files.set(path, {
        ...FILE,
        type: 'directory',
        owner: 'etcd',
        group: 'etcd',
        mode: '0700',
        ...attributes,
      })
  return w
}

const dataBaseOf = async (w: ReturnType<typeof unmanaged>) => {
  const { run, clusters } = discovery(w)
  await run()
  return clusters()[0]!.etcd.dataBase
}

test('--from takes the highest directory of the etcd user for etcd.dataBase', async () => {
  for (const [data, owned, expected] of [
    ['/var/lib/etcd/postgresql', ['/var/lib/etcd'], '/var/lib/etcd'],
    ['/srv/dcs/main/data', ['/srv/dcs', '/srv/dcs/main'], '/srv/dcs'],
    ['/srv/dcs', [], '/srv/dcs'],
    // The binaries go to /opt/etcd.
    ['/opt/dcs/data', ['/opt', '/opt/dcs'], '/opt/dcs'],
  ] as const)
    assert.equal(await dataBaseOf(withData(data, [data, ...owned])), expected)
})

test('--from keeps etcd.dataBase on the disk of the data, on every member', async () => {
  for (const data of ['/var/lib/etcd/postgresql', '/var/lib/etcd/default']) {
    const w = withData(data, [data, '/var/lib/etcd'])
    w.write(
      data.endsWith('default') ? 'etcd1' : 'etcd3',
      '/proc/mounts',
      `/dev/sda / ext4 rw\n/dev/sdb ${data} ext4 rw\n`,
    )
    assert.equal(await dataBaseOf(w), data)
  }
})

test('no advice takes the directory away in which the running etcd writes', async () => {
  for (const attributes of [{}, { owner: 'root', mode: '0770' }]) {
    const error = await withData('/var/lib', ['/var/lib'], attributes)
      .run(adopt)
      .catch(error => error)
    assert.match(error.message, /can change \/var\/lib on/)
    assert.doesNotMatch(adviceText(error.details.next), /chown|chmod/)
  }
})

test('another user of etcd may own the old data directory, but no directory above it', async () => {
  const ofK8s = (data: string) => {
    const w = withUnit('User=k8s', n => ({ ...withVariables(DEBIAN, { DATA_DIR: data })(n), user: 'k8s' }))
    for (const { files } of w.machines.values())
      files.set('/var/lib/etcd', { ...FILE, type: 'directory', owner: 'k8s', mode: '0700' })
    return planOf(w, () => w.run(adopt, ['--dry-run']))
  }
  assert.match((await ofK8s('/var/lib/etcd')).join('\n'), /give.*data.*user.*systemctl restart/s)
  await assert.rejects(ofK8s('/var/lib/etcd/data'), /can change \/var\/lib\/etcd on/)
})

test('the dry run finds a directory above the data that only root can enter, and prints the repair', async () => {
  const below = (mode: string) => {
    const w = withUnit('User=root', n => ({
      ...withVariables(DEBIAN, { DATA_DIR: '/srv/dcs/data' })(n),
      user: 'root',
    }))
    for (const { files } of w.machines.values()) files.set('/srv/dcs', { ...FILE, type: 'directory', mode })
    const { spec } = w
    return w.run(adopt, ['--dry-run'], { ...spec, etcd: { ...spec.etcd, dataBase: '/srv/dcs/data' } })
  }
  const { exit, message, details } = await below('0700').catch(error => error)
  assert.equal(exit, 5)
  assert.match(message, /^The user etcd cannot enter \/srv\/dcs on/)
  assert.match(adviceText(details.next), /chmod o\+x \/srv\/dcs/)
  assert.ok(await below('0701'))
})
