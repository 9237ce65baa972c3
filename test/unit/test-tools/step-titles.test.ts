import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { stepTitles } from '../../docs/step-titles.ts'
import { temporaryFolder } from '../simulation/temporary-folder.ts'

const titlesOf = (imports: string, body: string) => {
  const folder = temporaryFolder()
  const files = {
    'steps.ts': "export const copy = run => run.change('Copy', hosts)",
    'named.ts': "export { copy } from './steps.ts'",
    'all.ts': "export * from './steps.ts'",
    'book.ts': `${imports}\nexport default runbook(run => { ${body} })`,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  return stepTitles(pathToFileURL(join(folder, 'book.ts')), { readOnly: true })
}

for (const [imports, body] of [
  ["import { copy } from './named.ts'", 'copy(run)'],
  ["import { copy } from './all.ts'", 'copy(run)'],
  ["import other, { copy } from './steps.ts'", 'copy(run)'],
  ["import { copy as save } from './steps.ts'", 'save(run)'],
  ["import { copy } from './steps.ts'", 'run.atEnd(copy)'],
] as const)
  test(`a step is found behind ${imports} and ${body}`, () =>
    assert.deepEqual(titlesOf(imports, body), ['Copy']))

test('an import or an included runbook that cannot be followed is an error', () => {
  assert.throws(() => titlesOf("import { lost } from './all.ts'", 'lost(run)'), /Cannot follow lost/)
  assert.throws(() => titlesOf('', 'include(part)'), /Cannot find the runbook of include\(part\)/)
})
