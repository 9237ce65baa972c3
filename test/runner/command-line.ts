import { type ParseArgsConfig, parseArgs } from 'node:util'
import { Problem, usage } from '../../lib/errors/problem.ts'

/** Returns the parsed arguments. Exits after --help or a usage error. */
export const asked = <T>(help: string, read: () => T): Exclude<T, 'help'> => {
  try {
    const wish = read()
    if (wish !== 'help') return wish as Exclude<T, 'help'>
    console.log(help)
    process.exit(0)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    console.error([error.message, error.details.next].filter(Boolean).join('\nnext: '))
    process.exit(error.exit)
  }
}

/** Parses the options of `npm run SCRIPT`. @throws Problem exit 2 for an unknown option or a missing value */
export const parseOptions = <const T extends ParseArgsConfig['options']>(
  script: string,
  args: readonly string[],
  options: T,
) => {
  if (args.some(arg => ['--help', '-h', 'help'].includes(arg))) return 'help'
  try {
    return parseArgs({ args: [...args], options }).values
  } catch (error) {
    throw usage((error as Error).message, { next: `npm run ${script} -- --help` })
  }
}

export const FLAG = { type: 'boolean' } as const
export const VALUE = { type: 'string' } as const
export const LIST = { type: 'string', multiple: true } as const

/** The wanted choices, in the order of `all`. @throws Problem exit 2 for an unknown choice */
export const select = <T extends string>(all: readonly T[], wanted: readonly string[] = all): T[] => {
  const unknown = wanted.find(choice => !all.includes(choice as T))
  if (unknown !== undefined) throw usage(`${unknown} is not one of ${all.join(', ')}`)
  return all.filter(choice => wanted.includes(choice))
}
