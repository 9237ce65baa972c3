import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

/** A test may install several fakes, or replace PATH afterwards. */
const ORIGINAL_PATH = process.env.PATH

/**
 * Installs a fake `ssh` that runs commands locally, with a private `/run/etcd-runbooks` for the lock. Each call is
 * logged in `<folder>/calls`. `user` is the login user, and `path` is its PATH.
 */
export const localSsh = (
  t: TestContext,
  programs: Record<string, string> = {},
  { user = 'root', path = '$PATH' } = {},
): { folder: string; run: string } => {
  const folder = temporaryFolder()
  const run = join(folder, 'run')
  mkdirSync(run)
  // The fake sudo does not grant root.
  chmodSync(folder, 0o755)
  chmodSync(run, 0o777)
  process.env.PATH = `${folder}${delimiter}${process.env.PATH}`
  t.after(() => {
    process.env.PATH = ORIGINAL_PATH
  })
  const apart = `mkdir -p /run/etcd-runbooks && mount --bind ${run} /run/etcd-runbooks && PATH=${path} exec /usr/bin/setpriv --reuid ${user} --clear-groups /bin/sh -c "$1"`
  const ssh = `echo x >>${folder}/calls\nfor last; do :; done\nexec unshare --mount sh -c '${apart}' sh "$last"`
  for (const [name, body] of Object.entries({ ssh, ...programs })) {
    writeFileSync(join(folder, name), `#!/bin/sh\n${body}\n`)
    chmodSync(join(folder, name), 0o755)
  }
  return { folder, run }
}
