import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

// `npm run demo`: creates a lab, runs all.ts, and prints commands to try.

const root = fileURLToPath(new URL('../..', import.meta.url))
const zx = (script: string, ...words: string[]): void => {
  const { status } = spawnSync(`${root}bin/zx`, [script, ...words], { cwd: root, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

zx('test/lab/lab.ts', 'up', '--members', '3', '--lbs', '1')
console.log('')
zx(
  'runbooks/all.ts',
  '--hosts',
  'test/lab/hosts.yaml',
  '--yes',
  ...process.argv.slice(2).filter(word => word.startsWith('--')),
)
console.log(`
See the health of the cluster:
  bin/zx runbooks/status.ts --hosts test/lab/hosts.yaml
List its members on a host:
  npm run lab -- ssh etcd1 -- bash -lc 'etcdctl member list'
Run the setup again. It changes nothing:
  bin/zx runbooks/all.ts --hosts test/lab/hosts.yaml
Remove the lab:
  npm run lab -- down`)
