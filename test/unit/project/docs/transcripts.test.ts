import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { stripVTControlCharacters } from 'node:util'
import { transcript } from '../../../docs/readme-picture.ts'
import { filesIn, textOf } from './files.ts'

// A transcript may be cut short, but what it shows must still be what the runbooks say.

const root = new URL('../../../../', import.meta.url)

const LAB_STEPS = ['Start the hosts', 'Write the inventory']

/** The strings in the source that could be the title of a step. A value in a string matches any text. */
const known = ['lib', 'runbooks']
  .flatMap(folder => filesIn(folder, /\.ts$/))
  .flatMap(file => [...textOf(file).matchAll(/(['"`])([A-Z][a-z]+,? [\w/].*?)\1/g)])
  .map(([, , text = '']) => text.replace(/\$\{.*?\}/g, '…').replace(/[^\w …]/g, '\\$&'))
  .concat(LAB_STEPS)
  .map(title => new RegExp(`^${title.replaceAll('…', '.+')}$`))

const transcripts = new Map(
  [
    'docs/onboarding.md',
    'docs/tutorial-tls-migration.md',
    'docs/tutorial-operations.md',
    'docs/safety.md',
  ].map(page => [page, readFileSync(new URL(page, root), 'utf8')]),
)
transcripts.set('the README picture', stripVTControlCharacters(transcript()))

for (const [page, text] of transcripts)
  test(`Every step that ${page} shows is one there is`, () => {
    const shown = [...text.matchAll(/^ {2}[✓●✗~] (.+)$/gm)]
    assert.ok(shown.length)
    for (const [, line] of shown) {
      const sentence = line!.split(/ {2,}/)[0]!
      assert.ok(
        known.some(title => title.test(sentence)),
        sentence,
      )
    }
  })
