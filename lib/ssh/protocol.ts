import { StringDecoder } from 'node:string_decoder'

/** The result of a script on a host. */
export type Result = {
  /** 124 or 137: the deadline ended it. */
  code: number
  stdout: string
  stderr: string
  /** How long it took there, by the host's own clock. */
  remoteMs?: number
}

/** A control line: `ready`, `password`, `root` or `no-sudo`. */
export type Signal = { signal: string; words: string[] }

export type Incoming = Result | Signal | { output: string } | { bytes: Buffer }

/** Bytes of one answer. The host chooses its size, and this machine keeps it in memory. */
const MAX_ANSWER = 32e6
/** The `stderr` of a larger answer. Its exit code is 1. */
export const TOO_LARGE = `the answer is larger than ${MAX_ANSWER / 1e6} MB`

/**
 * Parses the output of session.sh in chunks of any size. Control lines start with the nonce. Login banners are
 * dropped. After the control line `binary`, the standard output of a script is passed on as `bytes`, and is not kept.
 */
export const resultReader = (nonce: string) => {
  const decoder = new StringDecoder()
  let isReady = false
  /** The complete standard output, while standard error arrives. */
  let texts: string[] = []
  let lines: string[] = []
  let shown = 0
  let size = 0
  /** The incomplete last line. */
  let part = ''
  /** It does not start with a newline, so a whole line of a watch is never held. */
  const endOfOutput = Buffer.from(`@${nonce}\n@${nonce} stderr\n`)
  /** Set during binary output: the last bytes, if `endOfOutput` can start in them. */
  let held: Buffer | undefined

  /** Reads up to the end of the binary output, and returns the rest. */
  const readBinary = (bytes: Buffer, found: Incoming[]): Buffer | undefined => {
    const end = bytes.indexOf(endOfOutput)
    let length = end < 0 ? Math.max(0, bytes.length - endOfOutput.length) : end
    while (end < 0 && endOfOutput.indexOf(bytes.subarray(length)) !== 0) length++
    found.push({ bytes: bytes.subarray(0, length) })
    held = end < 0 ? bytes.subarray(length) : undefined
    return end < 0 ? undefined : bytes.subarray(end + endOfOutput.indexOf('\n'))
  }

  /** Reads up to the end of the line, and returns the rest. */
  const readLine = (bytes: Buffer, found: Incoming[]): Buffer | undefined => {
    const end = bytes.indexOf('\n')
    part += end < 0 ? decoder.write(bytes) : decoder.end(bytes.subarray(0, end))
    size += end < 0 ? bytes.length : end + 1
    // Keeps only enough to find the control line that ends the answer.
    if (size > MAX_ANSWER) [part, lines, texts] = [part.slice(0, 200), [''], []]
    if (end < 0) return undefined
    // A control line always follows a newline of its own.
    if (lines.length && part.startsWith(`@${nonce} `)) {
      const [signal = '', ...words] = part.split(' ').slice(1)
      texts.push(lines.join('\n'))
      if (/^\d/.test(signal)) {
        const [stdout = '', stderr = ''] = texts
        const [from = 0, to = 0] = words.map(Number)
        const result = { code: Number(signal), stdout, stderr, remoteMs: 10 * Math.round(100 * (to - from)) }
        found.push(size > MAX_ANSWER ? { code: 1, stdout: '', stderr: TOO_LARGE } : result)
        size = 0
      } else if (signal === 'binary') held = Buffer.alloc(0)
      else if (signal !== 'stderr') found.push({ signal, words })
      if (signal !== 'stderr') texts = []
      isReady ||= signal === 'ready'
      lines = []
      shown = 0
    } else lines.push(part)
    part = ''
    return bytes.subarray(end + 1)
  }

  return (chunk: Buffer): Incoming[] => {
    const found: Incoming[] = []
    let rest: Buffer | undefined = held?.length ? Buffer.concat([held, chunk]) : chunk
    while (rest) rest = held ? readBinary(rest, found) : readLine(rest, found)
    const output = isReady && !texts.length && lines.slice(shown).join('\n')
    shown = lines.length
    return output ? [...found, { output }] : found
  }
}
