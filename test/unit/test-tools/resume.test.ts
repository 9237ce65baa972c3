import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { test } from 'node:test'
import { resumable } from '../../runner/resume.ts'
import { needs } from '../../simulation/needs.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

const FILES = ['a.bats', 'includes-a.bats', 'fails.bats', 'skips.bats']
const ALWAYS = FILES.slice(2)

test(
  'a bats file runs again only if it has not passed, or if its code has changed',
  needs('git'),
  async () => {
    const places = { root: temporaryFolder(), cache: temporaryFolder() }
    const shell = (script: string) => execSync(script, { cwd: places.root })
    const ranAfter = async (edit: string, version = '3.5.16') => {
      shell(`${edit}; git add -A; git -c user.name=a -c user.email=a@b commit -q --allow-empty -m edit`)
      const resume = await resumable(version, places)
      const ran: string[] = []
      for (const file of FILES)
        await resume(file, async () => {
          ran.push(file)
          const [passed, failed] = [Number(file !== 'skips.bats'), Number(file === 'fails.bats')]
          return { passed, failed, output: '', notes: [], tests: [] }
        })
      return ran
    }
    const setUp = 'git init -q; mkdir -p docs test/e2e; echo include a.bats >test/e2e/includes-a.bats'
    assert.deepEqual(await ranAfter(setUp), FILES)
    assert.deepEqual(await ranAfter('echo >docs/results.md; echo >test/e2e/fails.bats'), ALWAYS)
    assert.deepEqual(await ranAfter('echo >test/e2e/a.bats'), FILES)
    assert.deepEqual(await ranAfter('echo >code.ts'), FILES)
    assert.deepEqual(await ranAfter(':', '3.7.5'), FILES)

    const duringEdit = await resumable('3.6.18', places)
    shell('echo edit >code.ts')
    await duringEdit('a.bats', async () => ({ passed: 1, failed: 0, output: '', notes: [], tests: [] }))
    await assert.rejects(resumable('3.5.16', places), { exit: 2 })
    assert.deepEqual(await ranAfter('git checkout -q code.ts', '3.6.18'), FILES)
  },
)
