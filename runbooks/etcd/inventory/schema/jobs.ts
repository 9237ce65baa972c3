import { addError } from '../errors.ts'
import { boolean, section, text } from '../value-types.ts'

export const DEFAULT_ADDRESS = 'root'
export const DEFAULT_WINDOW = '02:00-04:00'

const window = text('two different times, such as 02:00-04:00', value => {
  const [, start, end] = /^((?:[01]\d|2[0-3]):[0-5]\d)-((?:[01]\d|2[0-3]):[0-5]\d)$/.exec(value) ?? []
  return start === end ? 'is not two different times, such as 02:00-04:00' : undefined
})

// No key has a default: 20-jobs must know whether the operator has chosen a value.
const keys = section({
  mail: {
    about: `Address that gets the log of a failed job, through the program mail. Default: ${DEFAULT_ADDRESS}.`,
    // mail reads -x as an option, |x as a command, and /x as a file.
    type: text('a mail address', /^\w[\w.+=%'@-]*$/),
    example: 'ops@example.com',
  },
  command: {
    about:
      'Shell command that gets the log of a failed job on standard input, instead of mail. It runs in the directory of this file, as the owner of that directory. Default: none.',
    type: text('a command line'),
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
    return given
  },
}

export type JobSettings = ReturnType<typeof jobs.read>
