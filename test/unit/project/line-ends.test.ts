import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { copyFileSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { ROOT } from '../../lab/paths.ts'
import { needs } from '../../simulation/needs.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

test(
  'a checkout with core.autocrlf has no CRLF, which the shells of the hosts would not accept',
  needs('git'),
  () => {
    const cwd = temporaryFolder()
    const git = (...words: string[]) => execFileSync('git', words, { cwd, stdio: 'pipe' })
    for (const path of ['.gitattributes', 'bin/zx']) copyFileSync(`${ROOT}${path}`, join(cwd, basename(path)))
    git('init')
    git('add', '.')
    rmSync(join(cwd, 'zx'))
    git('-c', 'core.autocrlf=true', 'checkout', 'zx')
    assert.ok(!readFileSync(join(cwd, 'zx'), 'utf8').includes('\r'))
  },
)
