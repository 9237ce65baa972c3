import assert from 'node:assert/strict'
import { test } from 'node:test'
import pki from '../../../runbooks/05-pki.ts'
import all from '../../../runbooks/all.ts'
import { emptyCluster } from './running-cluster.ts'

test('one run of all.ts removes the old address from the certificates of a moved member', async () => {
  const { w, demo } = emptyCluster()
  demo.install.from = 'release'
  const from01To05 = () =>
    w.run(run =>
      all.script({
        ...run,
        include: async part => (/0[1-5]/.test(part.number) ? run.include(part) : undefined),
      }),
    )
  await from01To05()
  Object.assign(demo.members[2]!, { address: '10.0.0.33', peerAddress: '10.0.0.33' })
  await from01To05()
  assert.equal(await w.run(pki), 0)
})
