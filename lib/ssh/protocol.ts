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

export type Incoming = Result | Signal | { output: string }

/**
 * Parses the output of session.sh in chunks of any size. Control lines start with the nonce. Login banners are
 * dropped.
 */
export const resultReader = (nonce: string) => {
  const decoder = new StringDecoder()
  let isReady = false
  /** The complete standard output, while standard error arrives. */
  let texts: string[] = []
  let lines: string[] = []
  let shown = 0
  /** The incomplete last line. */
  let part = ''

  return (chunk: Buffer): Incoming[] => {
    const found: Incoming[] = []
    const [rest = '', ...begun] = decoder.write(chunk).split('\n')
    part += rest
    for (const next of begun) {
      // A control line always follows a newline of its own.
      if (lines.length && part.startsWith(`@${nonce} `)) {
        const [signal = '', ...words] = part.split(' ').slice(1)
        texts.push(lines.join('\n'))
        if (/^\d/.test(signal)) {
          const [stdout = '', stderr = ''] = texts
          const [from = 0, to = 0] = words.map(Number)
          found.push({ code: Number(signal), stdout, stderr, remoteMs: 10 * Math.round(100 * (to - from)) })
        } else if (signal !== 'stderr') found.push({ signal, words })
        if (signal !== 'stderr') texts = []
        isReady ||= signal === 'ready'
        lines = []
        shown = 0
      } else lines.push(part)
      part = next
    }
    const output = isReady && !texts.length && lines.slice(shown).join('\n')
    shown = lines.length
    return output ? [...found, { output }] : found
  }
}
