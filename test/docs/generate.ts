import { mkdirSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import * as bench from '../bench/report.ts'
import { ROOT } from '../lab/paths.ts'
import * as reliability from '../reliability/report.ts'
import { GUARDS_PAGE, guardsPage } from './guards-section.ts'
import { example, jsonSchema } from './inventory-example.ts'
import { PICTURE, picture, saveRecording } from './readme-picture.ts'
import { saveCommands } from './recorded-commands.ts'
import { collectPages, PAGES } from './runbook-pages.ts'
import { currentPage } from './scenarios-page.ts'

// `npm run docs`: all that is written from the inventory's keys, the runbooks, the tests and their results.
const { commands, picture: newRun } = parseArgs({
  options: { commands: { type: 'string' }, picture: { type: 'string' } },
}).values
if (commands) saveCommands(commands)
writeFileSync(`${ROOT}hosts.example.yaml`, example())
writeFileSync(`${ROOT}docs/hosts.schema.json`, jsonSchema())
mkdirSync(PAGES, { recursive: true })
for (const [file, text] of await collectPages()) writeFileSync(new URL(file, PAGES), text)
writeFileSync(GUARDS_PAGE, guardsPage())
writeFileSync(`${ROOT}test/e2e/README.md`, currentPage())
for (const [file, text] of [
  ...bench.pagesOf(bench.loadResults()),
  reliability.pageOf(reliability.loadResults()!),
])
  writeFileSync(ROOT + file, text)

if (newRun) saveRecording(newRun)
writeFileSync(PICTURE, picture())
