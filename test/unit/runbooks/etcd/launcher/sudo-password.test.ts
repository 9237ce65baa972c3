import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../../lab/paths.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { localSsh } from '../../../lib/ssh/local-ssh.ts'

/** Each machine asks for a sudo password, and records it. */
const ssh = `while read -r line && [ "$line" != serve ]; do :; done
echo
printf '%s\\n' "$*" | grep -o '@[^ ]* password'
read -r password
echo "$(echo "$*" | grep -o '10\\.0\\.0\\.[0-9]*') $password" >>"$(dirname "$0")/passwords"`

const INVENTORY = `clusters:
  demo:
    members: { etcd1: 10.0.0.11 }
    access: { pg: { patroni: /service/, nodes: [10.0.0.11, 10.0.0.41] } }`

const RUNBOOK = `import { runbook } from '${ROOT}runbooks/etcd/index.ts'
import { allNodes } from '${ROOT}runbooks/etcd/inventory/cluster.ts'
export default runbook(
  import.meta,
  { title: 'Visit', summary: 'Log in to the nodes', examples: [], readOnly: true, requiredHosts: () => [] },
  async ({ cluster }) => void (await Promise.all(allNodes(cluster).map(cluster.visit))),
)`

test("A node gets the second line of --sudo-password-fd, and never the members' password", slowTest(), t => {
  const { folder: cwd } = localSsh(t, { ssh })
  writeFileSync(`${cwd}/hosts.yaml`, INVENTORY)
  writeFileSync(`${cwd}/package.json`, '{"type":"module"}')
  writeFileSync(`${cwd}/20-visit.ts`, RUNBOOK)
  const sent = (input: string) => {
    rmSync(`${cwd}/passwords`, { force: true })
    const { stdout, stderr } = spawnSync(`${ROOT}bin/zx`, ['20-visit.ts', '--sudo-password-fd', '0'], {
      cwd,
      input,
      encoding: 'utf8',
    })
    assert.ok(existsSync(`${cwd}/passwords`), stdout + stderr)
    return readFileSync(`${cwd}/passwords`, 'utf8').split('\n').filter(Boolean).sort()
  }
  assert.deepEqual(sent('of-members\nof-nodes\n'), ['10.0.0.11 of-members', '10.0.0.41 of-nodes'])
  assert.deepEqual(sent('of-members\n'), ['10.0.0.11 of-members'])
})
