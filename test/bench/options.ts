import { FLAG, LIST, parseOptions, select } from '../asked.ts'

/** What is measured, in this order; a part has labs and rounds of its own. */
export const PARTS = ['startup', 'noop', 'fresh', 'rolls', 'rtt', 'scale'] as const
export type PartName = (typeof PARTS)[number]

/** What `npm run bench -- --help` shows. */
export const HELP = `npm run bench                       everything, about half an hour; writes test/bench/results.json, docs/performance.md
npm run bench -- --quick            the same with fewer rounds and hosts, some minutes
npm run bench -- --only noop        one part, as often as you like: ${PARTS.join(', ')}
KEEP_LAB=1 npm run bench -- …       leaves the labs for a look around

It builds labs of its own and takes them down again, and installs Ansible and Mitogen from Debian on this machine to
compare with. Nothing else should run meanwhile. Each ratio is printed beside its target; missing one is no failure.`

/** Parses the command line. @throws Problem exit 2 */
export const optionsOf = (args: readonly string[]) => {
  const given = parseOptions('bench', args, { quick: FLAG, only: LIST })
  return given === 'help' ? given : { quick: given.quick ?? false, parts: select(PARTS, given.only) }
}
