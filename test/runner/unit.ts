import { resolve } from 'node:path'
import { describe } from 'node:test'

// `node --import tsx test/runner/unit.ts FILE…` runs test files in one process, because loading the modules takes most
// of the time.

for (const file of process.argv.slice(2)) describe(file, async () => void (await import(resolve(file))))
