import { argv } from 'zx'
import { optionsBeforeScript, printEarly } from './usage-error.ts'

// bin/zx runs this instead of a script that has options before it. The argument is that script.

const words = process.argv.slice(2)
process.exitCode = printEarly(optionsBeforeScript(words, words.indexOf(String(argv._[0]))), words)
