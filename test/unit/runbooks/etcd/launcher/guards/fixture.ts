import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import { memoize } from '../../../../../../lib/util/functions.ts'
import all from '../../../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import status from '../../../../../../runbooks/status.ts'
import { adviceText, remarkText } from '../../../../../simulation/advice.ts'
import type { simulate } from '../../../../../simulation/simulation.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { emptyHosts } from '../../../../promises/fixture.ts'

const COPY = { recursive: true, preserveTimestamps: true }

const healthy = memoize(async () => {
  const w = emptyHosts(['loadBalancers: { lb1: 10.0.0.21 }', 'etcd: { version: 3.6.17, walBase: /srv/wal }'])
  await w.run(all)
  const [resetHosts, pki, saved] = [w.savepoint(), w.demo.pki.directory, `${temporaryFolder()}/pki`]
  cpSync(pki, saved, COPY)
  const reset = () => {
    resetHosts()
    rmSync(pki, { recursive: true, force: true })
    cpSync(saved, pki, COPY)
  }
  return { w, reset }
})

/** Three members and a load balancer after all.ts. Each call resets the same machines and their PKI directory. */
export const freshCluster = async () => {
  const { w, reset } = await healthy('')
  reset()
  for (const query of Object.keys(w.answers)) delete w.answers[query]
  return w
}

type World = Pick<ReturnType<typeof simulate>, 'run' | 'log' | 'asked' | 'events'>

/** The message and the advice of a run that must exit with code 5, before any change or question. */
export const refusal = async (w: World, ...run: Parameters<World['run']>): Promise<string> => {
  w.log.length = w.asked.length = 0
  const error: Problem = await w.run(...run).catch(error => error)
  assert.deepEqual([error.exit, w.log, w.asked], [5, [], []], error.message ?? 'not refused')
  return adviceText([error.message, error.details.next])
}

/** Each finding of status as `fail mount: message`, with its advice below it. */
export const findingsOf = async (w: World, inventory?: ClusterSpec): Promise<string[]> => {
  w.events.length = 0
  await w.run(status, [], inventory).catch(error => assert.ok([1, 3].includes(error.exit), error))
  const { findings } = w.events.find(event => event.event === 'status')!
  return findings.map(finding => `${finding.level} ${finding.kind}: ${remarkText(finding)}`)
}
