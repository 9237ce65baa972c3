import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apisix } from '../../../../../../../runbooks/etcd/clients/programs/apisix/index.ts'
import { adviceText } from '../../../../../../simulation/advice.ts'

const stepsAfter = (changes: { certificate?: boolean; endpoints?: boolean }) =>
  adviceText(
    apisix.handOut({
      ca: false,
      certificate: Boolean(changes.certificate),
      endpointsIn: file => Boolean(changes.endpoints) && file === 'config.yaml',
    }),
  )

test('APISIX restarts for a new certificate and for new endpoints, and for nothing else', () => {
  assert.match(stepsAfter({ certificate: true }), /^Install the certificate.*Restart APISIX/s)
  assert.match(stepsAfter({ endpoints: true }), /^Copy deployment\.etcd\.host.*Restart APISIX/s)
  assert.equal(stepsAfter({}), '')
})
