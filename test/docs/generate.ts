import { mkdirSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { ROOT } from '../lab/paths.ts'
import { SAFETY_PAGE, safetyPage } from './guards-section.ts'
import { example, jsonSchema } from './inventory-example.ts'
import { PICTURE, picture, saveRecording } from './readme-picture.ts'
import { saveCommands } from './recorded-commands.ts'
import { collectPages, PAGES } from './runbook-pages.ts'
import { currentPage } from './scenarios-page.ts'

// `npm run docs`: all that is written from the inventory's keys, the runbooks and the names of the end-to-end tests.
const { commands, picture: newRun } = parseArgs({
  options: { commands: { type: 'string' }, picture: { type: 'string' } },
}).values
if (commands) saveCommands(commands)
writeFileSync(`${ROOT}hosts.example.yaml`, example())
writeFileSync(`${ROOT}docs/hosts.schema.json`, jsonSchema())
mkdirSync(PAGES, { recursive: true })
for (const [file, text] of await collectPages()) writeFileSync(new URL(file, PAGES), text)
writeFileSync(SAFETY_PAGE, await safetyPage())
writeFileSync(`${ROOT}docs/scenarios.md`, currentPage())

if (newRun) saveRecording(newRun)
writeFileSync(PICTURE, picture())
