import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { host } from '../../../../simulation/backups.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const FUNCTIONS = fileURLToPath(
  new URL('../../../../../runbooks/etcd/backup/steady-sync.sh', import.meta.url),
)
const cwd = temporaryFolder()

/** Returns when every process has closed the descriptor 3, so a loop that never ends is a timeout. */
const shell = (script: string) => {
  const { error, stdout } = spawnSync('dash', ['-euc', `. "$0"; ${script}`, FUNCTIONS], {
    cwd,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    timeout: 20_000,
  })
  assert.ifError(error)
  return stdout
}

for (const [program, verb, file] of [
  ['etcdctl', 'save', '$last.part'],
  ['etcdutl', 'restore', '$last/member/snap/db'],
] as const)
  test(`a backup syncs the file of snapshot ${verb} while it grows, without the lock and without a change`, () => {
    const { run, tool, bin, place } = host()
    const synced = join(place, 'synced')
    tool('dd', `[ ! -e /proc/$$/fd/9 ] && /bin/dd "$@" && echo "$*" >>${synced}`)
    const waitForSyncs = `case "$*" in *"snapshot ${verb}"*)
      sleep 0.1
      mkdir -p "$(dirname "${file}")"
      truncate -s 2000000 "${file}"
      timeout 10 sh -c 'until grep -sc "of=$0 .*fdatasync" ${synced} | grep -qvx "[01]"; do sleep 0.02; done' "${file}" || exit
      [ "$(wc -c <"${file}")" = 2000000 ] || exit
    esac\n`
    const fake = readFileSync(join(bin, program), 'utf8')
    writeFileSync(
      join(bin, program),
      fake.replace(/^(?=case "\$\*")/m, () => waitForSyncs),
    )
    const { status, stderr } = run()
    assert.equal(status, 0, stderr)
  })

test('the command keeps its output and its exit code, and the loop ends with it', () => {
  assert.equal(shell(`with_steady_sync missing sh -c 'sleep 0.1; echo a; exit 7' 2>&1 || echo $?`), 'a\n7\n')
})

test('the loop ends after a kill', () => {
  assert.equal(shell(`with_steady_sync . sh -c 'kill -KILL $PPID' || echo $?`), '137\n')
})

test('after a signal, the caller still waits for the command', () => {
  const script = `with_steady_sync . sh -c 'kill -TERM $PPID; sleep 0.1; echo command' || :; echo caller`
  assert.equal(shell(script), 'command\ncaller\n')
})
