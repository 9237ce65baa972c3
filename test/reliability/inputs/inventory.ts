import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { withLines, withMembers } from '../../simulation/inventory.ts'
import { type Entry, local } from './entry.ts'

/** How a run reports problems with the inventory. test/unit/runbooks/etcd/inventory tests each message. */
export const inventory: Entry[] = [
  local(
    '1',
    'The inventory is not there',
    'refuse',
    {},
    'hosts.yaml does not exist (looked for /',
    'clusters: { demo:',
  ),
  local(
    '6',
    'A misspelt key',
    'refuse',
    { inventory: withMembers('a: { adress: 10.0.0.1 }') },
    'hosts.yaml:4:12: a has the unknown key `adress`; did you mean `address`?',
  ),
  local(
    '20',
    'An inventory that others can change',
    'warn',
    { inventory: withLines(), arrange: folder => chmodSync(join(folder, 'hosts.yaml'), 0o666) },
    'hosts.yaml can be changed by other users',
    'chmod go-w hosts.yaml',
  ),
]
