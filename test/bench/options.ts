import { usage } from '../../lib/errors/problem.ts'
import { FLAG, LIST, parseOptions, select, VALUE } from '../runner/command-line.ts'

/** What is measured, in this order; a part has labs and rounds of its own. */
export const PARTS = [
  'startup',
  'noop',
  'fresh',
  'rolls',
  'rtt',
  'scale',
  'size',
  'delivery',
  'large',
  'scheduled',
  'diagnosis',
  'keys',
] as const
export type PartName = (typeof PARTS)[number]

const SIZES = { quick: '0.25', full: '0.25,1,2.5' }
/** Leaves room below the quota of 8 GiB. */
const MAX_GB = 7

/** What `npm run bench -- --help` shows. */
export const HELP = `npm run bench                       run all parts (about 110 minutes), and update test/bench/README.md
npm run bench -- --quick            use fewer rounds, hosts and sizes
npm run bench -- --only noop        run one part (repeatable): ${PARTS.join(', ')}
npm run bench -- --sizes 0.5,2      set the database sizes of the part large, in GB (default: ${SIZES.full})
KEEP_LAB=1 npm run bench -- …       keep the labs for debugging

Creates temporary labs, and installs Ansible and Mitogen from Debian on this machine. Use an idle machine.
The parts large, scheduled, diagnosis and keys need about 20 GB of memory and 40 GB of disk space.
The parts scheduled and diagnosis use the largest size. A missed target does not fail the run.`

/** Parses the command line. @throws Problem exit 2 */
export const optionsOf = (args: readonly string[]) => {
  const given = parseOptions('bench', args, { quick: FLAG, only: LIST, sizes: VALUE })
  if (given === 'help') return given
  const quick = given.quick ?? false
  const sizes = (given.sizes ?? (quick ? SIZES.quick : SIZES.full)).split(',').map(Number)
  if (!sizes.every((gb, at) => gb > (sizes[at - 1] ?? 0) && gb <= MAX_GB))
    throw usage(`--sizes needs ascending numbers up to ${MAX_GB}, such as ${SIZES.full}`)
  return { quick, sizes, parts: select(PARTS, given.only) }
}
