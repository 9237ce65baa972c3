import { readFileSync } from 'node:fs'
import { usage } from '../errors/problem.ts'

/** A value that nothing prints: no log, no JSON, no error and no template string. */
export class Secret {
  readonly #bytes: Buffer
  constructor(value: string | Buffer) {
    this.#bytes = Buffer.from(value)
  }
  /** The bytes themselves; call it only to send them to a host or to write a 0600 file. */
  reveal(): Buffer {
    return this.#bytes
  }
}

/** One secret for each non-empty line of a file. */
export const secretsIn = (file: string | number): Secret[] =>
  readFileSync(file, 'utf8')
    .split(/\r?\n/)
    .flatMap(line => (line ? new Secret(line) : []))

/** A pipe can be read once, and several clusters may want it. */
const descriptors = new Map<number, Secret[]>()

/** The same for a descriptor that an option names. @throws Problem exit 2 */
export const fromDescriptor = (option: string, descriptor: number): Secret[] => {
  try {
    const lines = descriptors.get(descriptor) ?? secretsIn(descriptor)
    descriptors.set(descriptor, lines)
    return lines
  } catch {
    throw usage(`--${option} ${descriptor} can't be read`, {
      next: `open it for the command: 3< <(pass show NAME) zx … --${option} 3`,
    })
  }
}
