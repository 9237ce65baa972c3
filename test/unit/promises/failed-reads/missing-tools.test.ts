import assert from 'node:assert/strict'
import { test } from 'node:test'
import preflight from '../../../../runbooks/00-preflight.ts'
import all from '../../../../runbooks/all.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { emptyHosts } from '../fixture.ts'
import { answerDuring } from './faults.ts'

for (const runbook of [preflight, all])
  test(`${runbook.name} names all missing tools and their package, although its first read needs one`, async () => {
    const w = emptyHosts()
    w.forge((host, query, honest) => {
      if (host.name !== 'etcd2') return honest
      if (query.includes('for tool in')) return 'ip\nss'
      return query.includes('member_status') ? answerDuring('a missing program', host, query) : honest
    })
    const { exit, details } = await w.run(runbook).catch(error => error)
    assert.equal(exit, 5)
    assert.match(details.because, /^etcd2: ip, ss missing/)
    assert.match(adviceText(details.next), /apt-get install -y iproute2/)
  })
