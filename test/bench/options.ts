import { FLAG, LIST, parseOptions, select } from '../asked.ts'

/** What is measured, in this order; a part has labs and rounds of its own. */
export const PARTS = ['startup', 'noop', 'fresh', 'rolls', 'rtt', 'scale'] as const
export type PartName = (typeof PARTS)[number]

/** What `npm run bench -- --help` shows. */
export const HELP = `npm run bench                       run all parts (about half an hour), and update docs/performance.md
npm run bench -- --quick            use fewer rounds and hosts
npm run bench -- --only noop        run one part (repeatable): ${PARTS.join(', ')}
KEEP_LAB=1 npm run bench -- …       keep the labs for debugging

Creates temporary labs, and installs Ansible and Mitogen from Debian on this machine. Use an idle machine.
A missed target does not fail the run.`

/** Parses the command line. @throws Problem exit 2 */
export const optionsOf = (args: readonly string[]) => {
  const given = parseOptions('bench', args, { quick: FLAG, only: LIST })
  return given === 'help' ? given : { quick: given.quick ?? false, parts: select(PARTS, given.only) }
}
