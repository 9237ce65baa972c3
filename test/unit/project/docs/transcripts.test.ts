import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { stripVTControlCharacters } from 'node:util'
import { transcript } from '../../../docs/readme-picture.ts'
import { collectPages } from '../../../docs/runbook-pages.ts'

// A transcript may be cut short, but what it shows must still be what the runbooks say.

const root = new URL('../../../../', import.meta.url)

/** Sentences of the lab, which has no page. */
const lab = ['Start the hosts', 'Write the inventory']
const known = [...(await collectPages()).values()]
  .flatMap(page => [...page.matchAll(/^\d+\. (.+)$/gm)].map(([, sentence]) => sentence!))
  .concat(lab)
  .map(title => new RegExp(`^${title.replace(/[^\w …]/g, '\\$&').replaceAll('…', '.+')}$`))

const transcripts = new Map(
  ['docs/onboarding.md', 'docs/safety.md'].map(page => [page, readFileSync(new URL(page, root), 'utf8')]),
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
