import { echo } from 'zx'
import { readNodes } from '../../../runbooks/etcd/clients/nodes/delivery.ts'
import { runbook } from '../../../runbooks/etcd/launcher/runbook.ts'

// Prints a line for each node, as status reads it: `node ADDRESS CONDITION FAULTS`.

export default runbook(import.meta, { title: 'Read the nodes', readOnly: true }, async ({ cluster }) => {
  for (const { node, condition, faults } of await readNodes(cluster, undefined, { runsChecks: true })) {
    const texts = faults.map(({ message, details }) => `${message} ${JSON.stringify(details)}`)
    echo(['node', node.address, condition, ...texts].join(' '))
  }
})
