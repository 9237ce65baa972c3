import asyncHooks, { type AsyncHook } from 'node:async_hooks'
import fs, { mkdirSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join, resolve } from 'node:path'
import * as fc from 'fast-check'
import { MISSING_PKI } from '../simulation/missing-pki.ts'

// `unit.ts FILE…` runs test files in one process, because loading the modules takes most of the time.
// Processes with the same folder in UNIT_CLAIMS share the files: the first that is free takes the next.

// Each property starts from this seed, so its cases do not depend on the files that ran before.
fc.configureGlobal({ seed: 1 })

// No unit test cuts the power, and thousands of syncs also slow down the labs on the same disk.
fs.fsyncSync = () => {}
syncBuiltinESMExports()

const { emitWarning } = process
process.emitWarning = (warning, ...rest) => {
  if (!String(warning).includes('MockTimers')) Reflect.apply(emitWarning, process, [warning, ...rest])
}

// node:test tracks every promise with an async hook, which takes a third of a simulation's time. It needs the hook only to
// find the suite of a test, so the hook is on only while a file loads. An uncaught error still fails the run.
let tracking: AsyncHook | undefined
const { createHook } = asyncHooks
asyncHooks.createHook = callbacks => {
  asyncHooks.createHook = createHook
  tracking = createHook(callbacks)
  return tracking
}
const { after, describe } = await import('node:test')

const claims = process.env['UNIT_CLAIMS']
delete process.env['UNIT_CLAIMS']

for (const [index, file] of process.argv.slice(2).entries()) {
  // mkdirSync returns undefined if the folder exists.
  if (claims && !mkdirSync(join(claims, String(index)), { recursive: true })) continue
  tracking?.enable()
  await new Promise<void>(done =>
    describe(file, async () => {
      after(() => done())
      await import(resolve(file)).catch(error => {
        done()
        throw error
      })
      tracking?.disable()
    }),
  )
  rmSync(MISSING_PKI, { recursive: true, force: true })
}
