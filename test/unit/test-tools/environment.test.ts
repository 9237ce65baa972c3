import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../lab/paths.ts'
import { needs } from '../../simulation/needs.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

test(
  'a test sees none of the caller’s shell files, locale, umask, git or ssh settings',
  needs('git', 'ssh'),
  () => {
    const home = temporaryFolder()
    writeFileSync(`${home}/.bashrc`, 'echo noise')
    writeFileSync(`${home}/.gitconfig`, '[commit]\ngpgsign = true')
    const probe = `umask; echo $LC_ALL $LANG $KILL_AT; git config --global commit.gpgsign
    ssh -vG host 2>&1 | grep -o 'Reading configuration data [[:graph:]]*'`
    writeFileSync(
      `${home}/probe.test.ts`,
      `import { execFileSync } from 'node:child_process'
    import { writeFileSync } from 'node:fs'
    import { test } from 'node:test'
    test('probe', () => writeFileSync('${home}/seen', execFileSync('bash', ['-c', ${JSON.stringify(probe)}])))`,
    )

    const run = `umask 077; "$0" bin/zx test/runner/only-unit.ts ${home}/probe.test.ts`
    const env = {
      PATH: '/usr/bin:/bin',
      HOME: home,
      BASH_ENV: `${home}/.bashrc`,
      LC_ALL: 'tr_TR',
      KILL_AT: '7',
    }
    spawnSync('sh', ['-c', run, process.execPath], { cwd: ROOT, env })
    assert.equal(
      readFileSync(`${home}/seen`, 'utf8'),
      '0022\nC.UTF-8 7\nReading configuration data /dev/null\n',
    )
  },
)
