import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import { filesIn, textOf } from './files.ts'

// Messages and comments name a heading as `“Set up” in docs/restic.md`, or as `docs/restic.md, “Set up”`.

const PAGE = String.raw`(?<page>docs/[\w/-]+\.md|SECURITY\.md|CONTRIBUTING\.md|CHANGELOG\.md)`
const HEADING = String.raw`[“"](?<heading>[^“”"$\n]+)[”"]`
const FORMS = [`${HEADING} in ${PAGE}`, `${PAGE}, ${HEADING}`, PAGE].map(form => new RegExp(form, 'g'))

const referencesIn = (text: string) => FORMS.flatMap(form => [...text.matchAll(form)].map(one => one.groups!))

const headingsOf = (page: string) =>
  textOf(page)
    .replace(/^```[\s\S]*?^```/gm, '')
    .match(/(?<=^#+ ).+/gm)!
    .map(heading => heading.replaceAll('`', ''))

const sources = ['lib', 'runbooks', 'examples'].flatMap(folder => filesIn(folder, /\.(ts|sh|ya?ml|service)$/))

test('Each page and each heading that the code names exists', () => {
  const all = sources.flatMap(file =>
    referencesIn(textOf(file)).map(({ page = '', heading }) => ({ file, page, heading })),
  )
  assert.ok(all.filter(({ heading }) => heading).length > 50)
  const missing = all.filter(
    ({ page, heading }) => !existsSync(ROOT + page) || (heading && !headingsOf(page).includes(heading)),
  )
  assert.deepEqual(missing, [])
})

test('No message names a heading in a form that this test cannot check', () => {
  const unchecked = sources.flatMap(file =>
    textOf(file)
      .split('\n')
      .filter(line => !/^\s*(\/\/|\/?\*|#)/.test(line))
      .map(line => FORMS.slice(0, 2).reduce((rest, form) => rest.replace(form, ''), line))
      .filter(rest => /\b(see|follow|read|order of) “|” in docs\//i.test(rest)),
  )
  assert.deepEqual(unchecked, [])
})
