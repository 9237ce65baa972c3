import { addError } from '../errors.ts'
import { shellCommand } from '../formats.ts'
import { boolean, list, section, text } from '../value-types.ts'

export const DEFAULT_ADDRESS = 'root'
export const DEFAULT_WINDOW = '02:00-04:00'

const timesIn = (window: string) => window.split(/ ?- ?/).map(time => time.padStart(5, '0'))
const TWO_TIMES = 'two different times, such as 02:00-04:00'

const window = text(
  TWO_TIMES,
  value => {
    const times = timesIn(value)
    const areValid = times.length === 2 && times.every(time => /^([01]\d|2[0-3]):[0-5]\d$/.test(time))
    return areValid && times[0] !== times[1] && !/(^|-) ?:/.test(value) ? undefined : `is not ${TWO_TIMES}`
  },
  value => timesIn(value).join('-'),
)

// mail reads -x as an option, |x as a command, and /x as a file.
const address = text('a mail address', /^\w[\w.+=%'@-]*$/)
const addresses = list(address)

// No key has a default: 20-jobs must know whether the operator has chosen a value.
const keys = section({
  mail: {
    about: `One or more addresses that get the log of a failed job, through the program mail. Default: ${DEFAULT_ADDRESS}.`,
    type: { ...addresses, json: { anyOf: [address.json, addresses.json] } },
    example: 'ops@example.com',
  },
  command: {
    about:
      'Shell command that gets the log of a failed job on standard input, instead of mail. It runs in the directory of this file, as the owner of that directory. Default: none.',
    type: shellCommand,
    example: 'curl -fsS -K secrets/webhook --data-binary @-',
  },
  window: {
    about: `Local time in which the defragmentation may run. It may span midnight. Default: ${DEFAULT_WINDOW}.`,
    type: window,
    example: '23:00-01:00',
  },
  fetch: {
    about:
      'Whether each timer first runs git pull, npm install and 05-pki --fetch. Set it if operators have their own clones. Default: false.',
    type: boolean,
    example: true,
  },
})

/** The top-level key `jobs`. */
export const jobs: typeof keys = {
  ...keys,
  read: (value, location) => {
    const given = keys.read(value, location)
    if (given?.mail && given.command) addError(location, 'jobs has both `mail` and `command`. Remove one')
    if (given?.mail?.length === 0) addError(location, 'jobs.mail has no address. Add one, or remove the key')
    return given
  },
}

export type JobSettings = ReturnType<typeof jobs.read>
