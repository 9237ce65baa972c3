import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions } from '../../../../../lib/cli/options.ts'
import { usage, warning } from '../../../../../lib/errors/problem.ts'
import { forRun } from '../../../../../runbooks/etcd/inventory/run-state.ts'
import { sharedTerminal } from '../../../../../runbooks/etcd/launcher/clusters-table.ts'
import { runOnCluster } from '../../../../../runbooks/etcd/launcher/run-cluster.ts'
import runbook from '../../../../../runbooks/status.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'

test('a run starts with the warnings of the inventory, and then those of prepare', async () => {
  const spec = forRun({ ...cluster(), warnings: [warning('Even number of members')] })
  spec.runState.warnings.push(warning('The CA expires soon'))
  let printed = ''
  const write = (text: string) => {
    printed += text
  }
  const shared = sharedTerminal({ write }, 1, false).one(spec.name)
  // With a problem, the run contacts no host.
  const run = { runbook, options: parseOptions([], runbook), words: [], login: {}, problem: usage('Stop') }
  await runOnCluster({ ...run, shared }, spec)
  assert.match(printed, /Even number of members.*The CA expires soon/s)
})
