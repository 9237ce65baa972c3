import { patroniCluster } from './patroni.ts'
import { debianPackages, type PatroniSuite, patroniDisk } from './patroni-packages.ts'

// Patroni for the end-to-end tests: see test/e2e/clients/patroni.bash.

const [lab = '', verb, argument = '', suite] = process.argv.slice(2)
const patroni = patroniCluster(lab, 'pg')

if (verb === 'start') await patroni.start(argument, suite as PatroniSuite)
else if (verb === 'files') console.log((await patroniDisk(argument as PatroniSuite)).layer)
else if (verb === 'packages') console.log(await debianPackages())
else if (verb === 'update') await patroni.copy(argument).then(() => patroni.restart())
else if (verb === 'impact') {
  const { demotions, errors, longestPauseMs } = await patroni.impact(argument)
  console.log(`demotions ${demotions}, errors ${errors}, longest pause ${longestPauseMs} ms`)
} else throw new Error(`unknown verb ${verb}`)
