import { argv } from 'zx'
import { optionsBeforeScript, printEarly } from './usage-error.ts'

// bin/zx runs this instead of a script that its options would not reach. The argument comes from bin/options.js.

const words = process.argv.slice(2)
const { at, moved } = JSON.parse(String(argv._[0])) as { at: number; moved: number[] }
process.exitCode = printEarly(optionsBeforeScript(words, at, moved), words)
