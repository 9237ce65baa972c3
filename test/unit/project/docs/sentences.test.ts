import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'

const MAX_WORDS = 25

/** Inline code counts as one word. A heading, a list item and a table cell each start a new sentence. */
const longSentences = (markdown: string): string[] =>
  markdown
    .replace(/^ *```[\s\S]*?^ *```|<!--[\s\S]*?-->/gm, '\n')
    .replace(/(`+)[\s\S]+?\1/g, 'CODE')
    .replace(/^#.*/gm, '\n$&\n')
    .split(/[.?!][*)"”]*\s|\n\s*\n|^ *(?:[-*]|\d+\.) |[|·]|<br>/m)
    .map(sentence => sentence.split(/\s+/).filter(word => /\w/.test(word)))
    .filter(words => words.length > MAX_WORDS)
    .map(words => words.join(' '))

test('A long sentence is found across lines, but not across cells, items or code', () => {
  const words = (count: number) => Array(count).fill('word').join(' ')
  for (const [markdown, found] of [
    [`${words(25)}. **${words(25)}.** ${words(25)}`, 0],
    [`${words(13)}\n${words(13)}.`, 1],
    [`${words(13)}; etcd 3.5: ${words(11)}.`, 1],
    [`| ${words(25)} | ${words(26)} |`, 1],
    [`# Heading\n${words(25)}\n- ${words(25)}\n1. ${words(25)}`, 0],
    [`${words(24)} \`a b\`\n\`\`\`\n${words(26)}\n\`\`\``, 0],
  ] as const)
    assert.equal(longSentences(markdown).length, found, markdown)
})

test(`No sentence in the docs has more than ${MAX_WORDS} words`, () => {
  const docs = readdirSync(`${ROOT}docs`, { recursive: true }).map(file => `docs/${file}`)
  const found = [...readdirSync(ROOT), ...docs]
    .filter(page => page.endsWith('.md'))
    .flatMap(page => longSentences(readFileSync(ROOT + page, 'utf8')).map(text => `${page}: ${text}`))
  assert.equal(found.length, 0, found.join('\n'))
})
