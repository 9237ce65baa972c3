import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Elsewhere } from '../../../../../../runbooks/etcd/inventory/schema/elsewhere.ts'
import type { snapshotOf } from '../../../../../simulation/backups.ts'
import { withConfig } from '../../../../../simulation/started.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'

// test/e2e/restic.bats uses the real restic.

export const put = (name: string, text: string, mode = 0o600) => {
  const path = join(temporaryFolder(), name)
  writeFileSync(path, text, { mode })
  return path
}
export const settings = (more: Partial<Elsewhere> = {}): Elsewhere => ({
  repository: 'rest:https://store/etcd',
  passwordFile: put('password', 'hunter2\n'),
  keepDaily: 30,
  prune: true,
  ...more,
})

/** Settings whose PATH starts with this script as restic. */
export const fake = (script: string, version = '0.14.0') => {
  const directory = join(
    put('restic', `#!/bin/sh\n[ $1 != version ] || exec echo restic ${version}\n${script}`, 0o700),
    '..',
  )
  return settings({ environmentFile: put('env', `PATH=${directory}:/usr/bin:/bin`) })
}
export const WRONG_PASSWORD = 'echo "Fatal: wrong password or no key found" >&2; exit 1'
export const MISSING = 'echo "Fatal: unable to open config file: Lstat: file does not exist" >&2; exit 1'
export const holding = (...snapshots: ReturnType<typeof snapshotOf>[]) => {
  const list = snapshots.map(({ path, manifest }) => ({
    id: path,
    time: manifest.at,
    tags: ['verified', `manifest=${btoa(JSON.stringify(manifest))}`],
  }))
  return `case $1 in snapshots) echo '${JSON.stringify(list)}' ;; dump) cat "$3" ;; esac`
}
export const withRepository = (script: string, spec = withConfig()) => ({
  ...spec,
  backup: { ...spec.backup, elsewhere: fake(script) },
})
