import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { Problem, paste, usage } from '../errors/problem.ts'
import { decodeText } from './typed-text.ts'

/** A value that nothing prints: no log, no JSON, no error and no template string. */
export class Secret {
  readonly #bytes: Buffer
  constructor(value: string | Buffer) {
    this.#bytes = Buffer.from(value)
  }
  /** Call this only to send the bytes to a host, or to write a 0600 file. */
  reveal(): Buffer {
    return this.#bytes
  }
}

/** Reveals a secret. Other content stays as it is. */
export const bytesOf = (content: string | Buffer | Secret): Buffer =>
  content instanceof Secret ? content.reveal() : Buffer.from(content)

const eachLine = (bytes: Buffer, source: string): Secret[] =>
  decodeText(bytes, source)
    .split('\n')
    .flatMap(line => (line ? new Secret(line) : []))

/** One secret for each non-empty line of a file. */
export const secretsIn = (file: string): Secret[] => eachLine(readFileSync(file), file)

/** A pipe can be read only once, but several clusters may need it. */
const descriptors = new Map<number, Secret[]>()

/** One secret for each line from a file descriptor. @throws Problem exit 2, also if it is still open after `seconds` */
export const fromDescriptor = (option: string, descriptor: number, seconds = 120): Secret[] => {
  // readFileSync has no timeout.
  const read = () => execFileSync('cat', { stdio: [descriptor, 'pipe', 'ignore'], timeout: seconds * 1000 })
  try {
    if (!descriptors.has(descriptor))
      descriptors.set(descriptor, eachLine(read(), `The input of --${option}`))
    return descriptors.get(descriptor)!
  } catch (error) {
    if (error instanceof Problem) throw error
    const isTimeout = (error as NodeJS.ErrnoException).code === 'ETIMEDOUT'
    throw usage(`--${option} ${descriptor} can't be read`, {
      because: isTimeout ? `its writer did not close it within ${seconds} s` : undefined,
      next: [
        'open the descriptor in the same command, for example:',
        paste(`--${option} 3 3< <(pass show NAME)`),
      ],
    })
  }
}
